"""The keys of a connection, computed by OpenSSL. In plain Python they take a third of a simulated user's time."""

import base64
import ctypes
import ctypes.util
import functools
import hashlib
from ctypes import byref, c_int, c_size_t, c_void_p, create_string_buffer
from typing import Any

from programs import Failed

import wkproto  # programs.py has put test/api on the path

X25519 = 1034  # This is OpenSSL's number for that kind of key.


@functools.cache
def library() -> ctypes.CDLL:
    return ctypes.CDLL(ctypes.util.find_library("crypto"))


def call(name: str, *arguments: Any, returns: Any = c_int) -> Any:
    function = getattr(library(), name)
    function.restype = returns
    result = function(*arguments)
    if returns is not None and not result:
        raise Failed(f"OpenSSL's {name} has failed")
    return c_void_p(result) if returns is c_void_p else result


@functools.cache
def private_key(private: bytes) -> Any:
    return call("EVP_PKEY_new_raw_private_key", X25519, None, private, c_size_t(len(private)), returns=c_void_p)


def agree(private: bytes, public: bytes) -> bytes:
    peer = call("EVP_PKEY_new_raw_public_key", X25519, None, public, c_size_t(len(public)), returns=c_void_p)
    context, shared = call("EVP_PKEY_CTX_new", private_key(private), None, returns=c_void_p), create_string_buffer(32)
    call("EVP_PKEY_derive_init", context)
    call("EVP_PKEY_derive_set_peer", context, peer)
    call("EVP_PKEY_derive", context, shared, byref(c_size_t(len(shared))))
    call("EVP_PKEY_CTX_free", context, returns=None)
    call("EVP_PKEY_free", peer, returns=None)
    return shared.raw


class FastKeys(wkproto.Keys):
    """It only seals and signs."""

    def __init__(self, private: bytes, server_key: str, salt: str) -> None:
        shared = base64.b64encode(agree(private, base64.b64decode(server_key)))
        self.key, self.iv = hashlib.md5(shared).hexdigest()[:16].encode(), salt.encode()[:16]

    def seal(self, plain: bytes) -> bytes:
        context, out, size = call("EVP_CIPHER_CTX_new", returns=c_void_p), create_string_buffer(len(plain) // 16 * 16 + 16), c_int()
        call("EVP_EncryptInit_ex", context, call("EVP_aes_128_cbc", returns=c_void_p), None, self.key, self.iv)
        call("EVP_EncryptUpdate", context, out, byref(size), plain, len(plain))
        call("EVP_EncryptFinal_ex", context, byref(out, size.value), byref(size))
        call("EVP_CIPHER_CTX_free", context, returns=None)
        return base64.b64encode(out.raw)
