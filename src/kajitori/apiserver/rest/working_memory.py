"""Reserves the memory for work on large documents in the server's budget."""

from contextlib import AbstractAsyncContextManager, nullcontext

from kajitori.apiserver.memory_budget import SMALL_BYTES
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.rest.backend import Backend

DECODED = 8
"""Bytes in memory for each byte of a typical document, while it is decoded, copied and encoded."""
_PER_VALUE = 200
"""Further bytes for each value, which dominate in a document of many small ones."""
_PER_OPAQUE_BYTE = 40
"""Bytes in memory for each byte of YAML or protobuf, whose values cannot be counted without decoding them."""


def is_budgeted(context: RequestContext) -> bool:
    """Whether the memory budget applies: only to clients outside this process and not on its Unix socket."""
    connection = context.request.connection
    return connection is not None and not connection.is_local


def reserved(backend: Backend, context: RequestContext, size: int) -> AbstractAsyncContextManager[None]:
    """Return a context manager that reserves `size` bytes of the server's memory budget while it is entered.

    Small sizes and local clients reserve nothing. Entering it raises TooManyRequests if the budget is exhausted.
    """
    if size <= DECODED * SMALL_BYTES or not is_budgeted(context):
        return nullcontext()
    return backend.budget.reserve(size, context.user.name, len(context.body))


def bytes_to_write(backend: Backend, context: RequestContext) -> int:
    """The memory that a write needs for its body and for the object that it changes; 0 if both are small."""
    resource, name = context.resource, context.attributes.name
    body = context.request.body
    stored = b""
    # Only kinds that can be watched are in the watch cache.
    if name and resource is not None and "watch" in resource.verbs:
        entry = backend.cache.kind(resource).get(f"{context.namespace}/{name}" if resource.namespaced else name)
        stored = entry.body if entry is not None else b""
    if len(body) + len(stored) <= SMALL_BYTES:
        return 0
    return _decoded_bytes(body) + _decoded_bytes(stored)


def _decoded_bytes(document: bytes) -> int:
    """Estimate the memory that work on this document takes."""
    is_json = document.startswith((b"{", b"["))
    if not is_json:
        return _PER_OPAQUE_BYTE * len(document)
    # Each JSON value follows a comma or an opening bracket, so this counts them roughly without decoding.
    value_count = document.count(b",") + document.count(b"{") + document.count(b"[")
    return DECODED * len(document) + _PER_VALUE * value_count
