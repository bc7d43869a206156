"""Describes why a connection failed, in Go's wording: clients compare them, and users search for them."""

import errno
import os
import socket
import ssl

from kajitori.client.connection import Address
from kajitori.client.interface import Disconnected

_OF_CONNECT = frozenset((errno.ECONNREFUSED, errno.ENETUNREACH, errno.EHOSTUNREACH, errno.ETIMEDOUT, errno.EACCES))


def dial_words(address: Address, error: BaseException) -> str:
    """`error` is an error of the operating system, or a Disconnected that one caused."""
    cause = error.__cause__ if isinstance(error, Disconnected) and error.__cause__ is not None else error
    if isinstance(cause, ssl.SSLCertVerificationError):
        return f"tls: failed to verify certificate: {cause.verify_message}"
    if isinstance(cause, socket.gaierror):
        return f"dial tcp: lookup {address.host}: no such host"
    if isinstance(cause, OSError) and cause.errno in _OF_CONNECT:
        return f"dial tcp {address}: connect: {os.strerror(cause.errno).lower()}"
    if isinstance(cause, TimeoutError):
        return f"dial tcp {address}: i/o timeout"
    return str(error) or type(error).__name__
