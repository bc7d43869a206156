"""Reads another server's response, which must be a JSON object."""

import orjson

from kajitori.api.meta import Object


def json_object(body: bytes) -> Object:
    """Raises ValueError, whose message says what is wrong with the body."""
    try:
        document = orjson.loads(body)
    except orjson.JSONDecodeError as error:
        raise ValueError(f"the response is not JSON: {error}") from None
    if not isinstance(document, dict):
        raise ValueError("the response is not a JSON object")
    return document
