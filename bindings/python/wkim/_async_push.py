"""Node.push: the devices that are registered for push notifications."""
import ctypes

from . import _abi
from ._abi import DeviceFlag, PushDevice
from ._aio import Caller
from ._calls import _each, _nothing
from ._library import LIB, put, struct


class PushRegistry:
    """The devices that are registered for push notifications."""

    def __init__(self, node: Caller) -> None:
        self._node = node

    async def register(self, uid: str, device_id: str, provider: str, token: str = "", *,
                       device_flag: int = DeviceFlag.APP, sandbox: bool = False, fid: str = "", endpoint: str = "",
                       p256dh: str = "", auth: str = "") -> None:
        """provider is "apns", "fcm", "web" (with endpoint, p256dh and auth instead of a token) or a name of your own."""
        device = struct(_abi.PushDeviceC, uid=put(uid), device_id=put(device_id), provider=put(provider),
                        token=put(token), device_flag=device_flag, sandbox=int(sandbox), fid=put(fid),
                        endpoint=put(endpoint), p256dh=put(p256dh), auth=put(auth))
        await self._node._call(_nothing, LIB.wkim_push_register, ctypes.byref(device))

    async def unregister(self, uid: str, device_id: str, registered_ms: int = 0) -> None:
        """With registered_ms, a later registration of the device stays."""
        await self._node._call(_nothing, LIB.wkim_push_unregister, put(uid), put(device_id), registered_ms)

    async def devices(self, uid: str) -> list[PushDevice]:
        """Oldest first."""
        return await self._node._call(_each(LIB.wkim_reply_push_device, _abi.read_push_device), LIB.wkim_push_devices,
                                      put(uid))
