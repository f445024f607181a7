"""The keys of wkim-push."""
import contextlib
import os
import re
import ssl
from collections.abc import Iterator, Mapping
from typing import Any
from urllib.parse import urlsplit

type Config = dict[str, Any]  # by dotted key

DEFAULTS: Config = {
    "apns.keyFile": "", "apns.keyId": "", "apns.teamId": "", "apns.topic": "", "apns.url": "",
    "fcm.credentialsFile": "", "fcm.url": "",
    "web.keyFile": "", "web.subject": "",
    "web.allowedHosts": ["fcm.googleapis.com", "jmt17.google.com", "*.push.services.mozilla.com", "*.push.apple.com",
                         "*.notify.windows.com"],
    "caFile": "", "proxy": "", "preview": True, "text": "New message", "forwardUrl": "", "secret": "",
    "updateBadge": False, "withdraw": False, "withdrawnText": "Message recalled",
}
SERVER_DEFAULTS: Config = {**DEFAULTS, "addr": "127.0.0.1:5500", "apiUrl": "", "managerToken": ""}
REQUIRED = {"apns": ["keyFile", "keyId", "teamId", "topic"], "fcm": ["credentialsFile"], "web": ["keyFile", "subject"]}
SCHEMES = {"apns.url": ["https"], "fcm.url": ["https", "http"], "proxy": ["http"], "forwardUrl": ["https", "http"],
           "apiUrl": ["https", "http"]}
APP_KEY = re.compile(r"apps\.(.+)\.((?:apns|fcm|web)\.\w+)")
PATH_CHARS = 200
KINDS = {str: "text (put numbers in quotes)", bool: "true or false", list: "a list of texts"}


class ConfigError(ValueError):
    """A key is wrong or missing, or the file that it names cannot be used."""


@contextlib.contextmanager
def blame(key: str) -> Iterator[None]:
    """Reports any failure as one of this key."""
    try:
        yield
    except Exception as error:
        raise ConfigError(f"{key}: {error}") from error


def _flatten(values: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in values.items():
        if isinstance(value, Mapping):
            yield from _flatten(value, f"{prefix}{key}.")
        elif value is not None:
            yield f"{prefix}{key}", os.fspath(value) if isinstance(value, os.PathLike) else value


def _check(key: str, value: Any, defaults: Config) -> None:
    if key not in defaults:
        raise ValueError(f"unknown key; the keys are {', '.join(defaults)}")
    kind = type(defaults[key])
    if not isinstance(value, kind) or (kind is list and not all(isinstance(item, str) for item in value)):
        raise ValueError(f"must be {KINDS[kind]}")
    if key in SCHEMES and value:
        url = urlsplit(value)
        if url.scheme not in SCHEMES[key] or not url.hostname or url.port == 0:
            raise ValueError(f"must be an {' or '.join(SCHEMES[key])} URL")


@contextlib.contextmanager
def in_app(app: str) -> Iterator[None]:
    """Adds the app to the key that an error names."""
    try:
        yield
    except ConfigError as error:
        raise ConfigError(f"apps.{app}.{error}" if app else str(error)) from error


def _require(config: Config, used: set[str]) -> None:
    if missing := [f"{name}.{key}" for name in sorted(used) for key in REQUIRED[name] if not config[f"{name}.{key}"]]:
        raise ConfigError(f"{', '.join(missing)}: must be set")


def load(values: Mapping[str, Any], defaults: Config) -> Config:
    """Checks nested or dotted keys, and adds the defaults."""
    config = {**defaults, **dict(_flatten(values))}
    for key, value in config.items():
        with blame(key):
            if match := APP_KEY.fullmatch(key):
                _check(match[2], value, {name: DEFAULTS[name] for name in DEFAULTS if "." in name})
            elif key.partition(".")[0] == "apps":
                raise ValueError("apps must map the name of each app to its apns, fcm and web keys")
            else:
                _check(key, value, defaults)
    if not config["withdrawnText"]:
        raise ConfigError("withdrawnText: must not be empty")
    _require(config, REQUIRED.keys() & {key.partition(".")[0] for key in defaults if config[key] != defaults[key]})
    for name, own in (found := providers(config)).items():
        provider, _, app = name.partition(":")
        with in_app(app):
            _require(own, {provider})
    if not found and not config["forwardUrl"]:
        raise ConfigError("configure at least one of apns, fcm, web and forwardUrl")
    return config


def providers(config: Config) -> dict[str, Config]:
    """The keys of each provider by the name that registrations use.  An app inherits those that it does not set."""
    found = {name: config for name, keys in REQUIRED.items() if config[f"{name}.{keys[0]}"]}
    for key, value in config.items():
        if match := APP_KEY.fullmatch(key):
            found.setdefault(f"{match[2].partition('.')[0]}:{match[1]}", dict(config))[match[2]] = value
    return found


def read_bytes(config: Config, key: str) -> bytes:
    path = config[key]
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError as error:
        if len(path) > PATH_CHARS or "PRIVATE KEY" in path or re.fullmatch(r"[\w-]{43}=?", path):  # keep it out of the log
            raise ValueError("must be the path of a file, not the key itself") from None
        raise ValueError(f"cannot read {os.path.abspath(path)}: {error.strerror}") from None


def decode(data: bytes, path: str) -> str:
    """UTF-16 without a mark can be valid UTF-8, but it then has NULs."""
    with contextlib.suppress(UnicodeError):
        if b"\0" not in data:
            return data.decode("utf-8-sig").strip()
    raise ValueError(f"{path} is not UTF-8 text: convert it from UTF-16 or its code page")


def tls_context(config: Config) -> ssl.SSLContext:
    with blame("caFile"):
        try:
            return ssl.create_default_context(cafile=config["caFile"] or None)
        except ssl.SSLError:
            raise ValueError("holds no certificates in PEM format, or is not UTF-8") from None
