"""Conditional and range requests (RFC 9110, sections 13 and 14), in the order of Go's `http.ServeContent`.

If-Match, or else If-Unmodified-Since, can give 412 Precondition Failed. Then If-None-Match, or else If-Modified-Since,
can give 304 Not Modified. Then a Range with a single byte range gives 206 Partial Content or 416 Range Not Satisfiable.
Other ranges and If-Range are ignored.
"""

import re
from calendar import timegm
from email.utils import formatdate, parsedate

from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import RequestContext

_ETAG = re.compile(r'\s*(W/)?("[^"]*")\s*(?:,|$)')
_RANGE = re.compile(r"bytes=\s*(\d{0,18})\s*-\s*(\d{0,18})\s*$", re.ASCII)


def serve_content(context: RequestContext, content: Response, etag: str, last_modified_s: float) -> Response:
    """The response for `content`, given the request's preconditions. `etag` includes its quotes; "" means none."""
    request_headers = context.headers
    last_modified = (("Last-Modified", formatdate(int(last_modified_s), usegmt=True)),)
    with_etag = (("ETag", etag), *content.headers) if etag else content.headers
    is_safe_method = context.method in ("GET", "HEAD")
    if (if_match := request_headers.get("if-match")) is not None:
        precondition_failed = not _etag_matches(if_match, etag, weak=False)
    else:
        precondition_failed = _is_modified_since(request_headers.get("if-unmodified-since"), last_modified_s) is True
    not_modified = False
    if (if_none_match := request_headers.get("if-none-match")) is not None:
        not_modified = _etag_matches(if_none_match, etag, weak=True)
        precondition_failed = precondition_failed or (not_modified and not is_safe_method)
    elif is_safe_method:
        not_modified = _is_modified_since(request_headers.get("if-modified-since"), last_modified_s) is False
    if precondition_failed:
        return Response(412, b"", content.content_type, (*with_etag, *last_modified))
    if not_modified:
        return Response(304, b"", "", with_etag if etag else (*with_etag, *last_modified))
    return _range_response(
        request_headers.get("range", ""), content, (*with_etag, *last_modified, ("Accept-Ranges", "bytes"))
    )


def _etag_matches(text: str, etag: str, *, weak: bool) -> bool:
    """Whether a header's list of entity tags has `etag`. Parsing stops at the first malformed tag."""
    if text.strip() == "*":
        return True
    at = 0
    while found := _ETAG.match(text, at):
        if etag and found[2] == etag and (weak or not found[1]):
            return True
        at = found.end()
    return False


def _is_modified_since(date: str | None, last_modified_s: float) -> bool | None:
    """Whether the content is newer than an HTTP date. None if the date is missing or invalid."""
    found = parsedate(date) if date else None
    return None if found is None else timegm(found) < int(last_modified_s)


def _range_response(range_header: str, content: Response, headers: tuple[tuple[str, str], ...]) -> Response:
    """The requested byte range, or the whole content if there is no single valid range."""
    size = len(content.body)
    found = _RANGE.match(range_header)
    if found is None or not (found[1] or found[2]):
        return Response(200, content.body, content.content_type, headers)
    first = int(found[1]) if found[1] else max(0, size - int(found[2]))
    last = min(int(found[2]), size - 1) if found[1] and found[2] else size - 1
    if first >= size or last < first:
        message = b"invalid range: failed to overlap\n"
        return Response(416, message, "text/plain; charset=utf-8", (*headers, ("Content-Range", f"bytes */{size}")))
    body = content.body[first : last + 1]
    return Response(206, body, content.content_type, (*headers, ("Content-Range", f"bytes {first}-{last}/{size}")))
