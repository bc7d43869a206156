"""Recognizes requests that repeat the header lines of earlier requests.

Clients send the same lines with every request. To parse them, and to find out who sent them, costs as much as to answer
a read. So the bytes of recent well-formed heads are kept, and a request that differs only in its method, target and
body is recognized by them. Any other request goes through the parser: apart from the first line and the body's length,
only bytes that the parser has accepted before are accepted here.
"""

import re

from kajitori.apiserver.http.partial_request import Incoming
from kajitori.apiserver.requests.types import Headers
from kajitori.kit.cache import BoundedCache

_FIRST_LINE = re.compile(rb"(GET|POST|PUT|PATCH|DELETE) (/[!-~]{0,4095}) HTTP/1\.1\r\n")
_EMPTY_LINE = b"\r\n\r\n"
_LINES_MAX = 8192
"""Longer heads are parsed each time: the heads of ten thousand idle connections must not take much memory."""
_NEVER = ("transfer-encoding", "expect", "upgrade")
"""Headers that change how the following bytes are read."""


_Key = tuple[bytes, bytes | int]


def _key(lines: bytes, body_bytes: int) -> _Key:
    """The header lines around the one that states this length; or, if none does in its usual spelling, all of them."""
    before, stated, after = lines.partition(b"\r\nContent-Length: %d\r\n" % body_bytes)
    return (before, after) if stated else (lines, body_bytes)


class RepeatedHeads:
    """Recent heads by their bytes after the first line. Requests that repeat one share its `Headers`, and with them the
    sender. So connections may share this object only if they have no client certificate. Shared headers have no
    Content-Length."""

    __slots__ = ("_known",)

    def __init__(self, entries_max: int) -> None:
        self._known: BoundedCache[_Key, Headers] = BoundedCache(entries_max)

    def match(self, data: bytes, body_bytes_max: int) -> Incoming | None:
        """The request in `data`, if it is exactly one with a known head and its whole body; otherwise None."""
        first = _FIRST_LINE.match(data)
        if first is None:
            return None
        start = first.end() - 2
        end = data.find(_EMPTY_LINE, start) + len(_EMPTY_LINE)
        body_bytes = len(data) - end
        headers = self._known.get(_key(data[start:end], body_bytes))
        if headers is None or body_bytes > body_bytes_max:
            return None
        incoming = Incoming()
        incoming.method = first[1].decode()
        incoming.target = first[2]
        incoming.headers = headers
        incoming.body = [data[end:]] if body_bytes else []
        incoming.body_bytes = body_bytes
        return incoming

    def learn(self, data: bytes, incoming: Incoming) -> None:
        """Keep the head of `data` if it can be reused. The parser has found `data` to be exactly one whole request,
        `incoming`."""
        if incoming.version != "1.1" or not incoming.keep_alive or any(name in incoming.headers for name in _NEVER):
            return
        first, end = _FIRST_LINE.match(data), len(data) - incoming.body_bytes
        if first is None or end - first.end() > _LINES_MAX or data.find(_EMPTY_LINE) != end - len(_EMPTY_LINE):
            return
        headers = Headers(incoming.headers)
        headers.pop("content-length", None)
        self._known[_key(data[first.end() - 2 : end], incoming.body_bytes)] = headers

    def forget(self) -> None:
        self._known.clear()
