"""Result types that are not plain C structs.  The library gives most of them as JSON."""
import dataclasses
import functools
import typing
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from . import _abi
from ._abi import ChannelType, Message

_type_hints: Any = functools.lru_cache(maxsize=None)(typing.get_type_hints)


def from_json[T](kind: type[T], members: dict[str, Any]) -> T:
    """Builds a dataclass from a JSON object, without the members that it does not know."""
    return kind(**{name: _convert(hint, members[name]) for name, hint in _type_hints(kind).items() if name in members})


def _convert(hint: Any, value: Any) -> Any:
    if value is None:
        return None
    if typing.get_origin(hint) is list:
        return [_convert(typing.get_args(hint)[0], item) for item in value]
    if typing.get_origin(hint) is typing.Union:
        return _convert(typing.get_args(hint)[0], value)
    return from_json(hint, value) if isinstance(hint, type) and dataclasses.is_dataclass(hint) else value


@dataclass(frozen=True)
class Conversation(_abi.Conversation):
    """`recents` has the newest messages first."""
    recents: tuple[Message, ...] = ()

    @property
    def last_message(self) -> Message | None:
        return self.recents[0] if self.recents else None


class ChannelPosition(NamedTuple):
    """A channel, and the newest message of it that a client has."""
    channel_id: str
    channel_type: int = ChannelType.PERSON
    message_seq: int = 0


@dataclass(frozen=True)
class EventState:
    """A message's lane after an event."""
    event_id: str
    event_key: str
    msg_event_seq: int
    stream_status: str


@dataclass(frozen=True)
class MessageEvent:
    """The newest stored state of a lane."""
    event_id: str
    event_key: str
    event_type: str
    msg_event_seq: int
    occurred_at: int
    visibility: str
    payload: Any


@dataclass(frozen=True)
class Connection:
    id: int
    node_id: int
    uid: str
    ip: str
    port: int
    device: str
    device_id: str
    version: int
    idle_ms: int
    uptime_ms: int
    pending_bytes: int
    in_msgs: int
    out_msgs: int
    in_msg_bytes: int
    out_msg_bytes: int
    in_packets: int
    out_packets: int
    in_packet_bytes: int
    out_packet_bytes: int


@dataclass(frozen=True)
class ClusterNode:
    id: int
    state: str  # joining, active, leaving, removed or awaited
    linked: bool
    weight: int
    replicas: int
    leads: int
    level: int
    addresses: str
    api: str
    zone: str


@dataclass(frozen=True)
class ClusterSlot:
    id: int
    leader: int  # 0: none
    term: int
    replicas: list[int]
    committed: int | None = None  # these two only where this node has a replica
    applied: int | None = None


@dataclass(frozen=True)
class ClusterWait:
    """Something that the cluster waits for: `key` is for programs, `text` for people."""
    key: str
    text: str
    node: int | None = None


@dataclass(frozen=True)
class Replication:
    count: int  # the cluster's replica count
    per_slot: int  # the count, limited by the number of nodes
    pending: int  # replicas yet to be added or removed
    changing: int  # Raft groups whose members are changing
    zones: int
    survives_nodes: int  # how many more nodes can fail now
    survives_zones: int


@dataclass(frozen=True)
class ClusterStatus:
    node: int  # the node that answers
    cluster_id: str
    controller: int
    term: int
    version: int
    level: int
    slot_count: int
    slot_replicas: int
    nodes: list[ClusterNode]
    slots: list[ClusterSlot]
    waits: list[ClusterWait]


@dataclass(frozen=True)
class TraceStored:
    slot: int
    message_seq: int
    at_ms: int
    deleted: bool


@dataclass(frozen=True)
class TraceReceiver:
    uid: str
    state: str
    at_ms: int


@dataclass(frozen=True)
class TraceReceivers:
    """How many receivers are in each state, and the first of them."""
    total: int
    unknown: int
    offline: int
    not_read: int
    pushed: int
    acknowledged: int
    list: list[TraceReceiver]
    joined_later: int = 0  # they became members after the message, and `total` leaves them out


@dataclass(frozen=True)
class TraceRefusal:
    at_ms: int
    message_id: int
    uid: str
    channel_id: str
    channel_type: int
    reason: int
    reason_name: str
    cause: str


@dataclass(frozen=True)
class Trace:
    """What the cluster knows of a message.  One that was only refused has no id."""
    known_since_ms: int
    refused: list[TraceRefusal]
    message_id: int = 0
    channel_id: str = ""
    channel_type: int = 0
    from_uid: str = ""
    client_msg_no: str = ""
    stored: TraceStored | None = None
    receivers: TraceReceivers | None = None
    webhooks: dict[str, str] = field(default_factory=dict)
    unreachable: list[int] = field(default_factory=list)  # the nodes that did not answer
