"""Requests and responses of small servers (kubelet API, health, metrics): HTTP/1.1, one request per connection."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from urllib.parse import parse_qs, urlsplit

from kajitori.kit.http_parser import HEAD_BYTES_MAX, BadMessage, encode_head, read_request_head


@dataclass(frozen=True, slots=True)
class Request:
    method: str
    path: str
    query: Mapping[str, list[str]]
    headers: tuple[tuple[str, str], ...] = ()

    def header(self, name: str) -> str:
        return next((value for key, value in self.headers if key.lower() == name), "")

    @property
    def bearer_token(self) -> str:
        """Empty when there is none."""
        scheme, _, token = self.header("authorization").partition(" ")
        return token.strip() if scheme.lower() == "bearer" else ""

    @property
    def wants_upgrade(self) -> bool:
        return "upgrade" in self.header("connection").lower()

    def flag(self, name: str) -> bool:
        return (self.query.get(name) or [""])[0].lower() in ("1", "true")

    def value(self, name: str) -> str:
        return (self.query.get(name) or [""])[0]


@dataclass(frozen=True, slots=True)
class Failure(Exception):
    """An error response; plain text, as in the kubelet's API."""

    status: HTTPStatus
    message: str


@dataclass(frozen=True, slots=True)
class Response:
    body: bytes
    content_type: str = "text/plain; charset=utf-8"
    status: HTTPStatus = HTTPStatus.OK
    headers: Mapping[str, str] = field(default_factory=dict)


async def read_request(reader: asyncio.StreamReader, head_bytes_max: int = HEAD_BYTES_MAX) -> Request | None:
    """None when the peer closed the connection without sending anything. Raises BadMessage."""
    if (head := await read_request_head(reader, head_bytes_max)) is None:
        return None
    try:
        url = urlsplit(head.target)
    except ValueError:
        raise BadMessage("the request target is malformed") from None
    return Request(head.method, url.path, parse_qs(url.query, keep_blank_values=True), tuple(head.headers))


def head_of(status: HTTPStatus, headers: Mapping[str, str]) -> bytes:
    return encode_head(f"HTTP/1.1 {status.value} {status.phrase}", headers.items())


async def send_response(writer: asyncio.StreamWriter, response: Response) -> None:
    headers = {
        "Content-Type": response.content_type,
        "Content-Length": str(len(response.body)),
        "Connection": "close",
        **response.headers,
    }
    writer.write(head_of(response.status, headers) + response.body)
    await writer.drain()


class ChunkedBody:
    """A body whose length is not known in advance; `send` waits while the peer is slow."""

    def __init__(self, writer: asyncio.StreamWriter) -> None:
        self._writer = writer

    async def begin(
        self, content_type: str = "text/plain; charset=utf-8", more: Mapping[str, str] | None = None
    ) -> None:
        headers = {"Content-Type": content_type, "Transfer-Encoding": "chunked", "Connection": "close"}
        self._writer.write(head_of(HTTPStatus.OK, {**headers, **(more or {})}))
        await self._writer.drain()

    async def send(self, data: bytes) -> None:
        if data:
            self._writer.write(f"{len(data):x}\r\n".encode() + data + b"\r\n")
            await self._writer.drain()

    async def end(self) -> None:
        self._writer.write(b"0\r\n\r\n")
        await self._writer.drain()
