"""The calls of Node for devices, connections and system accounts."""
import ctypes
import json
import socket
from collections.abc import Sequence

from . import _abi
from ._abi import ConnOrder, Device
from ._aio import Caller
from ._calls import _each, _nothing, _slices
from ._library import LIB, put, struct, terminated
from ._results import Connection, from_json


def _connections(reply: int) -> list[Connection]:
    rows = _abi.read_connections(LIB.wkim_reply_connections(reply)).json
    return [from_json(Connection, row) for row in json.loads("[%s]" % rows.decode("utf-8", "surrogateescape"))]


class UserCalls(Caller):
    async def devices(self, uid: str) -> list[Device]:
        """The devices of a user that were ever given a token."""
        return await self._call(_each(LIB.wkim_reply_device, _abi.read_device), LIB.wkim_user_devices, put(uid))

    async def device_quit(self, uid: str, *, device_flag: int = -1) -> None:
        """Signs out a device that has a stored token; by default app, web and PC."""
        await self._call(_nothing, LIB.wkim_user_device_quit, put(uid), device_flag)

    async def device_token_set(self, uid: str, device_id: str, token: str, *, device_flag: int = 0, device_level: int = 0,
                               expire: int = 0) -> None:
        """As token_set, but the token belongs to this device alone."""
        given = struct(_abi.DeviceTokenC, uid=put(uid), device_id=put(device_id), token=put(token), device_flag=device_flag,
                       device_level=device_level, expire_s=expire)
        await self._call(_nothing, LIB.wkim_device_token_set, ctypes.byref(given))

    async def device_token_check(self, uid: str, token: str, *, device_id: str = "", device_flag: int = 0) -> str:
        """As check_token, for a client that may name its device.  Returns the id of that device, or ""."""
        given = struct(_abi.DeviceTokenC, uid=put(uid), device_id=put(device_id), token=put(token), device_flag=device_flag)
        found = await self._call(_each(LIB.wkim_reply_device, _abi.read_device), LIB.wkim_device_token_check, ctypes.byref(given))
        return found[0].device_id if found else ""

    async def device_list(self, uid: str) -> list[Device]:
        """The devices that have a token of their own or a connection, the latest sign-in first."""
        return await self._call(_each(LIB.wkim_reply_device, _abi.read_device), LIB.wkim_device_list, put(uid))

    async def sign_out(self, uid: str, *, device_id: str | None = None, session_id: int | None = None, node_id: int = 0,
                       device_flag: int = -1, reason: str = "", reason_code: int = 0, until_next_token: bool = False) -> None:
        """Signs out a device, ends a connection that `online` lists, or with neither signs out all devices with the flag.

        With until_next_token, a shared token that is registered later admits the device again."""
        if device_id == "" or session_id == 0:
            raise ValueError("device_id or session_id names nothing; leave it out to sign out all devices")
        which = struct(_abi.SignOutC, uid=put(uid), device_id=put(device_id or ""), session_id=session_id or 0, node_id=node_id,
                       device_flag=device_flag, reason=put(reason), reason_code=reason_code, until_next_token=int(until_next_token))
        await self._call(_nothing, LIB.wkim_device_sign_out, ctypes.byref(which))

    async def system_uids(self) -> list[str]:
        return await self._call(_each(LIB.wkim_reply_name, _abi._text), LIB.wkim_user_system_list)

    async def system_uids_add(self, uids: Sequence[str]) -> None:
        await self._call(_nothing, LIB.wkim_user_system_change, 1, _slices(uids), len(uids))

    async def system_uids_remove(self, uids: Sequence[str]) -> None:
        await self._call(_nothing, LIB.wkim_user_system_change, 0, _slices(uids), len(uids))

    async def connections(self, *, node_id: int = 0, uid_contains: str = "", offset: int = 0, limit: int = 0,
                          order: ConnOrder = ConnOrder.ID, descending: bool = False) -> list[Connection]:
        """The connections of a node, by default all of this one."""
        page = struct(_abi.ConnPageC, node_id=node_id, uid=put(uid_contains), offset=offset, limit=limit, order=order,
                      descending=int(descending))
        return await self._call(_connections, LIB.wkim_node_connections_page, ctypes.byref(page))

    async def disconnect(self, uid: str, conn_id: int, *, node_id: int = 0, silent: bool = False) -> None:
        """Kicks one connection.  silent closes it without a DISCONNECT packet, so that SDKs reconnect."""
        await self._call(_nothing, LIB.wkim_node_conn_kick, node_id, put(uid), conn_id, int(silent))

    def attach(self, client: socket.socket, *, remote: str = "", proxy: bool = False) -> None:
        """Hands a connected TCP or Unix socket over to the node.  proxy allows a PROXY protocol header."""
        self._running().call(LIB.wkim_node_attach, client.fileno(), int(proxy), terminated(remote) or None, 0)
        client.detach()
