"""A C remote node, in the place of an embedded one."""
import ctypes
import math
import os
from collections.abc import Iterable
from typing import Any

from . import _abi
from ._abi import Err
from ._library import LIB, Error, Path, call, check, last_error, struct, terminated
from ._native import Native

# The functions without a queue that the library forwards.  It forwards or refuses those with a queue itself.
QUERIES = {"wkim_node_ready", "wkim_node_level", "wkim_node_cluster", "wkim_node_metrics", "wkim_node_stats_get",
           "wkim_node_check_ready", "wkim_message_id_make", "wkim_remote_search"}


def remote_options(urls: str | Iterable[str], token: str, ca_file: Path, timeout: float) -> Any:
    if not timeout > 0:
        raise Error(Err.EINVAL, "timeout is %r: it must be above 0 seconds" % timeout)
    return struct(_abi.RemoteOptionsC, urls=terminated(urls if isinstance(urls, str) else ",".join(urls)),
                  token=terminated(token), ca_file=terminated(ca_file and os.path.abspath(ca_file)),
                  timeout_ms=math.ceil(min(timeout * 1000, 2**32)))


class NativeRemote(Native):
    embedded = False

    def __init__(self, owner: object, options: Any) -> None:
        self._options = options
        super().__init__(owner, {})

    def _create(self, config: Any) -> None:
        node = ctypes.c_void_p()
        check(LIB.wkim_remote_new(ctypes.byref(node), ctypes.byref(self._options)))
        self.address = node.value

    def start(self, timeout: float) -> None:
        """It takes calls from its creation."""

    def call(self, function: Any, *arguments: Any) -> int:
        """Takes no lock, because it waits for the network."""
        if function.__name__ not in QUERIES:
            raise Error(Err.EUNSUPPORTED, "a remote node cannot do this: call it in the process that runs the "
                                          "service, or use wkim-server (docs/features/remote.md)")
        with self:
            result = call(function, self.address, *arguments)
            if not result and function.__name__ == "wkim_node_level":
                raise last_error()
            return result

    call_unlocked = call

    def search(self, scope: int, request: str) -> bytes:
        text = ctypes.c_void_p()
        self.call(LIB.wkim_remote_search, scope, terminated(request), ctypes.byref(text))
        try:
            return ctypes.string_at(text.value or 0)
        finally:
            LIB.wkim_text_free(text)
