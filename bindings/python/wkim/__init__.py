"""A messaging node inside a Python program.  Node is for asyncio, wkim.sync.Node for threads."""
from ._abi import (Backup, ChannelFlag, ChannelInfo, ChannelName, ChannelType, ConnOrder, ConversationState, Coverage,
                   Deleted, Device, DeviceFlag, DeviceLevel, DiscoveryInfo, Flag, History, HookRequest, List, ListOp,
                   Listener, Member, Message, Newest, NodeStats, Offer, PacketType, Page, Presence, Reason, Record,
                   Sent, Setting, SlotInfo, SlotState, StoreChannel, StoreConversation, StoreInfo, StoreMember,
                   UNLIMITED, Unread, Edited, Action, Change, ChangeKind)
from ._abi import BackupStatus, ConversationSettings, MUTE_ALWAYS, PushDevice, UnreadTotal, File, GroupWho, Role
from ._abi import GroupHistory, ImportChanges, ImportCounts, ImportMissing, Outcome, Thread, View
from ._abi import BackupFiles, FileInfo, FileKind, FileState, LeftOut
from ._abi import Err as ErrorCode
from ._admit import EditOffer, Replace, Verdict
from ._backup import check_backup, restore, restore_online
from ._batch import Outgoing
from ._hooks import DataSource, HookMessage, Offline, Push, PushTarget, Reminder, SessionStatus, StreamEnd
from ._ids import file_prefix, is_valid_channel_id, is_valid_uid
from ._library import Conflict, Error, LIB, Refused
from ._library import version as _version
from ._operations import Erasure, Health, HealthProblem, RecoveryPlan, RecoverySlot, StopAnswer, Verification
from ._reader import Reader
from ._results import (ChannelPosition, ClusterNode, ClusterSlot, ClusterStatus, ClusterWait, Connection, Conversation,
                       EventState, MessageEvent, Replication, Trace, TraceReceiver, TraceReceivers, TraceRefusal,
                       TraceStored)
from ._social import (GroupEvent, GroupInfo, GroupJoining, GroupPreview, LiveRoomInfo, LiveRoomState, NewGroup, Profile,
                      Report)
from ._updates import CatchUpPage, PinsCatchUpPage, Reaction, UpdatePage
from ._views import ViewPage
from .node import (Cluster, Groups, LiveRooms, Node, People, PushRegistry, RemoteNode, Service, Store, StreamWriter,
                   Updates)

__version__: str = _version()
__all__ = ["Backup", "ChannelFlag", "ChannelInfo", "ChannelName", "ChannelPosition", "ChannelType", "Cluster",
           "ClusterNode", "ClusterSlot", "ClusterStatus", "ClusterWait", "Conflict", "ConnOrder", "Connection",
           "Conversation", "ConversationState", "Coverage", "DataSource", "Deleted", "Device", "DeviceFlag",
           "DeviceLevel", "DiscoveryInfo", "Error", "ErrorCode", "EventState", "Flag", "History", "HookMessage",
           "HookRequest", "List", "ListOp", "Listener", "Member", "Message", "MessageEvent", "Newest", "Node",
           "NodeStats", "Offer", "Offline", "Outgoing", "PacketType", "Page", "Presence", "Reader", "Reason", "Record",
           "Refused", "Replace", "Sent", "Service", "Setting", "SlotInfo", "SlotState", "Store", "StoreChannel",
           "StoreConversation", "StoreInfo", "StoreMember", "StreamWriter", "Trace", "TraceReceiver", "TraceReceivers",
           "TraceRefusal", "TraceStored", "UNLIMITED", "Unread", "Verdict", "check_backup", "is_valid_channel_id",
           "GroupInfo", "GroupWho", "Groups", "NewGroup", "People", "Profile", "Report", "Role",
           "GroupHistory", "GroupJoining", "GroupPreview",
           "File", "file_prefix", "Erasure", "GroupEvent", "StreamEnd", "Reminder", "Health", "HealthProblem",
           "is_valid_uid", "restore", "restore_online",
           "Edited", "Reaction", "Replication", "UpdatePage", "Updates", "Action", "EditOffer",
           "CatchUpPage", "PinsCatchUpPage", "Change", "ChangeKind", "Thread", "View", "ViewPage",
           "ConversationSettings", "MUTE_ALWAYS", "Push", "PushDevice", "PushRegistry", "PushTarget", "UnreadTotal",
           "BackupStatus", "RemoteNode", "LiveRoomInfo", "LiveRoomState", "LiveRooms", "Outcome",
           "ImportChanges", "ImportCounts", "ImportMissing", "StopAnswer", "Verification", "RecoveryPlan", "RecoverySlot",
           "FileInfo", "FileKind", "FileState", "BackupFiles", "LeftOut", "SessionStatus"]
