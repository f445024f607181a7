"""Builds the arguments of calls and reads their answers."""
import ctypes
import json
from collections.abc import Callable, Sequence
from typing import Any

from . import _abi
from ._abi import ChannelType, Page, Slice
from ._library import LIB, Error, fit, put
from ._native import Native


def _nothing(reply: int) -> None:
    return None


def _each[E](get: Any, read: Callable[[int], E]) -> Callable[[int], list[E]]:
    """Reads a list of an answer."""
    return lambda reply: [read(get(reply, i)) for i in range(LIB.wkim_reply_count(reply))]


def _page[E](read: Callable[[int], list[E]]) -> Callable[[int], tuple[list[E], Page]]:
    return lambda reply: (read(reply), _abi.read_page(LIB.wkim_reply_page(reply)))


def _kind(channel_type: int) -> int:
    """0 is a person in every call, as in a send."""
    return channel_type or ChannelType.PERSON


def _slices(texts: Sequence[str], name: str = "uids") -> Any:
    if isinstance(texts, str):
        raise TypeError("%s is the str %r: give a list" % (name, texts))
    rows = [put(text) for text in texts]
    out: Any = (Slice * len(rows))(*rows)
    out.kept = rows
    return out


_messages = _each(LIB.wkim_reply_message, _abi.read_message)


def _json(reply: int) -> Any:
    return json.loads(_abi._text(LIB.wkim_reply_json(reply)))


def _numbers(name: str, kind: Any, values: Sequence[int]) -> Any:
    for value in values:
        fit(name, value, kind)
    return (kind * len(values))(*values)


def _owned_text(node: Native, function: Any) -> str:
    text = ctypes.c_void_p()
    node.call(function, ctypes.byref(text))
    try:
        return ctypes.string_at(text.value or 0).decode("utf-8", "replace")
    finally:
        LIB.wkim_text_free(text)


def _enforce(enforce: bool | None) -> int:
    """By default a call has the rights of the user whom it names.  True needs a user, and False is the back-end."""
    if enforce is None:
        return 0
    return 1 if enforce else _abi.ENFORCE_OFF


def _chat(login_uid: str, channel_id: str, channel_type: int, enforce: bool | None) -> tuple[Any, Any, int]:
    """The first arguments of a call that has no `enforce` in C, where the back-end names no user."""
    kind = _kind(channel_type)
    if enforce and not login_uid:
        raise Error(_abi.Err.EINVAL, "enforce needs login_uid")
    if _enforce(enforce) != _abi.ENFORCE_OFF:
        return put(login_uid), put(channel_id), kind
    if login_uid and kind in (_abi.ChannelType.PERSON, _abi.ChannelType.AGENT) and "@" not in channel_id:
        channel_id = f"{login_uid}@{channel_id}"
    return put(""), put(channel_id), kind
