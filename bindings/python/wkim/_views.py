"""A page of a view of the history."""
from dataclasses import dataclass

from . import _abi
from ._calls import _messages
from ._library import LIB
from ._updates import Reaction, read_page


@dataclass(frozen=True)
class ViewPage:
    """`threads` has the messages with replies, by message_seq.

    A page can be short or empty although there is more.  While `more` is true, continue with start_seq=through_seq + 1
    if you read forward, and through_seq - 1 otherwise."""
    messages: list[_abi.Message]
    threads: dict[int, _abi.Thread]
    reactions: list[Reaction]
    more: bool
    through_seq: int


def read_view(reply: int) -> ViewPage:
    messages = _messages(reply)
    threads = {message.message_seq: _abi.read_thread(LIB.wkim_reply_thread(reply, i)) for i, message in enumerate(messages)}
    page = _abi.read_page(LIB.wkim_reply_page(reply))
    return ViewPage(messages, {seq: thread for seq, thread in threads.items() if thread.count},
                    read_page(reply).reactions if LIB.wkim_reply_updates(reply) else [], bool(page.more), page.through_seq)
