"""The calls of Node that erase users and scrub files."""
from . import _abi
from ._aio import Caller
from ._calls import _nothing
from ._library import LIB, put
from ._operations import Erasure


class ErasureCalls(Caller):
    async def erase_user(self, uid: str) -> None:
        """Starts erasing a user with their messages and memberships, for good.  It goes on after a restart."""
        await self._call(_nothing, LIB.wkim_user_erase, put(uid))

    async def erasure(self, uid: str) -> Erasure:
        """The progress of erase_user.  ENOTFOUND: the user has not been erased."""
        return await self._call(lambda r: Erasure(**vars(_abi.read_erasure(LIB.wkim_reply_erasure(r)))),
                                LIB.wkim_user_erasure, put(uid))

    async def scrub(self) -> None:
        """Returns when all that has been deleted so far has left this node's files.  EBUSY: a scrub is running."""
        await self._call(_nothing, LIB.wkim_node_scrub)
