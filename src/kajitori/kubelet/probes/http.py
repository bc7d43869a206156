"""One HTTP/1.1 GET, as a probe or a lifecycle hook makes it: no certificate check, few redirects.

It is as tolerant as Go's client: it accepts lines that end in LF alone, responses before the final one, relative
redirects.
"""

import asyncio
import socket
import ssl
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from functools import cache
from typing import Protocol
from urllib.parse import quote, urljoin, urlsplit

from kajitori.api.meta import Object
from kajitori.kit.addresses import with_port
from kajitori.kit.clock import Clock, within
from kajitori.kit.version import served_version

BODY_BYTES_MAX = 10 * 1024
HEADER_BYTES_MAX = 64 * 1024
REDIRECTS_MAX = 10
PROBE_AGENT = "kube-probe"
_IN_PATH = "/?%:@!$&'()*+,;=[]"
_PORTS = {"http": 80, "https": 443}


class Sender(Protocol):
    def write(self, data: bytes, /) -> None: ...

    def close(self) -> None: ...


Dial = Callable[[str, int, bool], Awaitable[tuple[asyncio.StreamReader, Sender]]]
"""Opens a connection to a host and port, with or without TLS."""


async def open_socket(
    host: str, port: int, is_tls: bool, connected: socket.socket | None = None
) -> tuple[asyncio.StreamReader, Sender]:
    """Open the streams of a new connection, or of a socket that is already `connected` to the host and port."""
    tls = _insecure() if is_tls else None
    if connected is None:
        return await asyncio.open_connection(host, port, ssl=tls, limit=HEADER_BYTES_MAX)
    name = host if is_tls else None
    return await asyncio.open_connection(sock=connected, ssl=tls, server_hostname=name, limit=HEADER_BYTES_MAX)


@dataclass(frozen=True, slots=True)
class Outcome:
    passed: bool
    message: str = ""
    warning: str = ""
    """A remark for an event although the probe passed."""


@dataclass(frozen=True, slots=True)
class HttpRequest:
    scheme: str
    host: str
    port: int
    path: str
    """The path with its query."""
    headers: tuple[tuple[str, str], ...] = ()
    agent: str = PROBE_AGENT
    dial: Dial = open_socket

    @property
    def address(self) -> str:
        return with_port(self.host, self.port)

    @property
    def url(self) -> str:
        return f"{self.scheme}://{self.address}{self.path}"

    def plain(self) -> HttpRequest:
        """The same request without TLS, and without credentials that are only for the server behind it."""
        headers = tuple((name, value) for name, value in self.headers if name.lower() != "authorization")
        return replace(self, scheme="http", headers=headers)


@dataclass(frozen=True, slots=True)
class HttpResponse:
    status: int
    location: str = ""
    body: str = ""
    """The beginning of the body, for redirects only."""


class ProbeError(Exception):
    """The probe could not be made, so it counts neither as passed nor as failed. `state` is upstream's word for it."""

    def __init__(self, message: str, state: str = "unknown") -> None:
        super().__init__(message)
        self.state = state


class UnknownPort(ProbeError):
    """A port name that the container does not have."""


@dataclass(slots=True)
class _Progress:
    in_body: bool = False


class BadResponse(Exception):
    """The server responded, but not in HTTP."""


class PlainResponse(BadResponse):
    """An HTTP response where TLS was expected."""


def resolve_port(port: int | str, container: Object) -> int:
    if isinstance(port, int):
        return port
    for declared in container.get("ports") or ():
        if declared.get("name") == port:
            return int(declared["containerPort"])
    if port.isdigit():
        return int(port)
    raise UnknownPort(f'strconv.Atoi: parsing "{port}": invalid syntax (the container declares no port with this name)')


def request_of(
    http: Object, container: Object, pod_ip: str, agent: str = PROBE_AGENT, dial: Dial = open_socket
) -> HttpRequest:
    headers = tuple((h["name"], h.get("value") or "") for h in http.get("httpHeaders") or ())
    path = quote((http.get("path") or "/").partition("#")[0], safe=_IN_PATH)
    return HttpRequest(
        (http.get("scheme") or "HTTP").lower(),
        http.get("host") or pod_ip,
        resolve_port(http["port"], container),
        path if path.startswith("/") else "/" + path,
        headers,
        agent,
        dial,
    )


@cache
def _insecure() -> ssl.SSLContext:
    """Cached, because making it takes longer than a probe. No certificate is checked, so weak ones are accepted too."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    return context


async def probe_http(request: HttpRequest, clock: Clock, timeout_s: float) -> Outcome:
    """Passes for a status from 200 to 399. Raises ProbeError if the response's body cannot be read."""
    progress = _Progress()
    try:
        return await within(clock, timeout_s, _follow(request, progress))
    except TimeoutError:
        if progress.in_body:
            why = "context deadline exceeded (Client.Timeout or context cancellation while reading body)"
            raise ProbeError(why, "failure") from None
        why = "context deadline exceeded (Client.Timeout exceeded while awaiting headers)"
        return Outcome(False, f'Get "{request.url}": {why}')
    except OSError as error:
        return Outcome(False, f'Get "{request.url}": dial tcp {request.address}: {describe(error)}')
    except BadResponse as error:
        return Outcome(False, f'Get "{request.url}": {error}')


def describe(error: OSError) -> str:
    """The error in the words of Go's system call errors."""
    if isinstance(error, ConnectionRefusedError):
        return "connect: connection refused"
    return f"connect: {(error.strerror or str(error)).lower()}"


async def _follow(first: HttpRequest, progress: _Progress) -> Outcome:
    """Follows redirects. One to another host counts as success, because a probe asks only its own container."""
    request = first
    for _ in range(REDIRECTS_MAX):
        response = await get(request, progress)
        if response.status in (301, 302, 303, 307, 308) and response.location:
            target = redirected(request, response.location)
            if target.host == first.host:
                request = target
                continue
        if 300 <= response.status < 400:
            return Outcome(True, warning=f"Probe terminated redirects, Response body: {response.body}")
        if 200 <= response.status < 300:
            return Outcome(True)
        return Outcome(False, f"HTTP probe failed with statuscode: {response.status}")
    return Outcome(False, f'Get "{request.url}": stopped after {REDIRECTS_MAX} redirects')


def redirected(request: HttpRequest, location: str) -> HttpRequest:
    """Raises BadResponse."""
    try:
        target = urlsplit(urljoin(request.url, location))
        scheme, host, port = target.scheme, target.hostname or "", target.port
    except ValueError:
        raise BadResponse(f'failed to parse Location header "{location}"') from None
    if scheme not in _PORTS:
        raise BadResponse(f'unsupported protocol scheme "{scheme}"')
    headers = request.headers
    if urlsplit(location).netloc:
        # A Host header that the user has set belongs to the first address only.
        headers = tuple((name, value) for name, value in headers if name.lower() != "host")
    path = (target.path or "/") + (f"?{target.query}" if target.query else "")
    return replace(request, scheme=scheme, host=host, port=port or _PORTS[scheme], path=path, headers=headers)


async def get(request: HttpRequest, progress: _Progress | None = None) -> HttpResponse:
    """Raises BadResponse and OSError. With `progress` it reads the body too, and may raise ProbeError."""
    for name, value in request.headers:
        if any(character < " " and character != "\t" for character in value):
            raise BadResponse(f'net/http: invalid header field value for "{name}"')
    try:
        reader, writer = await request.dial(request.host, request.port, request.scheme == "https")
    except ssl.SSLError as error:
        # OpenSSL's reasons for a server that responds to the TLS handshake in plain text.
        if error.reason in ("WRONG_VERSION_NUMBER", "HTTP_REQUEST", "RECORD_LAYER_FAILURE"):
            raise PlainResponse("http: server gave HTTP response to HTTPS client") from None
        raise BadResponse(f"tls: {(error.reason or str(error)).replace('_', ' ').lower()}") from None
    except ValueError:  # the host is no valid name
        raise BadResponse(f"dial tcp: lookup {request.host}: no such host") from None
    try:
        writer.write(_head(request))
        return await _respond(reader, progress)
    except ValueError, asyncio.LimitOverrunError:
        raise BadResponse("net/http: HTTP/1.x transport connection broken: malformed HTTP response") from None
    finally:
        writer.close()


async def _respond(reader: asyncio.StreamReader, progress: _Progress | None) -> HttpResponse:
    """Returns the final response; others, such as 103 Early Hints, may come before it. Lines may end in LF alone."""
    while True:
        first = (await reader.readline()).decode("latin-1")
        if not first:
            raise BadResponse("EOF")
        version, _, rest = first.strip().partition(" ")
        if not version.startswith("HTTP/"):
            raise ValueError(first)
        status, headers, size = int(rest.split(" ", 1)[0]), dict[str, str](), len(first)
        while (line := (await reader.readline()).decode("latin-1")).strip():
            name, _, value = line.partition(":")
            headers[name.strip().lower()] = value.strip()
            size += len(line)
            if size > HEADER_BYTES_MAX:
                raise ValueError("the response headers are too long")
        if status == 101 or status >= 200:
            length = min(BODY_BYTES_MAX, int(headers.get("content-length") or 0)) if 300 <= status < 400 else 0
            body = await reader.read(length) if length else b""
            if progress is not None and 200 <= status != 204 and not 300 <= status < 400:
                progress.in_body = True
                await _read_body(reader, headers)
            return HttpResponse(status, headers.get("location", ""), body.decode(errors="replace"))


async def _read_body(reader: asyncio.StreamReader, headers: dict[str, str]) -> None:
    """Reads as much of a body as upstream does. Raises ProbeError if it breaks off."""
    left = BODY_BYTES_MAX
    length = None if "content-length" not in headers else int(headers["content-length"])
    try:
        if headers.get("transfer-encoding", "").lower() == "chunked":
            while left > 0 and (size := int((await reader.readline()).partition(b";")[0], 16)):
                left -= len(await reader.readexactly(min(size + 2, left)))
        elif length is not None:
            await reader.readexactly(min(length, left))
        else:
            while left > 0 and (data := await reader.read(left)):
                left -= len(data)
    except EOFError, OSError, ValueError:
        raise ProbeError("unexpected EOF", "failure") from None


def user_agent(name: str) -> str:
    """`kube-probe` -> `kube-probe/1.36`."""
    return f"{name}/{'.'.join(served_version().lstrip('v').split('.')[:2])}"


def _head(request: HttpRequest) -> bytes:
    given = {name.lower() for name, _ in request.headers}
    headers = list(request.headers)
    if "host" not in given:
        headers.append(("Host", request.address))
    if "user-agent" not in given:
        headers.append(("User-Agent", user_agent(request.agent)))
    if "accept" not in given:
        headers.append(("Accept", "*/*"))
    headers.append(("Connection", "close"))
    lines = [f"GET {request.path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers if value)]
    return ("\r\n".join(lines) + "\r\n\r\n").encode()
