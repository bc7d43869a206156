"""A prefix of keys as a half-open range. Keys are ordered by code point, which is also the order of their UTF-8."""

from kajitori.storage.interface import Key

_LAST = 0x10FFFF
_BEFORE_SURROGATES, _AFTER_SURROGATES = 0xD7FF, 0xE000


def prefix_end(prefix: Key) -> Key | None:
    """The least key greater than every key with this prefix; None when there is none."""
    # The result is the prefix with its last character incremented. The highest character cannot be, so it is dropped.
    kept = prefix.rstrip(chr(_LAST))
    if not kept:
        return None
    point = ord(kept[-1])
    # Surrogate code points are skipped, because they cannot be encoded as UTF-8.
    following = _AFTER_SURROGATES if point == _BEFORE_SURROGATES else point + 1
    return kept[:-1] + chr(following)
