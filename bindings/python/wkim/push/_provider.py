"""What the providers share.  A send that raises anything but Gone or Rejected is retried."""
import email.utils
import time
from collections.abc import Mapping
from http import HTTPStatus
from typing import Any, Protocol

lazy from ._note import Note  # _note imports this module

type Json = dict[str, Any]
TIMEOUT_S = 10
CONCURRENCY = 32  # requests to each provider
THROTTLED_S = 60


class Gone(Exception):
    """The provider says that the token is dead."""


class Rejected(Exception):
    """Another try would fail too, but the token may be fine."""


class Later(Exception):
    """Try again, no sooner than in `seconds`; with 0, after the usual backoff."""

    def __init__(self, reason: str, seconds: float) -> None:
        super().__init__(reason)
        self.seconds = seconds


class Provider(Protocol):
    async def send(self, device: Json, note: Note) -> None: ...

    async def send_badge(self, device: Json, note: Note) -> None: ...

    def close(self) -> None: ...


def kind(provider: str) -> str:
    """Without the name of an app, as in "apns:shop"."""
    return provider.partition(":")[0]


def address(device: Json) -> tuple[str, str]:
    return device["provider"], device.get("token") or device.get("fid") or device.get("endpoint", "")


def _retry_after(value: str) -> float:
    if value.isdecimal():
        return max(1, int(value))
    date = email.utils.parsedate_tz(value)
    return max(1, email.utils.mktime_tz(date) - time.time()) if date else 0


def check_status(status: int, headers: Mapping[str, str], detail: str = "") -> None:
    reason, wait = f"HTTP {status} {detail}".strip(), _retry_after(headers.get("Retry-After", ""))
    if status == HTTPStatus.TOO_MANY_REQUESTS:
        raise Later(reason, wait or THROTTLED_S)
    if status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        raise Later(reason, wait)
    if status >= HTTPStatus.MULTIPLE_CHOICES:
        raise Rejected(reason)
