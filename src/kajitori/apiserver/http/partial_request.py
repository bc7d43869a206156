"""A request whose bytes are still arriving."""

from dataclasses import dataclass, field
from urllib.parse import unquote

from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.types import Connection, Request


@dataclass(slots=True)
class Incoming:
    """The parts of a request that the parser has reported so far."""

    headers: dict[str, str] = field(default_factory=dict)
    target: bytes = b""
    header_bytes: int = 0
    body: list[bytes] = field(default_factory=list)
    body_bytes: int = 0
    method: str = ""
    version: str = "1.1"
    keep_alive: bool = True
    arrived_bytes: int = -1
    """Bytes that arrived after the piece in which the request began. The parser cannot count them: it reports a
    header's value only when it is complete."""

    def request(self, certificate: bytes | None, connection: Connection) -> Request:
        """The complete request, which takes over the body."""
        target = self.target.decode("latin-1")
        if not target.startswith("/") and "://" in target:  # absolute form, as to a proxy
            target = "/" + target.split("://", 1)[1].partition("/")[2]
        raw_path, _, query = target.partition("?")
        path = unquote(raw_path) if "%" in raw_path else raw_path
        body, self.body = b"".join(self.body), []
        return Request(self.method, path, Query(query), self.headers, body, certificate, raw_path, connection)

    @property
    def memory_bytes(self) -> int:
        """An estimate that includes Python's objects for the request, its headers and the pieces of its body."""
        parsed = self.header_bytes + self.body_bytes
        return max(parsed, self.arrived_bytes) + 1024 + 160 * len(self.headers) + 48 * len(self.body)
