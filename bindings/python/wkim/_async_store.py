"""The application's own records."""
from collections.abc import AsyncIterator

from . import _abi
from ._abi import Err, Page, Record, Slice
from ._aio import Caller
from ._calls import _each, _nothing, _page
from ._library import LIB, Error, put, put_bytes

type Data = str | bytes
_records = _each(LIB.wkim_reply_record, _abi.read_record)


def _data(value: Data) -> Slice:
    if not isinstance(value, (str, bytes)):
        raise TypeError("partitions, keys and values are str or bytes, not %s" % type(value).__name__)
    return put(value) if isinstance(value, str) else put_bytes(value)


class Store:
    """Replicated, linearizable records under a partition (a uid or a channel id) and a key.

    A str is stored as UTF-8.  A partition has at most 4096 bytes, a key 1024 and a value 1 MiB.
    """

    def __init__(self, node: Caller) -> None:
        self._node = node

    async def get(self, partition: Data, key: Data) -> Record | None:
        try:
            return (await self._node._call(_records, LIB.wkim_store_get, _data(partition), _data(key)))[0]
        except Error as error:
            if error.code != Err.ENOTFOUND:
                raise
            return None

    async def put(self, partition: Data, key: Data, value: Data) -> int:
        """Creates or replaces a record, and returns its new version."""
        records = await self._node._call(_records, LIB.wkim_store_put, _data(partition), _data(key), _data(value))
        return records[0].version

    async def delete(self, partition: Data, key: Data) -> None:
        await self._node._call(_nothing, LIB.wkim_store_delete, _data(partition), _data(key))

    async def compare_and_swap(self, partition: Data, key: Data, version: int, value: Data) -> int:
        """As put, but raises Conflict unless the record has this version.  Version 0 means that there is none."""
        records = await self._node._call(_records, LIB.wkim_store_compare_and_swap, _data(partition), _data(key),
                                         version, _data(value))
        return records[0].version

    async def compare_and_delete(self, partition: Data, key: Data, version: int) -> None:
        await self._node._call(_nothing, LIB.wkim_store_compare_and_delete, _data(partition), _data(key), version)

    async def scan(self, partition: Data, prefix: Data = "", *, after: Data = "",
                   page_size: int = 100) -> AsyncIterator[Record]:
        """The records whose keys start with prefix, in byte order.  They are read page by page."""
        page = Page(cursor="", more=1)
        while page.more:
            records, page = await self._node._call(_page(_records), LIB.wkim_store_scan, _data(partition),
                                                   _data(prefix), _data(page.cursor or after), page_size)
            for record in records:
                yield record
