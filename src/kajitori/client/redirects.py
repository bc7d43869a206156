"""The rules for redirects that all clients share. Pure."""

from collections.abc import Mapping
from urllib.parse import quote, urljoin, urlsplit

from kajitori.client.proxies import PORTS

REDIRECTS_MAX = 10
TO_GET = (301, 302, 303)
OF_ANY_METHOD = (307, 308)
_UNESCAPED = "%/?:@!$&'()*+,;="


def origin_of(url: str) -> tuple[str, str, int]:
    """The scheme, host and port. Raises ValueError."""
    parts = urlsplit(url)
    if parts.scheme not in ("http", "https") or not parts.hostname:
        raise ValueError("only http and https URLs with a host are supported")
    return parts.scheme, parts.hostname, parts.port or PORTS[parts.scheme]


def target_of(url: str) -> str:
    """The path and query, as they stand in a request."""
    parts = urlsplit(url)
    return quote((parts.path or "/") + (f"?{parts.query}" if parts.query else ""), safe=_UNESCAPED)


def redirect_within_server(url: str, status: int, headers: Mapping[str, str]) -> str:
    """The URL at which a POST is to be repeated, if the response names one on the same server; otherwise empty.

    Web frameworks send such a redirect when a path lacks its trailing slash. Raises ValueError."""
    if status not in OF_ANY_METHOD or not headers.get("location"):
        return ""
    moved = urljoin(url, headers["location"])
    is_same_server = urlsplit(moved).scheme == urlsplit(url).scheme and origin_of(moved) == origin_of(url)
    return moved if is_same_server else ""
