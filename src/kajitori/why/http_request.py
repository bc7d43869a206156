"""A GET of a URL, and how Envoy matches it with the routes that the network compiles. Pure."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from urllib.parse import quote, unquote, unquote_to_bytes, urlsplit

import re2

from kajitori.api.meta import Object
from kajitori.why.explanation import WhyError

_PORTS = {"http": 80, "https": 443}
_URL_MAX = 8192
_HOST = re.compile(r"[a-z0-9_.-]{1,254}|[0-9a-f:.]+")
_UNRESERVED = re.compile(r"%(?:2[DE]|3\d|[46][1-9A-F]|[57][0-9A]|5F|7E)", re.IGNORECASE)
_LITERAL = "/!$&'()*+,:;=@[]"


@dataclass(frozen=True, slots=True)
class HttpRequest:
    """`path` is as a client sends it."""

    scheme: str
    host: str
    port: int
    path: str
    query: str

    @classmethod
    def of(cls, url: str) -> HttpRequest:
        """Raises WhyError."""
        try:
            parts = urlsplit(url)
            host = (parts.hostname or "").removesuffix(".")
            host = host if host.isascii() else host.encode("idna").decode()
            if parts.scheme not in _PORTS or not _HOST.fullmatch(host) or len(url) > _URL_MAX:
                raise ValueError
            path = quote(parts.path or "/", safe=f"{_LITERAL}%")
            return cls(parts.scheme, host, parts.port or _PORTS[parts.scheme], path, parts.query)
        except ValueError:
            raise WhyError("this is not an HTTP URL: give one like http://shop.example.com/cart") from None

    @property
    def url(self) -> str:
        """Without a user and a password."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        port = f":{self.port}" if self.port != _PORTS[self.scheme] else ""
        return f"{self.scheme}://{host}{port}{self.path}{'?' if self.query else ''}{self.query}"

    @property
    def is_ip(self) -> bool:
        return ":" in self.host or self.host.replace(".", "").isdecimal()

    @property
    def is_local(self) -> bool:
        """Whether browsers and curl send it to the loopback."""
        return self.host in ("127.0.0.1", "::1") or f".{self.host}".endswith(".localhost")

    @property
    def merged_path(self) -> str:
        """The path that routes of a Gateway see."""
        resolved = _without_dots(_UNRESERVED.sub(lambda escape: unquote(escape[0]), self.path))
        return re.sub("//+", "/", resolved)

    @property
    def canonical_path(self) -> str | None:
        """The path that the rules of an Ingress see (`lua/paths.lua`); None if it is rejected as malformed."""
        path = self.merged_path
        if "%00" in path or re.search("%(?![0-9A-Fa-f]{2})", path):
            return None
        decoded = re.sub("//+", "/", unquote_to_bytes(path).decode("latin-1"))
        if not _without_dots(f"/\0{decoded}").startswith("/\0"):
            return None  # it leaves the root
        return quote(_without_dots(decoded).encode("latin-1"), safe=_LITERAL)

    def virtual_host(self, hosts: Iterable[str]) -> str | None:
        """The host itself, or else the longest wildcard, or else "" for all hosts."""
        fitting = (
            each for each in hosts if each in ("", self.host) or (each[0] == "*" and self.host.endswith(each[1:]))
        )
        return max(fitting, key=lambda each: (each == self.host, len(each)), default=None)

    def matches(self, match: Object, path: str) -> bool:
        """`match` is a RouteMatch of Envoy. The request has no headers besides its host."""
        headers = {":authority": self.host, "host": self.host, ":method": "GET", "x-forwarded-proto": self.scheme}
        parameters = dict(part.partition("=")[::2] for part in reversed(self.query.split("&")))
        return (
            _is_path(match, path)
            and all(_holds(each, headers.get(each["name"].lower())) for each in match.get("headers", ()))
            and all(_holds(each, parameters.get(each["name"])) for each in match.get("query_parameters", ()))
        )


def _without_dots(path: str) -> str:
    kept: list[str] = []
    segments = path.split("/")[1:]
    for segment in segments:
        if segment == "..":
            del kept[-1:]
        elif segment != ".":
            kept.append(segment)
    return "/" + "/".join([*kept, ""] if segments[-1] in (".", "..") else kept)


def _is_path(match: Object, path: str) -> bool:
    if "safe_regex" in match:
        return re2.fullmatch(match["safe_regex"]["regex"], path) is not None
    (kind,) = match.keys() & {"path", "prefix", "path_separated_prefix"}
    wanted: str = match[kind]
    if not match.get("case_sensitive", True):
        path, wanted = path.lower(), wanted.lower()
    if kind == "path_separated_prefix":
        return f"{path}/".startswith(f"{wanted}/")
    return path == wanted if kind == "path" else path.startswith(wanted)


def _holds(condition: Object, value: str | None) -> bool:
    wanted = condition["string_match"]
    if value is None or "exact" in wanted:
        return value is not None and value == wanted["exact"]
    return re2.fullmatch(wanted["safe_regex"]["regex"], value) is not None
