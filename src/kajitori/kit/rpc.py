"""The settings and errors of grpcio that all its users share, and a client and a server without TLS.

Messages are bytes. gRPC does not survive a fork, so a process that forks components must not import this module.
Other modules import `grpc` from here, because some of its versions read the environment when they are imported.
"""

import os
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from typing import Any

# Child processes are only spawned (fork, then exec), but gRPC's fork handlers would log a warning for each.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "false")
# Our own messages name each failure; gRPC's notes would be the last line that a failed start prints.
os.environ.setdefault("GRPC_VERBOSITY", "ERROR")

import grpc as grpc
from google.protobuf.message import DecodeError

from kajitori.kit.system.sockets import short_path
from kajitori.kit.version import VERSION

MESSAGE_BYTES_MAX = 16 << 20
CALLS_MAX = 64
"""Concurrent calls per served socket; further ones fail with ResourceExhausted."""
_DETAILS_MAX = 2000
"""Clients limit the size of a status message, some to 8 kB."""

NO_PROXY = ("grpc.enable_http_proxy", 0)
"""For every channel: otherwise gRPC reaches even addresses within the cluster through `https_proxy`."""
_CHANNEL_OPTIONS = (
    NO_PROXY,
    ("grpc.max_receive_message_length", MESSAGE_BYTES_MAX),
    # A status message is metadata, and may contain a program's whole output.
    ("grpc.max_metadata_size", MESSAGE_BYTES_MAX),
    ("grpc.absolute_max_metadata_size", MESSAGE_BYTES_MAX),
    # The default backoff grows to two minutes, and calls fail during it even if the server is back.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 100),
    # The global pool shares connections by address, but descriptor numbers and pod IPs are reused.
    ("grpc.use_local_subchannel_pool", 1),
)


class RpcError(Exception):
    """A call has failed. The code and the text are spelled as in Go: `NotFound`, `DeadlineExceeded`."""

    def __init__(self, code: str, details: str) -> None:
        super().__init__(f"rpc error: code = {code} desc = {details}")
        self.code = code
        self.details = details


def code_name(code: grpc.StatusCode) -> str:
    return str(code.name).title().replace("_", "").replace("Cancelled", "Canceled")


@contextmanager
def _translated() -> Iterator[None]:
    try:
        yield
    except grpc.aio.AioRpcError as error:
        code = code_name(error.code())
        details = "context deadline exceeded" if code == "DeadlineExceeded" else error.details() or ""
        raise RpcError(code, details) from None


def parse(kind: Any, message: bytes) -> Any:
    """A message of a class that protoc generated. Raises RpcError, where gRPC's deserializers would return None."""
    try:
        return kind.FromString(message)
    except DecodeError as error:
        raise RpcError("Internal", f"cannot parse the message: {error}") from None


class Channel:
    """Calls to the server at `unix:PATH` or `HOST:PORT`. A `method` is a path: `/package.Service/Method`."""

    def __init__(self, target: str, user_agent: str = f"kajitori/{VERSION}") -> None:
        # The default `:authority` of a socket is its percent-encoded path, which some servers reject.
        authority = "localhost" if target.startswith(("unix:", "unix-abstract:")) else target
        options = (*_CHANNEL_OPTIONS, ("grpc.default_authority", authority), ("grpc.primary_user_agent", user_agent))
        self._channel = grpc.aio.insecure_channel(target, options)

    async def call(self, method: str, request: bytes, timeout_s: float | None = None, *, wait: bool = False) -> bytes:
        """Raises RpcError. If the server is unreachable, it does so at once, unless it is to `wait`."""
        with _translated():
            response: bytes | None = await self._channel.unary_unary(method)(
                request, timeout=timeout_s, wait_for_ready=wait
            )
        if response is None:
            raise RpcError("Internal", "the server sent no response")
        return response

    async def stream(self, method: str, request: bytes) -> AsyncGenerator[bytes]:
        """The responses to a request, without a time limit. Raises RpcError."""
        call = self._channel.unary_stream(method)(request)
        try:
            with _translated():
                async for response in call:
                    yield response
        finally:
            call.cancel()

    async def wait_until_connected(self) -> None:
        await self._channel.channel_ready()

    async def close(self) -> None:
        """Cancels the calls that are still open."""
        await self._channel.close()


def unary(respond: Callable[[bytes], Awaitable[bytes]]) -> grpc.RpcMethodHandler:
    """The handler of a method with one request and one response. `respond` may raise RpcError."""

    async def handle(request: bytes, context: grpc.aio.ServicerContext) -> bytes:
        try:
            return await respond(request)
        except RpcError as error:
            code = next(each for each in grpc.StatusCode if code_name(each) == error.code)
            await context.abort(code, error.details[:_DETAILS_MAX])
            raise

    return grpc.unary_unary_rpc_method_handler(handle)


def bidirectional(respond: Callable[[AsyncIterator[bytes], Any], Awaitable[None]]) -> grpc.RpcMethodHandler:
    """The handler of a method with two streams. `respond` gets the requests, and a context with `write`."""
    return grpc.stream_stream_rpc_method_handler(respond)


@asynccontextmanager
async def serving(
    path: Path, service: str, methods: Mapping[str, grpc.RpcMethodHandler], message_bytes_max: int
) -> AsyncIterator[None]:
    """Listens on a Unix socket, which replaces an earlier one. Raises OSError."""
    options = [("grpc.max_receive_message_length", message_bytes_max)]
    handlers = [grpc.method_handlers_generic_handler(service, methods)]
    path.unlink(missing_ok=True)  # noqa: ASYNC240
    with short_path(path) as alias:
        server = grpc.aio.server(handlers=handlers, options=options, maximum_concurrent_rpcs=CALLS_MAX)
        try:
            server.add_insecure_port(f"unix:{alias}")
        except RuntimeError as error:
            raise OSError(f"cannot bind {path}") from error
        try:
            await server.start()
            yield
        finally:
            await server.stop(None)
