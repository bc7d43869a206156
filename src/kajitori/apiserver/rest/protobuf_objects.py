"""Sends the lists and watches of built-in kinds in protobuf (docs/internals/decisions/0006-protobuf.md)."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass, replace

import orjson

from kajitori.api.protobuf.encoding import (
    encode_protobuf,
    envelope_head,
    event_frame,
    list_head,
)
from kajitori.api.protobuf.numbers import message_of
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.negotiation import PROTOBUF, ProtobufWish, protobuf_wish
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.rest.backend import Backend
from kajitori.apiserver.rest.list_pages import ListPage
from kajitori.apiserver.rest.list_stream import COPIED_BYTES, STREAMED_FROM_BYTES, take_batches
from kajitori.apiserver.rest.protobuf_messages import (
    BYTES_PER_TURN,
    LOOKUP_BYTES,
    are_messages_kept,
    encode_message,
    kept_message,
    message_for,
)
from kajitori.apiserver.rest.working_memory import is_budgeted, reserved
from kajitori.apiserver.watch_cache.entry import DELETED, CachedEvent, Entry

FRAME_BYTES_PER_TURN = 8 << 10
"""How many bytes of existing objects a starting watch encodes before it lets other requests run."""


def wish_for_objects(context: RequestContext) -> ProtobufWish:
    """How much the client wants whole objects in protobuf; NONE if their kind has no such form."""
    resource = context.resource
    assert resource is not None
    wish = protobuf_wish(context.headers.get("accept", ""))
    if wish is ProtobufWish.NONE or resource.schema is not None or not message_of(resource.api_version, resource.kind):
        return ProtobufWish.NONE
    return wish


async def protobuf_list(backend: Backend, context: RequestContext, page: ListPage, stored_bytes: int) -> Response:
    """The response with a page's objects. It begins with its length, so all are encoded before any is sent.

    Raises TooManyRequests for a large list when the memory budget is exhausted, except after a deletecollection.
    """
    resource = context.resource
    assert resource is not None
    is_read = context.attributes.verb == "list"
    # Messages that the watch cache holds too cost no extra memory until it replaces their objects.
    is_shared = is_read and page.is_cached and are_messages_kept()
    if is_shared and stored_bytes > STREAMED_FROM_BYTES and is_budgeted(context):
        backend.budget.admit()
    retains = backend.cache.kind(resource).retention(stored_bytes, len(page.entries))
    async with reserved(backend, context, stored_bytes if is_read and not is_shared else 0):
        messages = await _messages_for(backend, resource, page.entries)
    size = sum(map(len, messages))
    head = list_head(resource.api_version, f"{resource.kind}List", page.metadata, size)
    if size <= STREAMED_FROM_BYTES:
        return Response(200, b"".join([head, *messages]), PROTOBUF)
    response = Response(200, content_type=PROTOBUF, stream=_pieces(head, messages), document_bytes=size)
    return replace(response, retains=retains) if is_shared else replace(response, held_bytes=size)


async def _messages_for(backend: Backend, resource: Resource, entries: list[Entry]) -> list[bytes]:
    messages = []
    work = 0
    for entry in entries:
        if (message := kept_message(resource, entry)) is None:
            message = await backend.offloader.run(len(entry.body), message_for, resource, entry)
            work += len(entry.body)
        messages.append(message)
        work += LOOKUP_BYTES
        if work >= BYTES_PER_TURN:
            work = 0
            await asyncio.sleep(0)
    return messages


async def _pieces(head: bytes, messages: list[bytes]) -> AsyncIterator[bytes]:
    yield head
    for batch in take_batches(messages, COPIED_BYTES, len):
        yield b"".join(batch)
        await asyncio.sleep(0)  # or a fast reader of a long list would hold up all other requests


@dataclass(frozen=True, slots=True)
class ObjectFrames:
    """Encodes the events of a watch. It is equal for all watches of one version, so that they share one group."""

    resource: Resource

    def __call__(self, event: CachedEvent, type: str) -> bytes:
        resource = self.resource
        if event.entry is None or type == DELETED:  # the old state with a new revision, which no entry has
            message = event.shared_line(resource.definition, lambda: encode_message(resource, event.body(type)))
        else:
            message = message_for(resource, event.entry)
        return event_frame(type, envelope_head(resource.api_version, resource.kind) + message)


def notice_frame(type: str, body: bytes) -> bytes:
    """Encodes a bookmark or an error, whose object is given as JSON."""
    return event_frame(type, encode_protobuf(orjson.loads(body)))
