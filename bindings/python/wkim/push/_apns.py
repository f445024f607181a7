"""APNs, through aioapns."""
# mypy: disable-error-code="import-not-found,import-untyped", allow-subclassing-any
import asyncio
import base64
import http.client
import re
import socket
from collections.abc import Callable
from http import HTTPStatus
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from aioapns import NotificationRequest, PushType
from aioapns.connection import APNsBaseConnectionPool, APNsTLSClientProtocol, JWTAuthorizationHeaderProvider
from aioapns.exceptions import ConnectionClosed, MaxAttemptsExceeded
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.events import StreamReset

from ._config import Config, tls_context
from ._keys import pem, read_p256
from ._note import Note
from ._provider import TIMEOUT_S, Gone, Json, Later, Rejected, check_status

URLS = {False: "https://api.push.apple.com", True: "https://api.sandbox.push.apple.com"}
BYTES_MAX = 4096
SERVER_ERROR_S = 900
REFUSALS_MAX = 10
HINTS = {"BadDeviceToken": "the token is damaged, or the registration's sandbox does not match the build",
         "DeviceTokenNotForTopic": "the token is of another app than apns.topic",
         "TopicDisallowed": "the key may not send to apns.topic", "BadTopic": "apns.topic must be the app's bundle id",
         "InvalidProviderToken": "apns.keyId and apns.teamId must be those of apns.keyFile",
         "ExpiredProviderToken": "check this machine's clock"}


class _Refused(Exception):
    """The server has not processed the request, so it can be repeated at once."""


class _H2(H2Connection):
    """Reports reset streams, which aioapns ignores."""

    def __init__(self, on_reset: Callable[[Any], None]) -> None:
        super().__init__()
        self._on_reset = on_reset

    def receive_data(self, data: Any) -> list[Any]:
        events = super().receive_data(data)
        for event in events:
            if isinstance(event, StreamReset):
                self._on_reset(event)
        return [event for event in events if not isinstance(event, StreamReset)]


class _Connection(APNsTLSClientProtocol):
    """Apple asks for long-lived connections.  Those need stream limits, flow control and cleanup, which aioapns leaves out."""
    INACTIVITY_TIME = 600

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.conn = _H2(self._on_reset)
        self._progress = asyncio.Event()
        self._answered = False  # until then, Apple allows one stream

    def _has_room(self) -> bool:
        streams = self.conn.open_outbound_streams
        return bool(streams < self.conn.remote_settings.max_concurrent_streams and (self._answered or not streams)
                    and self.conn.outbound_flow_control_window >= BYTES_MAX)

    async def send_notification(self, request: Any) -> Any:
        while not self.transport.is_closing() and not self._has_room():
            await self._wait()
        if self.transport.is_closing():
            raise ConnectionClosed
        timer = self.loop.call_later(TIMEOUT_S, self._give_up, request.notification_id)
        try:
            return await super().send_notification(request)
        finally:
            timer.cancel()

    async def _wait(self) -> None:
        try:
            await asyncio.wait_for(self._progress.wait(), TIMEOUT_S)
        except TimeoutError:
            self.transport.abort()
            raise

    def _fail(self, notification_id: str, error: Exception) -> None:
        self.request_statuses.pop(notification_id, None)
        if (waiting := self.requests.pop(notification_id, None)) and not waiting.done():
            waiting.set_exception(error)

    def _give_up(self, notification_id: str) -> None:
        self._fail(notification_id, TimeoutError())
        self.transport.abort()  # a silent connection would take all later requests too

    def _on_reset(self, event: Any) -> None:
        refused = event.error_code == ErrorCodes.REFUSED_STREAM
        self._answered &= not refused
        self.free_channels.release()
        self._fail(self.request_streams.pop(event.stream_id, ""),
                   _Refused() if refused else ConnectionResetError(f"APNs reset the stream with code {event.error_code}"))

    def _wake(self) -> None:
        self._progress.set()
        self._progress = asyncio.Event()

    def data_received(self, data: bytes) -> None:
        super().data_received(data)
        self._wake()

    def connection_lost(self, error: Exception | None) -> None:
        self._wake()
        super().connection_lost(error)

    def on_remote_settings_changed(self, changed: Any) -> None:
        """_has_room follows the limit; the count that aioapns keeps goes wrong when the limit changes."""

    def on_data_received(self, raw_data: bytes, stream_id: int) -> None:
        self.conn.acknowledge_received_data(len(raw_data), stream_id)
        super().on_data_received(raw_data, stream_id)

    def on_stream_ended(self, stream_id: int) -> None:
        self._answered = True
        self.request_streams.pop(stream_id, None)
        super().on_stream_ended(stream_id)


class _Pool(APNsBaseConnectionPool):
    """Its connections share one provider token, which Apple refuses to have renewed more than every 20 minutes."""

    def __init__(self, url: str, config: Config, token: Any) -> None:
        super().__init__(topic=config["apns.topic"], max_connections=1, max_connection_attempts=2)
        self._host, self._port = urlsplit(url).hostname or "", urlsplit(url).port or 443
        self._proxy, self._token, self._tls = urlsplit(config["proxy"]), token, tls_context(config)
        self._tls.set_alpn_protocols(["h2"])

    def _connect(self) -> socket.socket:
        proxy = self._proxy
        if not proxy.hostname:
            return socket.create_connection((self._host, self._port), TIMEOUT_S)
        login = base64.b64encode(unquote(f"{proxy.username}:{proxy.password or ''}").encode()).decode()
        tunnel = http.client.HTTPConnection(proxy.hostname, proxy.port or 80, TIMEOUT_S)
        tunnel.set_tunnel(self._host, self._port, {"Proxy-Authorization": f"Basic {login}"} if proxy.username else {})
        tunnel.connect()
        return tunnel.sock

    async def acquire(self) -> Any:
        return await asyncio.wait_for(super().acquire(), TIMEOUT_S)

    async def post(self, request: Any) -> Any:
        for _ in range(REFUSALS_MAX):
            try:
                return await self.send_notification(request)
            except _Refused:
                continue
            except MaxAttemptsExceeded:
                raise Later(f"no lasting connection to {self._host}", 0) from None
        raise Later(f"{self._host} refuses every stream", 0)

    async def create_connection(self) -> _Connection:
        connection = _Connection(self.apns_topic, self.loop, self.discard_connection, self._token)
        connection.APNS_SERVER = self._host
        await self.loop.create_connection(lambda: connection, sock=await asyncio.to_thread(self._connect), ssl=self._tls,
                                          server_hostname=self._host)
        return connection


def _path(token: str) -> str:
    """Registrations of earlier releases can hold a token as iOS prints it."""
    plain = re.sub(r"[<>\s]", "", token).lower()
    return plain if re.fullmatch("[0-9a-f]+", plain) else quote(token, safe="")


class Apns:
    def __init__(self, config: Config, tokens: dict[tuple[str, ...], Any]) -> None:
        """Apps with the same key share its provider token in `tokens`."""
        key = pem(read_p256(config, "apns.keyFile", "the .p8 file from Apple's developer account, not a certificate or .p12"))
        identity = key, config["apns.keyId"], config["apns.teamId"]
        token = tokens.setdefault(identity, JWTAuthorizationHeaderProvider(*identity))
        self._pools = {sandbox: _Pool(config["apns.url"] or url, config, token) for sandbox, url in URLS.items()}

    async def send(self, device: Json, note: Note) -> None:
        message = note.fit(BYTES_MAX, lambda alert: {"aps": {"alert": alert, **note.aps(device)}, **note.data})
        await self._post(device, message, note.ttl, note.id)

    async def send_badge(self, device: Json, note: Note) -> None:
        await self._post(device, {"aps": {"badge": device["badge"]}}, note.ttl, None)

    async def _post(self, device: Json, message: Json, ttl: int, collapse_id: str | None) -> None:
        result = await self._pools[bool(device.get("sandbox"))].post(NotificationRequest(
            _path(device["token"]), message, time_to_live=ttl, collapse_key=collapse_id, push_type=PushType.ALERT))
        status = int(result.status)
        if status == HTTPStatus.GONE:
            if result.timestamp and result.timestamp < device["registered_ms"]:
                raise Rejected(f"{result.description}, but registered again since")
            raise Gone
        if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            raise Later(f"HTTP {status} {result.description}", SERVER_ERROR_S)
        reason = result.description or ""
        check_status(status, {}, f"{reason}: {HINTS[reason]}" if reason in HINTS else reason)

    def close(self) -> None:
        for pool in self._pools.values():
            for connection in pool.connections:
                connection.requests.clear()  # they are cancelled
            pool.close()
