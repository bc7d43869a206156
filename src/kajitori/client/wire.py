"""The `Wire` that carries a client's requests: a connection to a server, or a server in the same process."""

import re
from collections.abc import AsyncGenerator, AsyncIterator, Mapping
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Protocol

_WARNING = re.compile(r'299 \S+ "((?:[^"\\]|\\.)*)"')


@dataclass(slots=True)
class WireResponse:
    """A complete HTTP response. Header names are lower case."""

    status: int
    headers: dict[str, str]
    body: bytes


def warnings_in(headers: Mapping[str, str]) -> list[str]:
    """The texts of a response's Warning headers."""
    quoted_texts = _WARNING.findall(headers.get("warning", ""))
    return [re.sub(r"\\(.)", r"\1", text) for text in quoted_texts]  # removes the backslash of each escape


class Wire(Protocol):
    """Carries HTTP requests to one server.

    A `target` is a percent-encoded path with its query. Every failure below HTTP is raised as Disconnected.
    """

    @property
    def address(self) -> object:
        """The server's name in error messages."""

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        """Send and read the whole response."""

    def stream(self, target: str, accept: str = "") -> AbstractAsyncContextManager[tuple[int, AsyncIterator[bytes]]]:
        """A GET request: its status, and the pieces of the body as they arrive. `accept` is its Accept header."""

    async def close(self) -> None: ...


async def read_all(pieces: AsyncIterator[bytes]) -> bytes:
    return b"".join([piece async for piece in pieces])


async def lines(pieces: AsyncIterator[bytes]) -> AsyncGenerator[bytes]:
    """The complete lines of a stream. Text after the last newline was cut off, and is dropped."""
    rest = b""
    async for piece in pieces:
        *whole, rest = (rest + piece).split(b"\n")
        for line in whole:
            if line:
                yield line
