"""Indented JSON, for `pretty=true` and by default for curl, wget and browsers."""

from dataclasses import replace

import orjson

from kajitori.apiserver.requests.negotiation import indented_json
from kajitori.apiserver.requests.response import JSON, Response
from kajitori.apiserver.requests.types import Request

INDENTED_BYTES_MAX = 16 << 20
"""Larger output is not read by people, and formatting it would delay other requests."""
_PEOPLE_USE = ("curl", "Wget", "Mozilla/5.0")
_TRUE = frozenset(("1", "t", "T", "TRUE", "true", "True"))


def read_by_people(request: Request) -> bool:
    query = request.query
    if query.text and (asked := query.get("pretty")):
        return asked in _TRUE
    return request.headers.get("user-agent", "").startswith(_PEOPLE_USE)


def indented(response: Response) -> Response:
    """A copy with its JSON on many lines. Streams stay as they are, and so do documents too deep to be read."""
    if not response.body or len(response.body) > INDENTED_BYTES_MAX or not response.content_type.startswith(JSON):
        return response
    try:
        text = indented_json(orjson.loads(response.body))
    except orjson.JSONDecodeError:
        return response
    return response if text is None else replace(response, body=text, end=b"")
