"""The change feed."""
from typing import Any

from ._aio import Caller
from ._calls import _json, _nothing
from ._library import LIB, put


class Feed:
    """The changes of each slot, in order.  Needs feed.on; docs/features/feed.md describes a page."""

    def __init__(self, node: Caller) -> None:
        self._node = node

    async def read(self, slot: int, cursor: str = "", *, consumer: str = "", limit: int = 1000) -> dict[str, Any]:
        """The page after cursor.  An empty cursor resumes at the consumer's acknowledgement, or starts a copy."""
        page: dict[str, Any] = await self._node._call(_json, LIB.wkim_feed_read, slot, put(consumer), put(cursor),
                                                      limit, 0)
        return page

    async def ack(self, consumer: str, slot: int, cursor: str) -> None:
        """Stores the consumer's cursor.  An empty cursor removes the consumer from the slot."""
        await self._node._call(_nothing, LIB.wkim_feed_ack, slot, put(consumer), put(cursor))
