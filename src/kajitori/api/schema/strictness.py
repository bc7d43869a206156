"""Field validation (`fieldValidation=Strict|Warn|Ignore`): finds repeated keys, and words the messages about them."""

import json
import re
from collections.abc import Collection, Iterator, Sequence
from typing import Any

import orjson

from kajitori.api.errors import BadRequest
from kajitori.api.field_errors import first_errors
from kajitori.api.resource import Resource
from kajitori.api.schema.decode_errors import Place, path_of, reject


class _Pairs(list[tuple[str, Any]]):
    """A JSON object as a list of pairs, with repeated keys."""


def duplicate_fields(body: bytes, parsed: Any = None) -> list[str]:
    """Paths of the keys that occur twice in one object. `parsed` is the decoded body, if the caller has it.

    Most bodies repeat no key. Comparing them with their own compact form shows that within microseconds.
    """
    document = orjson.loads(body) if parsed is None else parsed
    compact = orjson.dumps(document)
    if body == compact or _as_many_keys(body, compact):
        return []
    try:
        pairs = json.loads(body, object_pairs_hook=_Pairs)
    except ValueError:
        return []  # YAML that was sent without a Content-Type
    repeated = (path for path, again in _keys(pairs, None) if again)
    return list(dict.fromkeys(first_errors(repeated)))


_LOOSE_COLON = re.compile(rb'"[ \t\r\n]+:')


def _as_many_keys(body: bytes, compact: bytes) -> bool:
    """Whether a body has as many keys as its compact form, so that none was repeated. False if this is uncertain.

    This counts the text `":`. It occurs once for each key, and inside strings as `\\":`. The strings of both forms have
    equally many of these, unless the body writes a quote as `\\u0022` or has spaces before a colon.
    """
    if b"\\u0022" in body or _LOOSE_COLON.search(body):
        return False
    return body.count(b'":') == compact.count(b'":')


def _keys(value: Any, at: Place | None, closed: Collection[str] = ()) -> Iterator[tuple[str, bool]]:
    """The path of every key in the order of the document, and whether its object already had that key. Objects at
    `closed` paths are not searched."""
    if isinstance(value, _Pairs):
        seen: set[str] = set()
        for key, item in value:
            place = (at, key, "")
            path = path_of(place)
            yield path, key in seen
            seen.add(key)
            if path not in closed:
                yield from _keys(item, place, closed)
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from _keys(item, (at, index, ""), closed)


def strict_messages(unknown: Sequence[str], duplicates: Sequence[str], typed_body: bytes = b"") -> list[str]:
    """Messages about unknown and repeated fields, for Warning headers or the error of strict validation.

    For a built-in kind they have the order of `typed_body`, the document, because upstream reads it key by key. For a
    custom resource the repeated keys come first, because unknown ones are only found by pruning.
    """
    if unknown and duplicates and typed_body:
        not_known = set(unknown)
        met = first_errors(
            _unknown(path) if path in not_known else _duplicate(path)
            for path, again in _keys(json.loads(typed_body, object_pairs_hook=_Pairs), None, not_known)
            if again or path in not_known
        )
        return list(dict.fromkeys(met))
    return [*map(_duplicate, duplicates), *map(_unknown, unknown)]


_OPERATION = frozenset(("op", "path", "from", "value"))


def patch_messages(body: bytes, document: Any) -> list[str]:
    """Messages about a patch itself: repeated keys, and unknown keys in the operations of a JSON patch."""
    duplicates = duplicate_fields(body, document)
    if not isinstance(document, list):
        return strict_messages([], duplicates)
    unknown = first_errors(f"[{n}].{key}" for n, each in enumerate(document) for key in each if key not in _OPERATION)
    return [f"json patch {message}" for message in strict_messages(unknown, duplicates, body)]


def _duplicate(path: str) -> str:
    return f'duplicate field "{path}"'


def _unknown(path: str) -> str:
    return f'unknown field "{path}"'


def strict_error(resource: Resource, messages: list[str]) -> BadRequest:
    return reject(resource.kind, resource.version, f"strict decoding error: {', '.join(messages)}")
