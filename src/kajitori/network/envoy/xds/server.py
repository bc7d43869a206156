"""Envoy's way to its resources: one stream for all kinds, over a socket in its directory that only root can reach."""

import asyncio
import contextlib
import os
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import grpc
import grpc.aio

from kajitori.network.envoy.xds import SOCKET
from kajitori.network.envoy.xds.conversation import Conversation, Response
from kajitori.network.envoy.xds.encoding import decode, encode, field

_PACKAGE = "envoy.service.discovery.v3"
_RESOURCE, _RESPONSE = f"{_PACKAGE}.Resource", f"{_PACKAGE}.DeltaDiscoveryResponse"
_OPTIONS = (("grpc.max_receive_message_length", -1), ("grpc.max_send_message_length", -1))
"""Envoy names all that it has in one message."""


@contextlib.asynccontextmanager
async def serving(directory: Path, converse: Callable[[], Conversation]) -> AsyncIterator[None]:
    """`converse` begins a conversation for each stream."""

    async def stream(requests: AsyncIterator[bytes], _: object) -> AsyncIterator[bytes]:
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
                yield encode_response(saying.result())
                saying = asyncio.ensure_future(conversation.say())
        finally:
            conversation.is_over = True
            listening.cancel()
            saying.cancel()

    handler = grpc.stream_stream_rpc_method_handler(stream)
    handlers = grpc.method_handlers_generic_handler(
        f"{_PACKAGE}.AggregatedDiscoveryService", {"DeltaAggregatedResources": handler}
    )
    server = grpc.aio.server(options=_OPTIONS)
    server.add_generic_rpc_handlers((handlers,))
    descriptor = os.open(directory, os.O_PATH | os.O_DIRECTORY)
    try:
        (directory / SOCKET).unlink(missing_ok=True)
        # Through the descriptor, because the path of a socket may not be longer than 107 bytes.
        server.add_insecure_port(f"unix:/proc/self/fd/{descriptor}/{SOCKET}")
        await server.start()
        yield
    finally:
        await server.stop(None)
        os.close(descriptor)


def encode_response(response: Response) -> bytes:
    parts = [encode(_RESPONSE, {"type_url": response.kind, "nonce": response.nonce})]
    for name, item in response.items.items():
        head = encode(_RESOURCE, {"name": name, "version": item.version})
        parts.append(field(_RESPONSE, "resources", head + field(_RESOURCE, "resource", item.body)))
    parts.append(encode(_RESPONSE, {"removed_resources": response.removed}))
    return b"".join(parts)
