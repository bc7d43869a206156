"""The input, output and errors of a program of the terminal."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, MutableMapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Any, Generic, NamedTuple, Protocol, TypeVar

from kajitori.client.interface import Client
from kajitori.client.wire import WireResponse
from kajitori.kit.clock import Clock

TEXT_MAX = 16 << 20
"""Characters that may wait in a pipe, or make up an input or a file. A command that exceeds this fails."""
T = TypeVar("T", bound="str | Output")


class Connection(Protocol):
    """A `Wire` whose streams can ask for a media type."""

    @property
    def address(self) -> object: ...

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse: ...

    def stream(
        self, target: str, accept: str = ""
    ) -> AbstractAsyncContextManager[tuple[int, AsyncIterator[bytes]]]: ...

    async def close(self) -> None: ...


class Failure(Exception):
    """Ends a program. The text goes to standard error as it is."""

    def __init__(self, text: str, code: int = 1) -> None:
        super().__init__(text)
        self.text, self.code = text, code


class BrokenPipe(Exception):
    """The reader of a program's output has ended."""


class Output(NamedTuple):
    """A piece of text, with its newlines."""

    text: str
    is_error: bool = False


class Pipe(Generic[T]):
    """Output on its way to one reader. Writing never waits."""

    def __init__(self) -> None:
        self._pieces: deque[T] = deque()
        self._size = 0
        self._changed = asyncio.Event()
        self._is_closed = False

    def write(self, piece: T) -> None:
        if self._is_closed:
            raise BrokenPipe
        is_over = self._size > TEXT_MAX
        if is_over and not (isinstance(piece, Output) and piece.is_error and self._size < 2 * TEXT_MAX):
            raise Failure(f"the output is not being read, and exceeds {TEXT_MAX >> 20} MiB")
        self._size += _size_of(piece)
        self._pieces.append(piece)
        self._changed.set()

    def close(self) -> None:
        self._is_closed = True
        self._changed.set()

    def __aiter__(self) -> "Pipe[T]":
        return self

    async def __anext__(self) -> T:
        while not self._pieces:
            if self._is_closed:
                raise StopAsyncIteration
            self._changed.clear()
            await self._changed.wait()
        self._size -= _size_of(self._pieces[0])
        return self._pieces.popleft()


def _size_of(piece: str | Output) -> int:
    return len(piece if isinstance(piece, str) else piece.text)


@dataclass(slots=True)
class Context:
    """The state that the commands of one terminal share. `client` uses `connection`."""

    connection: Connection
    client: Client
    clock: Clock
    files: MutableMapping[str, str]
    namespace: str
    programs: Mapping[str, "Program"]
    cache: dict[str, Any]
    """Documents of discovery, which programs keep between commands."""


@dataclass(frozen=True, slots=True)
class Call:
    """One run of a program. `arguments` lack its name. `out` and `err` add no newline."""

    arguments: Sequence[str]
    context: Context
    stdin: Pipe[str]
    out: Callable[[str], None]
    err: Callable[[str], None]

    async def read(self, name: str = "-") -> str:
        """A whole file, or standard input for `-`. Raises FileNotFoundError."""
        if name != "-":
            if (found := self.context.files.get(name.removeprefix("./"))) is None:
                raise FileNotFoundError(name)
            return found
        pieces, size = [], 0
        async for piece in self.stdin:
            pieces.append(piece)
            if (size := size + len(piece)) > TEXT_MAX:
                raise Failure(f"the input exceeds {TEXT_MAX >> 20} MiB")
        return "".join(pieces)


class Program(NamedTuple):
    """`run` returns the exit code. It may raise Failure, StatusError and Disconnected. `help` lists the summary."""

    run: Callable[[Call], Awaitable[int]]
    summary: str
