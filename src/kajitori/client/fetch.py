"""Fetches a URL that is not a Kubernetes API, with the rules of Go's client for redirects, proxies and compression."""

import asyncio
import os
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from urllib.parse import unquote, urldefrag, urljoin, urlsplit

from kajitori.client.basic_auth import basic_authorization
from kajitori.client.bodies import read_body
from kajitori.client.connection import Address, Connection, encode_head
from kajitori.client.interface import Disconnected
from kajitori.client.proxies import Proxy, proxy_from_environment
from kajitori.client.redirects import OF_ANY_METHOD, REDIRECTS_MAX, TO_GET, origin_of, target_of
from kajitori.client.trusted_cas import trusting
from kajitori.kit.clock import Clock, SystemClock, within


class FetchError(OSError):
    """There is no usable response. The message has the URL, without a password."""


class ErrorStatus(FetchError):
    """The server responded, but not with 200."""


@dataclass(frozen=True, slots=True)
class Fetch:
    """A GET, or with a `body` a POST. `cas` is a PEM bundle; if it is empty, the host's CAs are trusted.

    The headers and the body may be credentials, so they are sent only to the server of this URL."""

    url: str
    headers: Mapping[str, str] = field(default_factory=dict, repr=False)
    body: bytes = field(default=b"", repr=False)
    cas: bytes = field(default=b"", repr=False)
    bytes_max: int = 1 << 20
    timeout_s: float = 10.0
    """For all redirects and the whole body together."""


async def fetch_url(request: Fetch, clock: Clock) -> bytes:
    """The body of the final response, which has the status 200. Raises FetchError."""
    try:
        return await within(clock, request.timeout_s, _follow_redirects(request))
    except FetchError:
        raise
    except TimeoutError:
        raise FetchError(f"{_shown(request.url)}: no complete response within {request.timeout_s:g} s") from None
    except (Disconnected, ValueError) as error:
        raise FetchError(f"{_shown(request.url)}: {error}") from error


def fetch_url_blocking(request: Fetch) -> bytes:
    """Run `fetch_url` from synchronous code. It uses a new thread, because this one may have an event loop."""
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(asyncio.run, fetch_url(request, SystemClock())).result()


async def _follow_redirects(request: Fetch) -> bytes:
    """Send the request, follow its redirects, and return the body of the first response with status 200."""
    for _ in range(REDIRECTS_MAX):
        address, head = _prepare(request)
        connection = await Connection.open(address)
        try:
            status, headers = await connection.request(head, request.body)
            if status == 200:
                return await read_body(connection, headers, request.bytes_max)
        finally:
            connection.close()
        if status not in (*TO_GET, *OF_ANY_METHOD) or not headers.get("location"):
            raise ErrorStatus(f"{_shown(request.url)} responded with {status}")
        request = _redirected(request, status, urljoin(request.url, headers["location"]))
    raise ValueError(f"stopped after {REDIRECTS_MAX} redirects")


def _redirected(request: Fetch, status: int, url: str) -> Fetch:
    """The request that follows a redirect. Raises ValueError if following it is not safe."""
    if urlsplit(request.url).scheme == "https" and urlsplit(url).scheme != "https":
        raise ValueError(f"it redirects to {_shown(url)}, which is not https")
    body = b"" if status in TO_GET else request.body
    if origin_of(url) == origin_of(request.url):
        return replace(request, url=url, body=body)
    if body:
        raise ValueError(f"it redirects to {_shown(url)}, but the request's credentials are not for that server")
    # Another server does not get the headers, because they may contain credentials.
    return replace(request, url=url, headers={}, body=b"")


def _prepare(request: Fetch) -> tuple[Address, bytes]:
    """Where to connect, and the head to send. Raises ValueError."""
    scheme, host, port = origin_of(request.url)
    url = urlsplit(request.url)
    host_header = url.netloc.rpartition("@")[2]  # without `user:password@`
    target = target_of(request.url)
    headers = {"host": host_header, "user-agent": "kajitori", "accept-encoding": "gzip", "connection": "close"}
    if url.username:
        headers["authorization"] = basic_authorization(unquote(url.username), unquote(url.password or ""))
    headers |= {name.lower(): value for name, value in request.headers.items()}
    if request.body:
        headers["content-length"] = str(len(request.body))
    proxy_url = proxy_from_environment(request.url, os.environ)
    proxy = replace(Proxy.parse(proxy_url), cas=request.cas) if proxy_url else None
    if proxy is not None and scheme == "http" and not proxy.is_socks:
        # Proxies usually allow CONNECT only to port 443, and expect a plain request with the whole URL.
        address = Address(proxy.host, proxy.port, proxy.tls())
        target = f"http://{host_header}{target}"
        if proxy.authorization:
            headers["proxy-authorization"] = proxy.authorization
    else:
        tls = trusting(request.cas) if scheme == "https" else None
        address = Address(host, port, tls, proxy=proxy)
    if any("\r" in value or "\n" in value for value in headers.values()):
        raise ValueError("a header has a line break")
    return address, encode_head("POST" if request.body else "GET", target, headers)


def _shown(url: str) -> str:
    """The URL for an error message: without its fragment, and without a user name and password."""
    parts = urlsplit(urldefrag(url).url)
    return parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl()
