"""Encodes stored objects in protobuf, once for all their readers: a message stays with its entry of the watch cache.

A message here includes the head of field 2, which holds it both in a list and in an envelope.
"""

import orjson

from kajitori.api.protobuf.encoding import message_encoder
from kajitori.api.protobuf.numbers import LIST_ITEMS
from kajitori.api.protobuf.wire import bytes_field
from kajitori.api.raw_extensions import decode_with_originals, has_originals
from kajitori.api.resource import Resource
from kajitori.apiserver.rest.rendering import body_in_version
from kajitori.apiserver.watch_cache.entry import Entry
from kajitori.kit import shortcuts

BYTES_PER_TURN = 12 << 10
"""How many stored bytes are encoded before other requests get their turn. That takes under a millisecond."""
LOOKUP_BYTES = 16
"""The cost of finding a kept message, expressed as bytes to encode."""


def are_messages_kept() -> bool:
    return shortcuts.is_on("protobuf-messages")


def encode_message(resource: Resource, body: bytes) -> bytes:
    """Encodes a stored object in the version of `resource`."""
    if resource.has_raw_extensions and has_originals(body):
        document = decode_with_originals(resource.definition, body)
    else:
        document = orjson.loads(body_in_version(resource, body))
    return bytes_field(LIST_ITEMS, message_encoder(resource.definition)(document))


def kept_message(resource: Resource, entry: Entry) -> bytes | None:
    messages = entry.messages
    return None if messages is None else messages.get(resource.definition)


def message_for(resource: Resource, entry: Entry) -> bytes:
    """Returns the entry's message, which is encoded and kept at the first call. Any thread may call this."""
    if (message := kept_message(resource, entry)) is None:
        message = encode_message(resource, entry.body)
        if are_messages_kept():
            entry.messages = {**(entry.messages or {}), resource.definition: message}
    return message
