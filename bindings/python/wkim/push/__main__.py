"""wkim-push: sends a server's push notifications through APNs, FCM and Web Push."""
# mypy: disable-error-code="import-not-found,import-untyped"
import argparse
import asyncio
import logging
import sys

from . import _secrets
from ._config import SERVER_DEFAULTS, ConfigError, blame, in_app, load, providers


def _run(path: str, web_key_of: str | None) -> None:
    import yaml

    from ._server import serve

    with blame(path), open(path, "rb") as file:
        values = yaml.safe_load(file) or {}
        if not isinstance(values, dict):
            raise TypeError("must hold keys and their values")
    config = load(values, SERVER_DEFAULTS)
    if web_key_of is not None:
        from ._web import public_key
        with in_app(web_key_of):
            if not (own := providers(config).get(f"web:{web_key_of}" if web_key_of else "web")):
                raise ConfigError("web.keyFile: must be set")
            print(public_key(own))
    else:
        for warning in _secrets.warnings(values):
            logging.getLogger("wkim.push").warning("%s", warning)
        asyncio.run(serve(config))


def main() -> None:
    parser = argparse.ArgumentParser(prog="wkim-push", description=__doc__)
    parser.add_argument("-c", "--config", default="push.yaml", help="the configuration (default: push.yaml)")
    parser.add_argument("--web-key", nargs="?", const="", metavar="APP", help="print the public key for Web Push and exit")
    arguments = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(name)s %(message)s")
    try:
        _run(arguments.config, arguments.web_key)
    except ModuleNotFoundError as error:
        sys.exit(f'wkim-push: {error}. Install the package with its extra, "wkim[push]".')
    except ConfigError as error:
        sys.exit(f"wkim-push: {error}")


if __name__ == "__main__":
    main()
