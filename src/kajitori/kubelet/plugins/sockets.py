"""gRPC over the Unix sockets of plugins."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from kajitori.kit.rpc import Channel, RpcError, parse
from kajitori.kubelet.plugins.interface import CallFailed


class SocketEndpoint:
    """Opens a connection for each call, so a restarted plugin is reached at once and an idle one costs nothing."""

    def __init__(self, path: Path) -> None:
        self.path = path

    async def call[Response](self, method: str, request: Any, response: type[Response], timeout_s: float) -> Response:
        async with self._channel() as channel:
            result: Response = parse(response, await channel.call(method, request.SerializeToString(), timeout_s))
            return result

    async def stream[Response](self, method: str, request: Any, response: type[Response]) -> AsyncIterator[Response]:
        async with self._channel() as channel:
            async for message in channel.stream(method, request.SerializeToString()):
                yield parse(response, message)

    @asynccontextmanager
    async def _channel(self) -> AsyncIterator[Channel]:
        try:
            socket = os.open(self.path, os.O_PATH | os.O_CLOEXEC)
        except OSError as error:
            raise CallFailed("Unavailable", f"cannot connect to {self.path}: {error.strerror}") from None
        alias = f"/proc/self/fd/{socket}"
        channel = Channel(f"unix:{alias}")
        try:
            yield channel
        except RpcError as error:
            raise CallFailed(error.code, error.details.replace(alias, str(self.path))) from None
        finally:
            await channel.close()
            os.close(socket)
