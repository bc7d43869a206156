"""Carries the bytes of raw extensions from a request to the store, and from there to a response."""

from collections.abc import Iterable
from itertools import chain

from kajitori.api.protobuf.encoding import encode_protobuf
from kajitori.api.protobuf.numbers import MAGIC
from kajitori.api.raw_extensions import (
    as_served,
    decode_with_originals,
    has_originals,
    spellings_in,
    stored_spellings,
    with_originals,
)
from kajitori.api.resource import Resource
from kajitori.apiserver.requests.negotiation import ProtobufWish, protobuf_wish
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.responses import stored_response
from kajitori.apiserver.store.documents import STORED_BYTES_MAX


def keep_raw_bytes(resource: Resource, value: bytes, sent: bytes, stored: bytes) -> bytes:
    """The bytes to store for `value`, given the request's body and the object that it replaces.

    A raw extension whose value is unchanged keeps its stored bytes.
    """
    kept = with_originals(resource.definition, value, chain(stored_spellings(stored), _sent_spellings(sent)))
    return kept if len(kept) <= STORED_BYTES_MAX else value


def _sent_spellings(body: bytes) -> Iterable[bytes]:
    if body.startswith(MAGIC):
        from kajitori.api.protobuf.decoding import embedded_documents  # only Go clients need it

        return embedded_documents(body)
    return spellings_in(body)


def response_with_raw_bytes(resource: Resource, body: bytes, accept: str, status: int = 200) -> Response:
    """The response with one stored object. Only protobuf can carry every spelling."""
    response = stored_response(as_served(body), status)
    if has_originals(body) and protobuf_wish(accept) is not ProtobufWish.NONE:
        response.protobuf = encode_protobuf(decode_with_originals(resource.definition, body))
    return response
