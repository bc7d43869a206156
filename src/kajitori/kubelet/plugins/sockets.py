"""gRPC over the Unix sockets of plugins."""

import os
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from typing import Any

import grpc.aio

from kajitori.kubelet.plugins.interface import CallFailed, Response
from kajitori.kubelet.runtime.cri_runtime import MESSAGE_BYTES_MAX, status_code

_OPTIONS = (
    ("grpc.default_authority", "localhost"),
    ("grpc.max_receive_message_length", MESSAGE_BYTES_MAX),
    # The shared pool would match connections by address, and the address contains a reusable descriptor number.
    ("grpc.use_local_subchannel_pool", 1),
)


@contextmanager
def short_path(path: Path) -> Iterator[str]:
    """An alias of `path` that fits into the 108 bytes of a socket address. Raises OSError."""
    directory = os.open(path.parent, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        yield f"/proc/self/fd/{directory}/{path.name}"
    finally:
        os.close(directory)


class SocketEndpoint:
    """Opens a connection for each call, so a restarted plugin is reached at once and an idle one costs nothing."""

    def __init__(self, path: Path) -> None:
        self.path = path

    async def call(self, method: str, request: Any, response: type[Response], timeout_s: float) -> Response:
        async with self._channel() as channel:
            call = channel.unary_unary(method, *_codecs(request, response))
            result: Response = await call(request, timeout=timeout_s)
            return result

    async def stream(self, method: str, request: Any, response: type[Response]) -> AsyncIterator[Response]:
        async with self._channel() as channel:
            async for message in channel.unary_stream(method, *_codecs(request, response))(request):
                yield message

    @asynccontextmanager
    async def _channel(self) -> AsyncIterator[Any]:
        try:
            socket = os.open(self.path, os.O_PATH | os.O_CLOEXEC)
        except OSError as error:
            raise CallFailed("Unavailable", f"cannot connect to {self.path}: {error.strerror}") from None
        alias = f"/proc/self/fd/{socket}"
        try:
            async with grpc.aio.insecure_channel(f"unix:{alias}", _OPTIONS) as channel:
                yield channel
        except grpc.aio.AioRpcError as error:
            raise CallFailed(status_code(error), (error.details() or "").replace(alias, str(self.path))) from None
        finally:
            os.close(socket)


def _codecs(request: Any, response: Any) -> tuple[Any, Any]:
    return type(request).SerializeToString, response.FromString
