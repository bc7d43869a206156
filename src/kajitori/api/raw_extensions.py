"""Keeps the bytes of raw extensions, by which Go controllers recognize a ControllerRevision's `data`.

Most are compact JSON with Go's escapes, which can be rebuilt from the value. Any other spelling is stored before its
value under the same key: `"data":"raw:BASE64","data":{...}`. A JSON parser takes the last of two equal keys, so
only this module sees it.
"""

import json
import re
from base64 import b64decode, b64encode
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

import orjson

from kajitori.api.go_json import with_go_escapes
from kajitori.api.meta import Object
from kajitori.api.schema.nodes import RAW_EXTENSION, Node, node_of

FIELD_NAMES = ("data", "parameters")
_NAME = f'"({"|".join(FIELD_NAMES)})"'
_ORIGINAL = r'"raw:([A-Za-z0-9+/=]*)","\1":'
_FIELD = re.compile(rf"{_NAME}\s*:\s*(?:{_ORIGINAL})?")
_STORED_ORIGINAL = re.compile(f"(?<=[{{,]){_NAME}:{_ORIGINAL}".encode())
_TOKEN = re.compile(rb'"(?:[^"\\]++|\\.)*+"|[\w.+-]+|\S')


def has_originals(body: bytes) -> bool:
    """Whether a stored object has a raw extension whose bytes cannot be rebuilt from its value."""
    return b'"raw:' in body and _STORED_ORIGINAL.search(body) is not None


def as_served(body: bytes) -> bytes:
    """A stored object as upstream writes it in JSON, where a raw extension loses its white space and gets escapes."""
    return with_go_escapes(_STORED_ORIGINAL.sub(rb'"\1":', body) if has_originals(body) else body)


def spellings_in(document: bytes) -> Iterator[bytes]:
    """The bytes of each value in a JSON document whose key is that of a raw extension."""
    text, decoder, end = document.decode(errors="replace"), json.JSONDecoder(), 0
    # Go's parser accepts a little more than Python's. Such a document keeps only its values.
    with suppress(ValueError, RecursionError):
        while found := _FIELD.search(text, end):
            _, end = decoder.raw_decode(text, found.end())
            yield b64decode(found[2]) if found[2] else text[found.end() : end].encode()


def stored_spellings(body: bytes) -> Iterator[bytes]:
    return spellings_in(with_go_escapes(body))


def with_originals(definition: str, value: bytes, spellings: Iterable[bytes]) -> bytes:
    """Adds to an object that is about to be stored those `spellings` that match its raw extensions."""
    document, is_changed = orjson.loads(value), False
    for holder, name, spelling in _matches(definition, document, spellings):
        plain = orjson.dumps(holder[name])
        if spelling != with_go_escapes(plain):
            # With more tokens, it has a key twice. What the second one hides has passed no limit or validation.
            tokens = _TOKEN.findall(spelling)
            compact = b"".join(tokens) if len(tokens) == len(_TOKEN.findall(plain)) else plain
            holder[name] = orjson.Fragment(b'"raw:%b","%b":%b' % (b64encode(spelling), name.encode(), compact))
            is_changed = True
    return orjson.dumps(document) if is_changed else value


def decode_with_originals(definition: str, body: bytes) -> Object:
    """Decodes a stored object for the protobuf encoder: its raw extensions become the bytes that were sent."""
    document: Object = orjson.loads(body)
    for holder, name, spelling in _matches(definition, document, stored_spellings(body)):
        holder[name] = spelling
    return document


def _matches(definition: str, document: Object, spellings: Iterable[bytes]) -> Iterator[tuple[Object, str, bytes]]:
    """Pairs raw extensions with the spellings of their values, in order. One that admission has changed gets none."""
    by_value = defaultdict[bytes, deque[bytes]](deque)
    for spelling in spellings:
        with suppress(orjson.JSONDecodeError, orjson.JSONEncodeError):
            by_value[orjson.dumps(orjson.loads(spelling), option=orjson.OPT_SORT_KEYS)].append(spelling)
    for holder, name in _raw_fields(node_of(definition), document):
        if found := by_value[orjson.dumps(holder[name], option=orjson.OPT_SORT_KEYS)]:
            yield holder, name, found.popleft()


def _raw_fields(node: Node, value: Any) -> Iterator[tuple[Object, str]]:
    """Each raw extension, as the object that has it and its key."""
    if isinstance(value, list) and node.element is not None:
        for item in value:
            yield from _raw_fields(node.element, item)
    elif isinstance(value, dict):
        for name in filter(node.fields.__contains__, value):
            if node.fields[name].node.definition == RAW_EXTENSION:
                yield value, name
            else:
                yield from _raw_fields(node.fields[name].node, value[name])
