"""JSON with invalid Unicode, read as Go's encoding/json reads it: unreadable characters become U+FFFD."""

import codecs
import re
from typing import Any

import orjson

_ESCAPE = re.compile(
    r"\\(?:(?P<pair>u[dD][89abAB][0-9a-fA-F]{2}\\u[dD][c-fC-F][0-9a-fA-F]{2})|(?P<half>u[dD][89a-fA-F][0-9a-fA-F]{2})|.)",
    re.DOTALL,
)


def _each_byte(error: UnicodeError) -> tuple[str, int]:
    assert isinstance(error, UnicodeDecodeError)
    return "\N{REPLACEMENT CHARACTER}" * (error.end - error.start), error.end


codecs.register_error("kajitori.each_byte", _each_byte)


def readable_text(text: str | bytes) -> str:
    """Decode bytes, with U+FFFD for each one that is not UTF-8."""
    return text if isinstance(text, str) else text.decode("utf-8", "kajitori.each_byte")


def json_document(body: bytes) -> Any:
    """Raises orjson.JSONDecodeError."""
    try:
        return orjson.loads(body)
    except orjson.JSONDecodeError:
        return _lenient(body)


def _lenient(body: bytes) -> Any:
    text = readable_text(body)
    return orjson.loads(_ESCAPE.sub(lambda found: r"\ufffd" if found["half"] else found[0], text))
