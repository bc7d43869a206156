"""Renders a large list while its client reads it, so that the response is never in memory as a whole."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator, Sequence

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.offload import Offloader
from kajitori.apiserver.requests.negotiation import Accepted, Form
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.rest.rendering import CLOSING, JsonList, bytes_to_render, entry_in_version, is_copied
from kajitori.apiserver.watch_cache.entry import Entry

STREAMED_FROM_BYTES = 512 << 10
COPIED_BYTES, _DECODED_BYTES = 256 << 10, 32 << 10
"""How many stored bytes make up one chunk of the response, so that it takes about a millisecond to render.

The first limit is for objects that are sent as stored, and the second for objects that must be decoded.
"""


def can_stream(resource: Resource, accept: Accepted) -> bool:
    """Whether a list in this form can be sent in pieces.

    Protobuf begins with its length, and YAML and sorted tables are rendered from the whole list.
    """
    if accept.form is Form.TABLE and resource.row_order is not None:
        return False
    return not (accept.yaml or accept.pretty or accept.protobuf or accept.form is Form.METADATA)


def streamed_list(
    offloader: Offloader,
    resource: Resource,
    entries: Sequence[Entry],
    metadata: Object,
    accept: Accepted,
    now_s: float,
    include: str,
) -> Response:
    """A response that renders the list in pieces, with the same bytes as `list_response`.

    Raises BadRequest.
    """
    rendered = JsonList(resource, metadata, accept, now_s, include)
    piece_bytes = COPIED_BYTES if is_copied(resource, accept) else _DECODED_BYTES  # copying is faster
    unsent = list(entries)

    async def pieces() -> AsyncIterator[bytes]:
        yield rendered.opening
        for number, batch in enumerate(take_batches(unsent, piece_bytes, _stored_size)):
            bodies = await bodies_to_list(offloader, resource, batch, accept)
            size = bytes_to_render(resource, bodies, accept)
            yield await offloader.run(size, rendered.items, bodies, is_first=number == 0)
            await asyncio.sleep(0)  # or a fast reader of a long list would hold up all other requests
        yield CLOSING

    size = sum(map(_stored_size, entries))
    return Response(200, content_type=accept.content_type, stream=pieces(), document_bytes=size)


async def bodies_to_list(
    offloader: Offloader, resource: Resource, entries: Sequence[Entry], accept: Accepted
) -> list[bytes]:
    """The documents from which a list is rendered: custom objects in the requested version, and others as stored.

    A webhook has converted its entries already, and no other conversion changes metadata.
    """
    if resource.schema is None or resource.conversion is not None or accept.form is Form.METADATA_LIST:
        return [entry.body for entry in entries]
    work_bytes = 0
    if (converter := resource.shown) is not None:
        work_bytes = sum(len(each.body) for each in entries if each.converted(resource.api_version, converter) is None)
    return await offloader.run(work_bytes, lambda: [entry_in_version(resource, entry) for entry in entries])


def _stored_size(entry: Entry) -> int:
    return len(entry.body)


def take_batches[T](items: list[T], size_min: int, size_of: Callable[[T], int]) -> Iterator[list[T]]:
    """Take batches of about `size_min` bytes out of `items`, in order, so that sent ones can be freed."""
    # Taking items from the end of a list is cheap, unlike taking them from its start.
    items.reverse()
    while items:
        batch, size = [], 0
        while items and size < size_min:
            batch.append(items.pop())
            size += size_of(batch[-1])
        yield batch
