"""Web Push.  pywebpush encrypts and py-vapid signs; the request is made here, as theirs follows redirects."""
# mypy: disable-error-code="import-not-found,import-untyped"
import contextlib
import fnmatch
import functools
import re
import time
from http import HTTPStatus
from typing import Any

import aiohttp
from py_vapid import Vapid02
from py_vapid.utils import b64urlencode
from pywebpush import WebPusher
from yarl import URL

from ._config import Config, ConfigError
from ._keys import public_point, read_p256
from ._note import Note, encode
from ._provider import THROTTLED_S, Gone, Json, Later, Rejected, check_status

BYTES_MAX = 3993
RENEWAL_S = 6 * 3600
REASON_BYTES = 300
SUBJECT = re.compile(r"mailto:.+@.+|https://[^\s/?#]+\S*", re.IGNORECASE)


def _load_key(config: Config) -> Any:
    return read_p256(config, "web.keyFile", "a PEM file or the output of `web-push generate-vapid-keys`")


def public_key(config: Config) -> str:
    """The applicationServerKey with which browsers subscribe."""
    return str(b64urlencode(public_point(_load_key(config))))


async def _reason(response: Any) -> str:
    """Mozilla, Google and Apple explain a refusal in the body, Microsoft in a header."""
    body = b""
    with contextlib.suppress(aiohttp.ClientError):
        while len(body) < REASON_BYTES and (part := await response.content.read(REASON_BYTES - len(body))):
            body += part
    words = f"{response.headers.get('X-WNS-Error-Description', '')} {body.decode(errors='replace')}".split()
    return " ".join([f"from {response.url.host}", *words])


class Web:
    def __init__(self, config: Config, session: Any) -> None:
        self._config, self._session = config, session
        self._key = Vapid02(_load_key(config), conf={"no-strict": True})  # its own check refuses a URL with a path
        self._authorization = functools.lru_cache(256)(self._sign)
        if not SUBJECT.fullmatch(config["web.subject"]):
            raise ConfigError("web.subject: must be your contact, such as mailto:ops@example.com or https://example.com/contact")

    def _sign(self, origin: str, period: int) -> Any:
        return self._key.sign({"aud": origin, "sub": self._config["web.subject"], "exp": (period + 2) * RENEWAL_S})

    def _allowed(self, endpoint: str) -> Any:
        """Clients choose the endpoint, so the request uses the very object that was checked."""
        url = URL(endpoint, encoded=True)
        host = url.raw_authority.lower().removesuffix(":443")
        if url.scheme != "https" or not all(c.isascii() and (c.isalnum() or c in ".-:") for c in host):
            raise ValueError("the endpoint is not a plain https URL")
        if not url.port or not any(fnmatch.fnmatchcase(host, one.lower()) for one in self._config["web.allowedHosts"]):
            raise ValueError(f"{host} is not in web.allowedHosts")
        return url

    async def send(self, device: Json, note: Note) -> None:
        badge = {"badge": device["badge"]} if "badge" in device else {}
        grouping = {"tag": note.id if note.covered else note.thread, "silent" if note.withdrawn else "renotify": True}
        text = encode(note.fit(BYTES_MAX, lambda alert: {**alert, **badge, **grouping, "data": note.data}))
        try:
            url = self._allowed(device["endpoint"])
            body = WebPusher({"endpoint": device["endpoint"], "keys": device}).encode(text)["body"]
        except Exception as error:
            raise Rejected(f"unusable subscription: {error}") from error
        headers = {**self._authorization(str(url.origin()), int(time.time()) // RENEWAL_S), "TTL": str(note.ttl),
                   "Content-Encoding": "aes128gcm", "Urgency": "high", "Topic": note.id.zfill(20)}
        async with self._session.post(url, data=body, headers=headers, allow_redirects=False,
                                      proxy=self._config["proxy"] or None) as response:
            if response.status in (HTTPStatus.NOT_FOUND, HTTPStatus.GONE):
                raise Gone
            if response.status == HTTPStatus.NOT_ACCEPTABLE:  # Microsoft's 429
                raise Later(f"HTTP 406 {await _reason(response)}", THROTTLED_S)
            if response.status >= HTTPStatus.MULTIPLE_CHOICES:
                check_status(response.status, response.headers, await _reason(response))

    async def send_badge(self, device: Json, note: Note) -> None:
        raise Rejected("browsers must show a notification for every push")

    def close(self) -> None:
        self._authorization.cache_clear()
