"""Status and changes of the cluster."""
import ctypes
import json
from collections.abc import Sequence

from . import _abi
from ._abi import ClusterChange, DiscoveryInfo, Err, RecoverFlags, SlotInfo, VerifyAction
from ._aio import Caller
from ._calls import _json, _nothing, _owned_text
from ._library import LIB, Error, struct
from ._operations import RecoveryPlan, StopAnswer, Verification
from ._results import ClusterStatus, Replication, from_json


class Cluster:
    """A change returns once it is accepted.  The cluster then carries it out, and status() shows what is left."""

    def __init__(self, node: Caller) -> None:
        self._node = node

    def status(self) -> ClusterStatus:
        """The cluster as this node sees it.  A single node is a cluster of one."""
        return from_json(ClusterStatus, json.loads(_owned_text(self._node._running(), LIB.wkim_node_cluster)))

    def replication(self) -> Replication:
        """The replica count, the progress of a change, and the failures that the cluster survives now."""
        status = json.loads(_owned_text(self._node._running(), LIB.wkim_node_cluster))
        return from_json(Replication, status["replication"])

    def level(self) -> int:
        """The cluster's feature level."""
        return self._node._running().call(LIB.wkim_node_level)

    def slots_ready(self) -> tuple[int, int]:
        """How many slots take reads and writes, and how many there are."""
        total = ctypes.c_uint32()
        return self._node._running().call(LIB.wkim_node_slots_ready, ctypes.byref(total)), total.value

    def slot(self, slot: int) -> SlotInfo:
        """Whether a slot serves, and if not, why."""
        out = struct(_abi.SlotInfoC)
        with self._node._running() as node:  # the node owns the path
            node.call(LIB.wkim_node_slot, slot, ctypes.byref(out))
            return _abi.read_slot_info(ctypes.addressof(out))

    async def _change(self, what: ClusterChange, node_id: int | None, slot: int = 0, to: int = 0) -> None:
        if node_id is None:  # a remote node refuses the change, and its status would block
            node_id = self.status().node if self._node._running().embedded else 0
        await self._node._call(_nothing, LIB.wkim_node_cluster_change, what, node_id, slot, to)

    async def drain(self, node_id: int | None = None) -> None:
        """Moves all replicas off a node, by default this one.  Its clients stay connected."""
        await self._change(ClusterChange.LEAVE, node_id)

    async def cancel_drain(self, node_id: int | None = None) -> None:
        await self._change(ClusterChange.STAY, node_id)

    async def remove(self, node_id: int) -> None:
        """Removes a drained node.  It can only come back with an empty folder."""
        await self._change(ClusterChange.REMOVE, node_id)

    async def discard(self, node_id: int) -> None:
        """Removes a dead node that every slot can do without."""
        await self._change(ClusterChange.DISCARD, node_id)

    async def set_leader(self, slot: int, node_id: int) -> None:
        """With node_id 0 the cluster chooses again."""
        await self._change(ClusterChange.LEAD, node_id, slot)

    async def move_replica(self, slot: int, from_node: int, to_node: int) -> None:
        await self._change(ClusterChange.MOVE, from_node, slot, to_node)

    async def set_replicas(self, count: int) -> None:
        """Gives every slot 1, 3, 5, 7 or 9 replicas, as far as there are nodes."""
        await self._change(ClusterChange.REPLICAS, 0, to=count)

    async def proceed(self) -> None:
        """Ends the wait of this empty node or second cluster, and gives up the data that `waits` in status() names."""
        await self._change(ClusterChange.PROCEED, 0)

    async def recover(self, node_ids: Sequence[int], *, dry_run: bool = False, lossy: bool = False) -> RecoveryPlan:
        """Continues a cluster that has lost a majority for good, as `wkim-server recover` does.  Name all nodes whose data is lost.
        Writes that have reached no survivor are lost, so first show the `text` of a dry run to a person.  With `lossy`, slots that
        have no surviving replica start empty."""
        nodes = (ctypes.c_uint32 * len(node_ids))(*node_ids)
        if list(nodes) != list(node_ids):  # ctypes would wrap around to another node
            raise ValueError(f"{list(node_ids)} are not ids of nodes")
        flags = (RecoverFlags.DRY_RUN if dry_run else 0) | (RecoverFlags.LOSSY if lossy else 0)
        return from_json(RecoveryPlan, await self._node._call(_json, LIB.wkim_node_recover, nodes, len(nodes), flags))

    async def upgrade(self) -> None:
        """Raises the feature level.  After that no node can go back to an earlier release."""
        await self._change(ClusterChange.UPGRADE, 0)

    async def may_stop(self) -> StopAnswer:
        """Whether this node may be stopped now, by the rule of `wkim-server status --ok-to-stop`.  The answer reserves nothing, so
        ask and stop one node at a time.  A remote node must have exactly one URL."""
        return from_json(StopAnswer, await self._node._call(_json, LIB.wkim_node_may_stop))

    async def __verify(self, action: VerifyAction) -> Verification:
        return from_json(Verification, await self._node._call(_json, LIB.wkim_node_verify, action))

    async def verify(self) -> Verification:
        """Starts to check this node's files and to compare its replicas with the others.  That goes on in the background."""
        return await self.__verify(VerifyAction.START)

    async def verification(self) -> Verification:
        """The progress of that check.  Its result is complete once it is `done`."""
        return await self.__verify(VerifyAction.STATUS)

    async def merge_replicas(self) -> Verification:
        """Starts to merge the replicas of slots that are disputed or have rows set aside, as `wkim-server verify --merge` does."""
        return await self.__verify(VerifyAction.MERGE)

    def discovery(self) -> list[DiscoveryInfo]:
        """The state of each discovery provider."""
        found: list[DiscoveryInfo] = []
        out = struct(_abi.DiscoveryInfoC)
        with self._node._running() as node:  # the node owns the names
            while True:
                try:
                    node.call(LIB.wkim_node_discovery_info, len(found), ctypes.byref(out))
                except Error as error:
                    if error.code != Err.ENOTFOUND:
                        raise
                    return found
                found.append(_abi.read_discovery_info(ctypes.addressof(out)))

    def refresh_discovery(self) -> None:
        """Asks all providers now, for example when a watch has seen a change."""
        self._node._running().call(LIB.wkim_node_discovery_changed)
