"""The binary protocol of the clients: packets from and to bytes, and the keys of a connection."""
import ctypes
import weakref
from dataclasses import fields
from typing import Any, Optional

from . import _abi
from ._abi import Packet, PacketType, Slice
from ._library import LIB, Error, check, fit, put, put_bytes, struct

__all__ = ["Cipher", "Packet", "PacketType", "decode", "encode"]
VERSION = 5


def _struct(packet: Packet) -> Any:
    values = {f.name: getattr(packet, f.name) for f in fields(packet)}
    for name, value in values.items():
        if isinstance(value, (str, bytes)):
            values[name] = put(value) if isinstance(value, str) else put_bytes(value)
    return struct(_abi.PacketC, **values)


def _size(code: int) -> int:
    if code < 0:
        raise Error(code, LIB.wkim_strerror(code).decode())
    return code


def decode(data: bytes, version: int = VERSION) -> Optional[tuple[Packet, int]]:
    """The first packet and its size in bytes; None when more bytes are needed."""
    fit("version", version, ctypes.c_uint8)
    out = struct(_abi.PacketC)
    used = _size(LIB.wkim_packet_decode(ctypes.byref(out), data, len(data), version))
    return (_abi.read_packet(ctypes.addressof(out)), used) if used else None


def encode(packet: Packet, version: int = VERSION) -> bytes:
    fit("version", version, ctypes.c_uint8)
    given = _struct(packet)
    size = _size(LIB.wkim_packet_encode(ctypes.byref(given), version, None, 0))
    out = ctypes.create_string_buffer(size)
    _size(LIB.wkim_packet_encode(ctypes.byref(given), version, out, size))
    return out.raw


class Cipher:
    """The client's keys: client_key goes into CONNECT, derive() takes what CONNACK answers."""

    def __init__(self) -> None:
        address, key = ctypes.c_void_p(), ctypes.create_string_buffer(45)
        check(LIB.wkim_cipher_new(ctypes.byref(address), key))
        self._address = address.value
        self._end = weakref.finalize(self, LIB.wkim_cipher_free, self._address)
        self.client_key = key.value.decode()

    def derive(self, server_key: str, salt: str) -> None:
        check(LIB.wkim_cipher_derive(self._address, put(server_key), put(salt)))

    def seal(self, plain: bytes) -> bytes:
        return self._turn(LIB.wkim_cipher_seal, plain)

    def open(self, sealed: bytes) -> bytes:
        return self._turn(LIB.wkim_cipher_open, sealed)

    def _turn(self, function: Any, data: bytes) -> bytes:
        out = Slice()
        check(function(self._address, put_bytes(data), ctypes.byref(out)))
        return ctypes.string_at(out.p or 0, out.n)

    def sign(self, packet: Packet) -> str:
        """The key of a SEND whose payload is sealed."""
        out = ctypes.create_string_buffer(32)
        check(LIB.wkim_cipher_sign(self._address, ctypes.byref(_struct(packet)), out))
        return out.raw.decode()
