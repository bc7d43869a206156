"""Pipes, and the keyboard of a terminal."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any, NamedTuple, override

from kajitori.kit.translations import Message

TEXT_MAX = 16 << 20
"""Characters that may wait in a pipe, or make up an input. A command that exceeds this fails."""
Write = Callable[[str], None]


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


class Pipe[T: "str | Output"]:
    """Output on its way to one reader. Writing never waits."""

    def __init__(self) -> None:
        self._pieces: deque[T] = deque()
        self._size = 0
        self._changed = asyncio.Event()
        self.is_closed = False

    def write(self, piece: T) -> None:
        if self.is_closed:
            raise BrokenPipe
        is_over = self._size > TEXT_MAX
        if is_over and not (isinstance(piece, Output) and piece.is_error and self._size < 2 * TEXT_MAX):
            raise Failure(Message(t"the output is not being read, and exceeds {TEXT_MAX >> 20} MiB"))
        self._size += _size_of(piece)
        self._pieces.append(piece)
        self._changed.set()

    def close(self) -> None:
        self.is_closed = True
        self._changed.set()

    def __aiter__(self) -> Pipe[T]:
        return self

    async def __anext__(self) -> T:
        while not self._pieces:
            if self.is_closed:
                raise StopAsyncIteration
            self._changed.clear()
            await self._changed.wait()
        self._size -= _size_of(self._pieces[0])
        return self._pieces.popleft()


def _size_of(piece: str | Output) -> int:
    return len(piece if isinstance(piece, str) else piece.text)


class Input(Pipe[str]):
    """Standard input. Reads return "" at its end."""

    @classmethod
    def of(cls, text: str = "") -> Input:
        stream = cls()
        stream.write(text)
        stream.close()
        return stream

    @override
    def write(self, piece: str) -> None:
        if piece:
            super().write(piece)

    async def read(self, prompt: str = "") -> str:
        return await anext(self, "")

    def _unread(self, text: str) -> None:
        if text:
            self._pieces.appendleft(text)
            self._size += len(text)

    async def read_until(self, is_enough: Callable[[str], bool] = lambda piece: False, prompt: str = "") -> str:
        pieces, size = [], 0
        while piece := await self.read(prompt):
            pieces.append(piece)
            if (size := size + len(piece)) > TEXT_MAX:
                raise Failure(Message(t"the input exceeds {TEXT_MAX >> 20} MiB"))
            if is_enough(piece):
                break
        return "".join(pieces)

    async def read_line(self, prompt: str = "") -> str:
        line, newline, rest = (await self.read_until(lambda piece: "\n" in piece, prompt)).partition("\n")
        self._unread(rest)
        return line + newline

    async def read_lines(self) -> str:
        """All whole lines that have arrived, and at least one."""
        text = await self.read_until(lambda piece: "\n" in piece and not self._pieces)
        end = text.rfind("\n") + 1 or len(text)
        self._unread(text[end:])
        return text[:end]


class Keyboard(Input):
    """`on_prompt` gets the prompt when a program waits for a line, and None when it no longer does."""

    def __init__(self, on_prompt: Callable[[str | None], None] = lambda prompt: None) -> None:
        super().__init__()
        self._on_prompt = on_prompt
        self.ask: Callable[[str, dict[str, Any]], Awaitable[Any]] | None = None
        """`Context.ask` of the terminal that types on it."""
        self._prompt: str | None = None
        self._remote: Keyboard | None = None
        self._interrupts: list[Callable[[], object]] = []

    def enter(self, text: str) -> None:
        """An empty text is Ctrl-D."""
        if self._remote:
            self._remote.enter(text)
        elif not self.is_closed:
            Pipe.write(self, text)

    def interrupt(self) -> None:
        """Ctrl-C."""
        if self._remote and self._remote._interrupts:
            self._remote.interrupt()
        elif self._interrupts:
            self._interrupts[-1]()

    @override
    async def read(self, prompt: str = "") -> str:
        if self._pieces or self.is_closed:
            return await super().read()
        self._show(prompt)
        try:
            return await super().read()
        finally:
            self._show(None)

    def _show(self, prompt: str | None) -> None:
        self._prompt = prompt
        self._on_prompt(prompt)

    @contextmanager
    def interrupting(self, action: Callable[[], object]) -> Iterator[None]:
        self._interrupts.append(action)
        try:
            yield
        finally:
            self._interrupts.remove(action)

    @contextmanager
    def attached_to(self, remote: Keyboard) -> Iterator[None]:
        self._remote, before, remote._on_prompt = remote, remote._on_prompt, self._show
        remote.ask = self.ask
        self._show(remote._prompt)
        try:
            yield
        finally:
            self._remote, remote._on_prompt = None, before
            remote.ask = None
            self._show(None)


@dataclass(frozen=True, slots=True)
class Screen:
    """A `Write` that is a terminal."""

    write: Write

    def __call__(self, text: str) -> None:
        self.write(text)
