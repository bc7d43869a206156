"""Responses, whole or streamed."""

from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass
from typing import Protocol

JSON = "application/json"


class Sink(Protocol):
    """Where a push source writes. `write` sends one chunk; `writable` is False while the peer is slow."""

    @property
    def writable(self) -> bool: ...

    def write(self, chunk: bytes) -> None: ...

    def write_all(self, chunks: Sequence[bytes]) -> None:
        """Several, which other sinks are given too, as the same object."""
        for chunk in chunks:
            self.write(chunk)

    def end(self) -> None: ...


class Source(Protocol):
    """A body pushed chunk by chunk as things happen, without a task: `start` once, `resume` whenever the sink has
    become writable again, `stop` when the peer has gone or the server drains."""

    def start(self, sink: Sink) -> None: ...

    def resume(self) -> None: ...

    def stop(self) -> None: ...


@dataclass(slots=True)
class Response:
    """A response: `body`, or a `stream` of chunks pulled from an iterator, or a `source` that pushes them."""

    status: int = 200
    body: bytes = b""
    content_type: str = JSON
    headers: tuple[tuple[str, str], ...] = ()
    stream: AsyncIterator[bytes] | None = None
    source: Source | None = None
    lines: bytes = b""
    """More headers, as they stand on the wire. The pipeline sets them on every response, shared ones too, in the step
    in which it is written."""
    end: bytes = b""
    """Sent after `body`: the final newline of a stored object, which is not copied for it."""
    document_bytes: int = 0
    """The approximate size of `stream` if it is one large document, which may be compressed, and not a long-running
    response."""
    held_bytes: int = 0
    """The memory that a streamed body holds of its own until it ends."""
    retains: Callable[[], int] | None = None
    """Estimates the bytes of replaced or deleted objects that a streamed body has yet to send."""
    protobuf: bytes = b""
    """The object in protobuf, if the client must get that. It replaces `body`, which the audit log needs first."""
    compresses_source: bool = False
    """Whether each write of `source` is compressed with gzip, which the client must have asked for."""
    bytes_per_turn: int = 0
    """How much `source` may push before other requests run, if its bytes cost more than copying."""


CONNECTION_TAKEN = Response(status=101)
"""Returned by a handler that has taken the connection: nothing more is written."""
