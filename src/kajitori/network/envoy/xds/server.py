"""Envoy's way to its resources: one stream for all kinds, over a socket in its directory that only root can reach."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

from kajitori.kit import rpc
from kajitori.network.envoy.xds import SOCKET
from kajitori.network.envoy.xds.conversation import Conversation, Response
from kajitori.network.envoy.xds.encoding import decode, encode, field

_PACKAGE = "envoy.service.discovery.v3"
_RESOURCE, _RESPONSE = f"{_PACKAGE}.Resource", f"{_PACKAGE}.DeltaDiscoveryResponse"
_SERVICE = f"{_PACKAGE}.AggregatedDiscoveryService"
_MESSAGE_BYTES_MAX = (1 << 31) - 1
"""Envoy names all that it has in one message."""


@contextlib.asynccontextmanager
async def serving(directory: Path, converse: Callable[[], Conversation]) -> AsyncIterator[None]:
    """`converse` begins a conversation for each stream."""

    async def handle(requests: AsyncIterator[bytes], context: Any) -> None:
        conversation = converse()

        async def listen() -> None:
            async for request in requests:
                conversation.hear(decode(f"{_PACKAGE}.DeltaDiscoveryRequest", request))

        listening = asyncio.ensure_future(listen())
        saying = asyncio.ensure_future(conversation.say())
        try:
            while True:
                await asyncio.wait((listening, saying), return_when=asyncio.FIRST_COMPLETED)
                if listening.done():
                    listening.result()
                    return
                await context.write(encode_response(saying.result()))
                saying = asyncio.ensure_future(conversation.say())
        finally:
            conversation.is_over = True
            listening.cancel()
            saying.cancel()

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
