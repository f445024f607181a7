"""Results of the calls for edits, reactions, pins and read receipts."""
import ctypes
from dataclasses import dataclass
from typing import Any

from . import _abi
from ._calls import _messages
from ._library import LIB


@dataclass(frozen=True)
class Reaction:
    message_seq: int
    emoji: str
    count: int
    mine: bool


@dataclass(frozen=True)
class UpdatePage:
    """What changed since a cursor.  After reset_required, keep the new cursor and load the history again."""
    messages: list[_abi.Message]
    reactions: list[Reaction]
    receipts: dict[str, int]
    cursor: str
    epoch: int
    more: bool
    reset_required: bool


@dataclass(frozen=True)
class CatchUpPage(UpdatePage):
    """Also the message_seq of removed messages; all up to deleted_to_seq are gone too."""
    deleted: list[int]
    deleted_to_seq: int


@dataclass(frozen=True)
class PinsCatchUpPage(CatchUpPage):
    """Also whether the pinned messages have to be read again."""
    pins_changed: bool


def _items(kind: Any, address: int, count: int) -> list[Any]:
    stride = ctypes.c_size_t.from_address(address).value if count else 0
    return [_abi._copy(kind, address + i * stride) for i in range(count)]


def read_edited(reply: int) -> _abi.Edited:
    return _abi.read_edited(LIB.wkim_reply_edited(reply))


def read_page(reply: int) -> UpdatePage:
    page = _abi.read_updates(LIB.wkim_reply_updates(reply))
    reactions = [Reaction(r.message_seq, _abi._text(r.emoji), r.count, bool(r.mine))
                 for r in _items(_abi.ReactionC, page.reactions, page.n_reactions)]
    receipts = {_abi._text(r.uid): r.message_seq for r in _items(_abi.ReceiptC, page.receipts, page.n_receipts)}
    return UpdatePage(_messages(reply), reactions, receipts, page.cursor, page.epoch, bool(page.more),
                      bool(page.reset_required))


def read_catch_up(reply: int) -> CatchUpPage:
    gone = _abi.read_deletions(LIB.wkim_reply_deletions(reply))
    seqs = (ctypes.c_uint64 * gone.n_seqs).from_address(gone.seqs)
    return CatchUpPage(**vars(read_page(reply)), deleted=list(seqs), deleted_to_seq=gone.through_seq)


def read_pins_catch_up(reply: int) -> PinsCatchUpPage:
    page = _abi.read_updates(LIB.wkim_reply_updates(reply))
    return PinsCatchUpPage(**vars(read_catch_up(reply)), pins_changed=bool(page.pins_changed))


def read_users(reply: int) -> tuple[list[str], bool]:
    page = _abi.read_updates(LIB.wkim_reply_updates(reply))
    uids = ctypes.cast(page.uids, ctypes.POINTER(_abi.Slice))
    return [_abi._text(uids[i]) for i in range(page.n_uids)], bool(page.more)
