"""The format of a batch: several writes with the same headers in one HTTP request (decision 28).

The request has one line per write: method, path and JSON body, separated by spaces. The response has, in the same
order, one line with status and length for each write, followed by that many bytes.
"""

import re
from collections.abc import Iterable

PATH = "/kajitori/v1/batch"
WRITES_MAX = 32
WRITE_BYTES_MAX = 16 << 10
METHODS = frozenset({"POST", "PUT", "PATCH"})
write_path = re.compile(
    r"(?P<collection>/(?:api|apis/(?:apps|batch|coordination\.k8s\.io))/v1/namespaces/[a-z0-9-]{1,63}/[a-z]{1,63})"
    r"(?:/[a-z0-9][a-z0-9.-]{0,252}(?:/(?:status|(?P<binding>binding)))?)?"
).fullmatch


def joined(responses: Iterable[tuple[int, bytes]]) -> bytes:
    return b"".join([b"%d %d\n%b" % (status, len(body), body) for status, body in responses])


def separated(data: bytes) -> list[tuple[int, bytes]]:
    """The statuses and bodies in a response. Raises ValueError."""
    responses, start = [], 0
    while start < len(data):
        end = data.index(b"\n", start)
        status, length = map(int, data[start:end].split())
        start = end + 1 + length
        if length < 0 or start > len(data):
            raise ValueError("a body is cut off")
        responses.append((status, data[end + 1 : start]))
    return responses
