"""Discovery providers written in Python."""
import ctypes
from collections.abc import Callable, Iterable

from ._abi import Err
from ._library import LIB, call, terminated
from ._native import LOGGER, Native

# Lists "host:port" or (node id, "host:port") of all nodes.  It runs on a thread of the library and may block.
type Provider = Callable[[], Iterable[str | tuple[int, str]]]
CALLBACK = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p)


def add_provider(node: Native, name: str, provider: Provider) -> None:
    def list_nodes(_: object, out: int) -> int:
        try:
            peers = provider()
            if isinstance(peers, str):
                raise TypeError("the provider returned the str %r: return a list" % peers)
            for peer in peers:
                node_id, address = (0, peer) if isinstance(peer, str) else peer
                call(LIB.wkim_discovery_add, out, node_id, terminated(address))
        except BaseException:
            LOGGER.exception("discovery provider %s failed", name)
            return Err.EIO
        return Err.OK

    callback = CALLBACK(list_nodes)  # lives as long as on_prepare
    node.on_prepare.append(lambda address: call(LIB.wkim_node_discovery, address, terminated(name), callback, None))
