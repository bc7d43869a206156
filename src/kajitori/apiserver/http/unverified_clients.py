"""Accepts clients whose certificate cannot be verified. They have no verified chain, and authentication trusts only
that.

Upstream asks for a certificate, accepts any, and responds with 401 if it proves nothing. OpenSSL has a hook for that
(SSL_CTX_set_cert_verify_callback); Python's ssl has no name for it, so it is called through ctypes. The hook cannot add
trust: it runs OpenSSL's own verification, and drops the chain if that fails. If the hook cannot be set, such a
certificate ends the handshake.
"""

import _ssl
import ctypes
import logging
import ssl
import sys
from functools import cache
from typing import Any

log = logging.getLogger("kajitori.http")

_Verify = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p)
_CONTEXT_IS_FIRST = ((3, 11), (3, 12), (3, 13), (3, 14), (3, 15))
"""Versions of CPython in which an SSLContext begins with its SSL_CTX, right after the fields of every object."""
_SET_SESSION_CACHE_MODE, _CACHE_OFF = 44, 0


def admit_any_certificate(context: ssl.SSLContext) -> bool:
    """Sets the hook; returns whether that was possible. Also turns off the session cache, because a resumed session
    would lack the client's chain."""
    library = _library()
    if library is None:
        return False
    pointer = ctypes.c_void_p.from_address(id(context) + object.__basicsize__)
    if library.SSL_CTX_get_options(pointer) != int(context.options):
        return False
    library.SSL_CTX_ctrl(pointer, _SET_SESSION_CACHE_MODE, _CACHE_OFF, None)
    library.SSL_CTX_set_cert_verify_callback(pointer, _HOOK, None)
    return True


def _verify(store: int, _: int) -> int:
    """Returns 1 to continue the handshake, 0 to end it. If this raises an exception, ctypes returns 0."""
    library = _library()
    if library is None:
        return 0
    if library.X509_verify_cert(store) != 1:
        library.X509_STORE_CTX_set0_verified_chain(store, None)
    return 1


_HOOK = _Verify(_verify)
"""The hook as a C function. It must exist for as long as any context may call it."""


@cache
def _library() -> Any:
    """The OpenSSL that `ssl` itself uses; None if it cannot be reached."""
    if sys.implementation.name != "cpython" or sys.version_info[:2] not in _CONTEXT_IS_FIRST:
        return None
    try:
        library = ctypes.CDLL(_ssl.__file__)
        pointer, number = ctypes.c_void_p, ctypes.c_int
        library.SSL_CTX_get_options.argtypes, library.SSL_CTX_get_options.restype = [pointer], ctypes.c_uint64
        library.SSL_CTX_ctrl.argtypes = [pointer, number, ctypes.c_long, pointer]
        library.SSL_CTX_set_cert_verify_callback.argtypes = [pointer, _Verify, pointer]
        library.X509_verify_cert.argtypes, library.X509_verify_cert.restype = [pointer], number
        library.X509_STORE_CTX_set0_verified_chain.argtypes = [pointer, pointer]
    except (AttributeError, OSError) as error:
        log.info("client certificates from unknown CAs will fail the TLS handshake instead of getting a 401: %s", error)
        return None
    return library
