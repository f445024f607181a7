"""Receives msg.push from the nodes by HTTP."""
# mypy: disable-error-code="import-not-found,import-untyped"
import asyncio
import hmac
import json
import signal
from typing import Any
from urllib.parse import urlsplit

from aiohttp import web

from .._hooks import read_push
from ._config import DEFAULTS, SERVER_DEFAULTS, Config, ConfigError, blame
from ._pusher import LOGGER, Overloaded, Pusher, signature
from ._source import Api

BODY_BYTES_MAX = 64 << 20
SIGNATURE_HEADERS = ("X-WK-Signature", "X-WK-Signature-Next")  # A node sends both while its secret changes.


class Receiver:
    def __init__(self, config: Config, pusher: Pusher) -> None:
        self._config, self._pusher, self._api = config, pusher, Api(config, pusher._session)

    async def event(self, request: Any) -> Any:
        body, secret = await request.read(), self._config["secret"]
        given = [request.headers.get(name, "").encode(errors="replace") for name in SIGNATURE_HEADERS]
        wanted = signature(secret, body).encode() if secret else b""
        if secret and not any(hmac.compare_digest(one, wanted) for one in given):
            LOGGER.warning("refused a request with a wrong signature: secret must equal the node's webhook.secret")
            return web.Response(status=401, text="wrong signature")
        if request.content_type != "application/json":  # which a web page cannot send to a local port
            return web.Response(status=415, text="the body must be application/json")
        try:
            await self._pusher.send(read_push(json.loads(body.decode(errors="replace"))), self._api.unregister)
        except Overloaded as error:
            return web.Response(status=503, text=str(error))
        except (ValueError, LookupError, TypeError, AttributeError) as error:
            return web.Response(status=400, text=f"not a msg.push event: {error!r}")
        return web.Response()

    async def stats(self, _request: Any) -> Any:
        return web.json_response(self._pusher.counts)


async def serve(config: Config) -> None:
    """Runs until SIGINT or SIGTERM."""
    with blame("addr"):
        address = urlsplit("//" + config["addr"])
        if address.port is None:
            raise ValueError("must be host:port")
    if address.hostname not in ("127.0.0.1", "::1", "localhost") and not config["secret"]:
        raise ConfigError("secret: must be set when addr is not a loopback address")
    if not config["apiUrl"]:
        raise ConfigError("apiUrl: must be set to a node's HTTP API, so that dead tokens can be removed")
    stop = asyncio.Event()
    for number in signal.SIGINT, signal.SIGTERM:
        asyncio.get_running_loop().add_signal_handler(number, stop.set)
    async with Pusher({key: config[key] for key in config if key in DEFAULTS or key not in SERVER_DEFAULTS}) as pusher:
        receiver, app = Receiver(config, pusher), web.Application(client_max_size=BODY_BYTES_MAX)
        app.add_routes([web.get("/stats", receiver.stats), web.post("/{path:.*}", receiver.event)])
        runner = web.AppRunner(app, access_log=None)
        await runner.setup()
        try:
            with blame("addr"):
                await web.TCPSite(runner, address.hostname, address.port).start()
            LOGGER.info("listening on %s:%d", *runner.addresses[0][:2])
            await stop.wait()
        finally:
            await runner.cleanup()
