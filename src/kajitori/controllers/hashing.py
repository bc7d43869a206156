"""Short hashes of templates for names: FNV-1a of the canonical document, in letters that never spell a word."""

import orjson

from kajitori.api.meta import Object
from kajitori.api.well_known import NAME_ALPHABET


def fnv1a_32(data: bytes, start: int = 0x811C9DC5) -> int:
    value = start
    for byte in data:
        value = ((value ^ byte) * 0x01000193) & 0xFFFFFFFF
    return value


def safe_encode(text: str) -> str:
    return "".join(NAME_ALPHABET[ord(character) % len(NAME_ALPHABET)] for character in text)


def template_hash(template: Object, collisions: int | None = None) -> str:
    """The hash of a template; equal templates have equal hashes. `collisions` changes the hash when a name is taken."""
    value = fnv1a_32(orjson.dumps(template, option=orjson.OPT_SORT_KEYS))
    if collisions is not None:
        value = fnv1a_32(collisions.to_bytes(8, "little"), value)
    return safe_encode(str(value))
