"""Calls to one gRPC server."""

import asyncio
import math
import time
from collections.abc import AsyncGenerator, Iterator
from contextlib import aclosing, contextmanager, suppress
from itertools import count

from kajitori.kit.addresses import with_port
from kajitori.kit.backoff import Backoff
from kajitori.kit.version import VERSION
from kajitori.rpc.connection import Connection, Headers, Stream
from kajitori.rpc.status import RpcError, check_status

MESSAGE_BYTES_MAX = 16 << 20
REFUSALS_MAX = 10
_AFTER_REFUSAL = Backoff(initial_s=0.001, max_s=0.5)
_TIMEOUT_DIGITS_MAX = 10**8 - 1


class Channel:
    """`address` is the path of a Unix socket, or a host and a port. All calls share one connection, and a call that
    finds none connects at once. Calls beyond the server's limit wait their turn.
    `method` is a path: `/package.Service/Method`."""

    def __init__(self, address: str | tuple[str, int], user_agent: str = f"kajitori/{VERSION}") -> None:
        self._address = address
        self._name = address if isinstance(address, str) else with_port(*address)
        self._user_agent = user_agent
        self._connection: Connection | None = None
        self._connecting = asyncio.Lock()

    async def call(self, method: str, request: bytes, timeout_s: float | None = None) -> bytes:
        """The only response to a request. Raises RpcError."""
        began_s, responses = time.monotonic(), list[bytes]()
        try:
            async with asyncio.timeout(timeout_s), aclosing(self._responses(method, request, timeout_s)) as stream:
                async for response in stream:
                    if responses:
                        raise RpcError("Internal", "the server sent several responses")
                    responses.append(response)
        except (TimeoutError, RpcError) as error:
            # A server that notices the deadline first cancels the call.
            if isinstance(error, RpcError) and (timeout_s is None or time.monotonic() - began_s < timeout_s):
                raise
            raise RpcError("DeadlineExceeded", "context deadline exceeded") from None
        if not responses:
            raise RpcError("Internal", "the server sent no response")
        return responses[0]

    def stream(self, method: str, request: bytes) -> AsyncGenerator[bytes, None]:
        """The responses to a request, without a time limit. Raises RpcError."""
        return self._responses(method, request, None)

    async def _responses(self, method: str, request: bytes, timeout_s: float | None) -> AsyncGenerator[bytes, None]:
        """A call that the server refused has not begun, so it is sent again. A server refuses calls within its limit
        while it is still cleaning up after earlier ones."""
        for failures in count(1):
            with self._opened(await self.connect(), method, _deadline(timeout_s)) as stream:
                try:
                    await _ask(stream, request)
                    while (response := await stream.receive()) is not None:
                        yield response
                    break
                except RpcError:
                    if not stream.is_refused or failures > REFUSALS_MAX:
                        raise
            await asyncio.sleep(_AFTER_REFUSAL.delay_s(failures))
        check_status(stream.headers)

    async def connect(self) -> Connection:
        """Returns when the server has responded in HTTP/2, and accepts another call. Raises RpcError."""
        async with self._connecting:
            if self._connection is not None and await self._connection.room():
                return self._connection
            self._connection = connection = Connection(MESSAGE_BYTES_MAX)
            try:
                await self._open(connection)
            except BaseException:
                connection.close()
                raise
            return connection

    def close(self) -> None:
        """Open calls fail with Unavailable, except those that a stopping server is finishing."""
        if self._connection is not None:
            self._connection.close()

    async def _open(self, connection: Connection) -> None:
        loop = asyncio.get_running_loop()
        try:
            if isinstance(self._address, str):
                await loop.create_unix_connection(lambda: connection, self._address)
            else:
                await loop.create_connection(lambda: connection, *self._address)
        except OSError as error:
            raise RpcError("Unavailable", f"cannot connect to {self._name}: {error.strerror or error}") from None
        await connection.settled.wait()
        if not await connection.room():
            raise RpcError("Unavailable", f"cannot connect to {self._name}: it is stopping, or is no gRPC server")

    @contextmanager
    def _opened(self, connection: Connection, method: str, more: Headers) -> Iterator[Stream]:
        authority = "localhost" if isinstance(self._address, str) else self._name
        target = ((":method", "POST"), (":scheme", "http"), (":path", method), (":authority", authority))
        usual = (("content-type", "application/grpc"), ("te", "trailers"), ("user-agent", self._user_agent))
        stream = connection.open_stream()
        try:
            stream.send_headers((*target, *usual, *more))
            yield stream
        finally:
            stream.close()


async def _ask(stream: Stream, request: bytes) -> None:
    with suppress(RpcError):  # the server may respond before it has read everything; otherwise `receive` fails too
        await stream.send(request, end=True)


def _deadline(timeout_s: float | None) -> Headers:
    if timeout_s is None:
        return ()
    if (milliseconds := max(math.ceil(timeout_s * 1000), 1)) <= _TIMEOUT_DIGITS_MAX:
        return (("grpc-timeout", f"{milliseconds}m"),)
    return (("grpc-timeout", f"{min(math.ceil(timeout_s), _TIMEOUT_DIGITS_MAX)}S"),)
