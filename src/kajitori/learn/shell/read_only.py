"""Rejects writes where all programs pass: in the connection."""

from collections.abc import AsyncIterator, Mapping
from contextlib import AbstractAsyncContextManager
from urllib.parse import parse_qs

import orjson

from kajitori.client.wire import WireResponse
from kajitori.kit.translations import Message
from kajitori.learn.shell.call import Connection, Failure

_REVIEWS = "/apis/authorization.k8s.io/v1/", "/apis/authentication.k8s.io/v1/"
_QUERIES = frozenset(
    (
        *(f"{_REVIEWS[0]}{each}reviews" for each in ("subjectaccess", "selfsubjectaccess", "selfsubjectrules")),
        f"{_REVIEWS[1]}selfsubjectreviews",
    )
)
"""A POST to these stores nothing."""


class ReadOnly:
    """A `Connection` that passes reads, reviews and dry runs."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    @property
    def address(self) -> object:
        return self._connection.address

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        if not _is_harmless(method, target, body):
            raise Failure(Message("error: this terminal is read-only, and the command would change the cluster"))
        return await self._connection.request(method, target, body, headers)

    def stream(self, target: str, accept: str = "") -> AbstractAsyncContextManager[tuple[int, AsyncIterator[bytes]]]:
        return self._connection.stream(target, accept)

    async def close(self) -> None:
        await self._connection.close()


def _is_harmless(method: str, target: str, body: bytes) -> bool:
    path, _, query = target.partition("?")
    if method == "GET" or path in _QUERIES:
        return True
    if "/proxy" in path:  # the program behind it knows nothing of dry runs
        return False
    if method == "DELETE" and body:  # its options replace the query
        return bool(orjson.loads(body).get("dryRun") == ["All"])
    return parse_qs(query).get("dryRun") == ["All"]
