"""A messaging node inside a Python program.  Node is for asyncio, wkim.sync.Node for threads."""
from ._abi import (Backup, ChannelFlag, ChannelInfo, ChannelName, ChannelType, Conversation, Deleted, Device,
                   DeviceFlag, DeviceLevel, Flag, List, Listener, ListOp, Member, Message, Newest, Offer, PacketType,
                   Page, Presence, Reason, Sent, Unread)
from ._abi import Err as ErrorCode
from ._admit import Replace, Verdict
from ._backup import check_backup, restore
from ._batch import Outgoing
from ._library import LIB, Error, Refused
from .node import Node

__version__: str = LIB.wkim_version().decode()
__all__ = ["Backup", "ChannelFlag", "ChannelInfo", "ChannelName", "ChannelType", "Conversation", "Deleted", "Device",
           "DeviceFlag", "DeviceLevel", "Error", "ErrorCode", "Flag", "List", "ListOp", "Listener", "Member",
           "Message", "Newest", "Node", "Offer", "Outgoing", "PacketType", "Page", "Presence", "Reason", "Refused",
           "Replace", "Sent", "Unread", "Verdict", "check_backup", "restore"]
