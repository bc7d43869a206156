"""Serves gRPC methods on a Unix socket."""

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from weakref import WeakSet

from kajitori.kit.files import short_path
from kajitori.rpc.connection import Connection, Stream
from kajitori.rpc.status import RpcError, trailers_of

log = logging.getLogger(__name__)

CALLS_MAX = 64
"""Concurrent calls per socket; further ones fail with ResourceExhausted."""
_BEGINNING = ((":status", "200"), ("content-type", "application/grpc"))

Handler = Callable[[Stream], Awaitable[None]]
"""Receives and sends the messages of one call, and may raise RpcError. It is cancelled when the client gives up."""


def unary(respond: Callable[[bytes], Awaitable[bytes]]) -> Handler:
    """The handler of a method with one request and one response."""

    async def handle(stream: Stream) -> None:
        if (request := await stream.receive()) is None:
            raise RpcError("Internal", "the client sent no request")
        await stream.send(await respond(request))

    return handle


@asynccontextmanager
async def serving(path: Path, handlers: Mapping[str, Handler], message_bytes_max: int) -> AsyncIterator[None]:
    """Listens in the place of an earlier socket. `handlers` are by path. Raises OSError."""
    calls: set[asyncio.Task[None]] = set()
    connections: WeakSet[Connection] = WeakSet()

    def accept(stream: Stream) -> None:
        method = stream.headers.get(b":path", b"").decode("latin-1")
        if len(calls) >= CALLS_MAX:
            _reject(stream, RpcError("ResourceExhausted", f"more than {CALLS_MAX} concurrent calls"))
        elif method not in handlers:
            _reject(stream, RpcError("Unimplemented", f"unknown method {method}"))
        else:
            call = asyncio.create_task(_answer(stream, handlers[method]), name=method)
            calls.add(call)
            call.add_done_callback(calls.discard)
            call.add_done_callback(lambda _: stream.close(is_done=True))
            stream.on_failure = call.cancel

    def connected() -> Connection:
        connections.add(connection := Connection(message_bytes_max, accept))
        return connection

    with _vacated(path), short_path(path) as alias:
        listener = await asyncio.get_running_loop().create_unix_server(connected, alias)
        try:
            yield
        finally:
            listener.close()
            for connection in tuple(connections):
                connection.close()
            await asyncio.gather(*calls, return_exceptions=True)


@contextmanager
def _vacated(path: Path) -> Iterator[None]:
    path.unlink(missing_ok=True)
    try:
        yield
    finally:
        with suppress(OSError):
            path.unlink()


def _reject(stream: Stream, error: RpcError) -> None:
    with suppress(RpcError):
        stream.send_headers((*_BEGINNING, *trailers_of(error)), end=True)
    stream.close(is_done=True)


async def _answer(stream: Stream, handler: Handler) -> None:
    failure = None
    try:
        stream.send_headers(_BEGINNING)
        await handler(stream)
    except RpcError as error:
        failure = error
    except Exception as error:
        log.exception("the gRPC call %s failed", stream.headers[b":path"].decode("latin-1"))
        failure = RpcError("Unknown", f"{type(error).__name__}: {error}")
    with suppress(RpcError):  # the client has gone
        stream.send_headers(trailers_of(failure), end=True)
