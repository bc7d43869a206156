"""Encodes responses: head, gzip, chunks."""

import asyncio
import zlib
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from email.utils import formatdate
from functools import lru_cache
from http import HTTPStatus

import orjson

from kajitori.apiserver.http.outgoing import SLICE_BYTES
from kajitori.apiserver.requests.response import Response

GZIP_MIN_BYTES = 128 * 1024
"""Smaller bodies are not compressed: sending them takes less time than compressing them (upstream's threshold)."""
GZIP_LEVEL = 1
GZIP_HEADERS = (("Content-Encoding", "gzip"), ("Vary", "Accept-Encoding"))
_GZIP_FORMAT = 16 + zlib.MAX_WBITS

_STATUS_LINES = {status.value: f"HTTP/1.1 {status.value} {status.phrase}\r\n".encode() for status in HTTPStatus}
LAST_CHUNK = b"0\r\n\r\n"
CONTINUE = b"HTTP/1.1 100 Continue\r\n\r\n"


@lru_cache(maxsize=256)
def _opening(status: int, content_type: str) -> bytes:
    line = _STATUS_LINES.get(status) or f"HTTP/1.1 {status} Status\r\n".encode()
    return line + f"Content-Type: {content_type}\r\n".encode("latin-1", "replace") if content_type else line


class DateHeader:
    """The Date header, formatted once a second."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._second = -1
        self._line = b""

    def line(self) -> bytes:
        second = int(self._now())
        if second != self._second:
            self._second = second
            self._line = f"Date: {formatdate(second, usegmt=True)}\r\nCache-Control: no-cache, private\r\n".encode()
        return self._line


def head(response: Response, date: bytes, framing: bytes, *, close: bool) -> bytes:
    """Status line and headers up to the empty line; `framing` is Content-Length or Transfer-Encoding."""
    if response.headers and _names(response, "cache-control"):
        date = date[: date.index(b"Cache-Control")]
    top = _opening(response.status, response.content_type) + date + response.lines
    for name, value in response.headers:
        clean = value.replace("\r", " ").replace("\n", " ")
        top += f"{name}: {clean}\r\n".encode("latin-1", "replace")
    return top + framing + (b"Connection: close\r\n\r\n" if close else b"\r\n")


def whole(response: Response, date: bytes, *, close: bool, bodiless: bool) -> tuple[bytes, ...]:
    """A response that is not streamed, in parts, so that a large body is not copied."""
    length = len(response.body) + len(response.end)
    top = head(
        response, date, b"" if response.status in (204, 304) else b"Content-Length: %d\r\n" % length, close=close
    )
    if bodiless:
        return (top,)
    parts = (top, response.body, response.end)
    return (b"".join(parts),) if length < SLICE_BYTES else parts


def chunk(data: bytes) -> bytes:
    return b"%x\r\n%b\r\n" % (len(data), data)


def chunk_parts(data: bytes) -> tuple[bytes, ...]:
    """A chunk in parts, so that large data is not copied."""
    return (chunk(data),) if len(data) <= 2 * SLICE_BYTES else (b"%x\r\n" % len(data), data, b"\r\n")


def wants_gzip(response: Response, accept_encoding: str) -> bool:
    is_large = (response.document_bytes or len(response.body)) > GZIP_MIN_BYTES
    return is_large and "gzip" in accept_encoding and not _names(response, "content-encoding")


def _names(response: Response, header: str) -> bool:
    return any(name.lower() == header for name, _ in response.headers)


def gzip_member(data: bytes) -> bytes:
    """Compresses one write of a long stream by itself, so that an idle stream holds no compressor."""
    packer = zlib.compressobj(GZIP_LEVEL, wbits=_GZIP_FORMAT)
    # Without the first flush, Go would withhold the end of the data until the next member begins.
    return packer.compress(data) + packer.flush(zlib.Z_SYNC_FLUSH) + packer.flush()


def gzipped(response: Response) -> Response:
    """Slow for large bodies, so call it in a thread. A stream is compressed as it is read."""
    headers = (*response.headers, *GZIP_HEADERS)
    packer = zlib.compressobj(GZIP_LEVEL, wbits=_GZIP_FORMAT)
    if (stream := response.stream) is not None:

        async def packed() -> AsyncIterator[bytes]:
            try:
                async for piece in stream:
                    yield await asyncio.to_thread(packer.compress, piece)
                yield packer.flush()
            finally:
                if close := getattr(stream, "aclose", None):
                    await close()

        return replace(response, headers=headers, stream=packed())
    body = b"".join((packer.compress(response.body), packer.compress(response.end), packer.flush()))
    return Response(response.status, body, response.content_type, headers, lines=response.lines)


def failure(status: int, reason: str, message: str) -> Response:
    """A Status for input that is not a valid request."""
    document = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": message,
        "reason": reason,
        "code": status,
    }
    headers = (("Retry-After", "1"),) if status == HTTPStatus.TOO_MANY_REQUESTS else ()
    return Response(status, orjson.dumps(document, option=orjson.OPT_APPEND_NEWLINE), headers=headers)
