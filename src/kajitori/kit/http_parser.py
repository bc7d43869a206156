"""Reads HTTP/1.x messages from asyncio streams. httptools (llhttp) parses them, and rejects ambiguous framing.

A head is read line by line, so the bytes after it stay in the stream for a body or for an upgraded protocol.
"""

import asyncio
from collections.abc import Iterable
from contextlib import closing
from typing import Any

import httptools

from kajitori.kit.streams import PIECE_BYTES, Ends

HEAD_BYTES_MAX = 64 << 10


class BadMessage(Exception):
    """Not HTTP, or larger than allowed."""


class Message:
    """A request or a response. httptools calls the methods that begin with `on_`."""

    def __init__(self) -> None:
        self.method = ""
        self.target = ""
        self.status = 0
        self.headers: list[tuple[str, str]] = []
        self.head = bytearray()
        """The first line and the headers, as they arrived."""
        self.body = bytearray()
        self.has_head = False
        self.is_complete = False

    def on_url(self, url: bytes) -> None:
        self.target += url.decode("latin-1")

    def on_header(self, name: bytes, value: bytes) -> None:
        if not self.has_head:  # trailers are ignored
            self.headers.append((name.decode("latin-1"), value.decode("latin-1").strip(" \t")))

    def on_headers_complete(self) -> None:
        self.has_head = True

    def on_body(self, body: bytes) -> None:
        if not self.is_complete:
            self.body += body

    def on_message_complete(self) -> None:
        self.is_complete = True


def encode_head(first_line: str, headers: Iterable[tuple[str, str]]) -> bytes:
    return "\r\n".join((first_line, *(f"{name}: {value}" for name, value in headers), "", "")).encode("latin-1")


async def read_request_head(reader: asyncio.StreamReader, head_bytes_max: int = HEAD_BYTES_MAX) -> Message | None:
    """None if the peer closed the connection without sending anything. Raises BadMessage."""
    message = Message()
    parser = httptools.HttpRequestParser(message)
    if not await _read_head(reader, parser, message, head_bytes_max):
        return None
    message.method = parser.get_method().decode("latin-1")
    return message


async def read_response(reader: asyncio.StreamReader, body_bytes_max: int) -> Message:
    """A longer body is cut off, and `is_complete` is then false. Pass 0 after a HEAD request. Raises BadMessage."""
    message = Message()
    parser = httptools.HttpResponseParser(message)
    if not await _read_head(reader, parser, message, HEAD_BYTES_MAX):
        raise BadMessage("the connection ended before the response")
    message.status = parser.get_status_code()
    while not message.is_complete and body_bytes_max > 0:
        if piece := await reader.read(min(PIECE_BYTES, body_bytes_max)):
            body_bytes_max -= len(piece)
            _feed(parser, message, piece)
        elif any(name.lower() in ("content-length", "transfer-encoding") for name, _ in message.headers):
            raise BadMessage("the body ended early")
        else:
            message.is_complete = True
    return message


async def fetch(connection: Ends, method: str, host: str, target: str, body_bytes_max: int) -> Message:
    """Sends a request without a body, reads the response, and closes the connection. Raises BadMessage, OSError."""
    reader, writer = connection
    with closing(writer):
        writer.write(encode_head(f"{method} {target} HTTP/1.1", (("Host", host), ("Connection", "close"))))
        return await read_response(reader, body_bytes_max)


async def _read_head(reader: asyncio.StreamReader, parser: Any, message: Message, head_bytes_max: int) -> bool:
    while not message.has_head:
        try:
            line = await reader.readuntil(b"\n")
        except asyncio.IncompleteReadError as error:
            if not message.head and not error.partial:
                return False
            raise BadMessage("the head ended early") from None
        except asyncio.LimitOverrunError:
            raise BadMessage("the head is too long") from None
        message.head += line
        if len(message.head) > head_bytes_max:
            raise BadMessage("the head is too long")
        if not line.endswith(b"\r\n"):  # some versions of llhttp accept a bare LF
            raise BadMessage("a line of the head does not end with CR LF")
        _feed(parser, message, line)
    if not (version := parser.get_http_version()).startswith("1."):
        raise BadMessage(f"HTTP/{version} is not supported")
    return True


def _feed(parser: Any, message: Message, data: bytes) -> None:
    try:
        parser.feed_data(data)
    except httptools.HttpParserUpgrade:
        pass  # raised at the end of the head
    except httptools.HttpParserError as error:
        if not message.is_complete:  # llhttp also stops after a 101 response that names no protocol
            raise BadMessage(f"malformed HTTP: {error}") from None
