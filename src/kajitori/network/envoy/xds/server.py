"""The gRPC server for delta xDS: one aggregated stream per Envoy, on a Unix socket that only root can reach."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

from kajitori.kit import rpc
from kajitori.network.envoy.xds import SOCKET
from kajitori.network.envoy.xds.encoding import decode, encode, field
from kajitori.network.envoy.xds.stream import DeltaStream, Response

_PACKAGE = "envoy.service.discovery.v3"
_RESOURCE, _RESPONSE = f"{_PACKAGE}.Resource", f"{_PACKAGE}.DeltaDiscoveryResponse"
_SERVICE = f"{_PACKAGE}.AggregatedDiscoveryService"
_MESSAGE_BYTES_MAX = (1 << 31) - 1
"""A reconnecting Envoy lists all its resources of a kind in one message."""


@contextlib.asynccontextmanager
async def serving(directory: Path, open_stream: Callable[[], DeltaStream]) -> AsyncIterator[None]:
    """`open_stream` is called for each connecting Envoy."""

    async def handle(requests: AsyncIterator[bytes], context: Any) -> None:
        stream = open_stream()

        async def receive() -> None:
            async for request in requests:
                stream.receive(decode(f"{_PACKAGE}.DeltaDiscoveryRequest", request))

        receiving = asyncio.ensure_future(receive())
        responding = asyncio.ensure_future(stream.next_response())
        try:
            while True:
                await asyncio.wait((receiving, responding), return_when=asyncio.FIRST_COMPLETED)
                if receiving.done():
                    receiving.result()
                    return
                await context.write(encode_response(responding.result()))
                responding = asyncio.ensure_future(stream.next_response())
        finally:
            stream.is_closed = True
            receiving.cancel()
            responding.cancel()

    methods = {"DeltaAggregatedResources": rpc.bidirectional(handle)}
    async with rpc.serving(directory / SOCKET, _SERVICE, methods, _MESSAGE_BYTES_MAX):
        yield


def encode_response(response: Response) -> bytes:
    parts = [encode(_RESPONSE, {"type_url": response.kind, "nonce": response.nonce})]
    for name, item in response.items.items():
        head = encode(_RESOURCE, {"name": name, "version": item.version})
        parts.append(field(_RESPONSE, "resources", head + field(_RESOURCE, "resource", item.body)))
    parts.append(encode(_RESPONSE, {"removed_resources": response.removed}))
    return b"".join(parts)
