"""Chooses the proxy for a server by Go's rules (`httpproxy`), and opens tunnels through it."""

import asyncio
import re
import socket
import ssl
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from ipaddress import ip_address, ip_network
from typing import Any, Self, cast
from urllib.parse import unquote, urlsplit

from kajitori.client.basic_auth import basic_authorization
from kajitori.client.trusted_cas import trusting, trusting_any_server
from kajitori.kit.addresses import with_port

PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}
_CONNECT_S = 60
_HEAD_BYTES_MAX = 64 << 10


@dataclass(frozen=True, slots=True)
class Proxy:
    """An HTTP, HTTPS or SOCKS5 proxy. The proxy resolves the server's name. Both ways to connect raise OSError."""

    scheme: str
    host: str
    port: int
    username: str
    password: str = field(repr=False)
    cas: bytes = field(default=b"", repr=False)
    is_insecure: bool = False
    """Whether to skip verifying an `https` proxy's certificate. Otherwise `cas` and the host's CAs are trusted."""

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse a proxy's URL. Raises ValueError, without the text: it may have a password."""
        with suppress(ValueError):
            url = urlsplit(text)
            if url.scheme in PORTS and url.hostname:
                port = url.port or PORTS[url.scheme]
                return cls(url.scheme, url.hostname, port, unquote(url.username or ""), unquote(url.password or ""))
        raise ValueError("the proxy's URL is invalid: write http://, https:// or socks5://, and HOST:PORT")

    @property
    def is_socks(self) -> bool:
        return self.scheme.startswith("socks")

    @property
    def authorization(self) -> str:
        return basic_authorization(self.username, self.password)

    def tls(self) -> ssl.SSLContext | None:
        """The context for connecting to an `https` proxy. kubectl trusts the cluster's CA for the proxy too."""
        if self.scheme != "https":
            return None
        return trusting_any_server() if self.is_insecure else trusting(self.cas, with_host_cas=True)

    async def open_tunnel(self, host: str, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Open asyncio's streams to a server through the proxy."""
        from python_socks.async_.asyncio.v2 import Proxy as Connector

        with self._naming_errors(), ExitStack() as on_failure:
            if self.is_socks:
                stream = await Connector(**self._socks_arguments()).connect(host, port)
                return stream.reader, stream.writer
            async with asyncio.timeout(_CONNECT_S):
                reader, writer = await asyncio.open_connection(self.host, self.port, ssl=self.tls())
                on_failure.callback(writer.transport.abort)
                writer.write(self._connect_request(host, port))
                response = _ConnectResponse()
                # One byte at a time, because everything after the response's head belongs to the tunnel.
                while not response.is_complete:
                    response.feed(await reader.read(1))
            # The tunnel is open, so cancel the cleanup.
            on_failure.pop_all()
            return reader, writer

    def connect(self, host: str, port: int, tls: ssl.SSLContext | None, name: str, timeout_s: float) -> socket.socket:
        """Open a blocking socket to a server through the proxy.

        With `tls`, the server needs a certificate for `name`.
        """
        from python_socks.sync.v2 import Proxy as Connector
        from python_socks.sync.v2._stream import SyncSocketStream  # the standard library has no TLS within TLS

        with ExitStack() as on_failure:
            with self._naming_errors():
                if self.is_socks:
                    stream = Connector(**self._socks_arguments()).connect(host, port, timeout=timeout_s)
                    on_failure.callback(stream.close)
                else:
                    stream = SyncSocketStream(socket.create_connection((self.host, self.port), timeout_s))
                    if to_proxy := self.tls():
                        stream = stream.start_tls(self.host, to_proxy)
                    on_failure.callback(stream.close)
                    stream.write(self._connect_request(host, port))
                    response = _ConnectResponse()
                    # One byte at a time, because everything after the response's head belongs to the tunnel.
                    while not response.is_complete:
                        response.feed(stream.read(1))
            stream = stream.start_tls(name, tls) if tls else stream
            # The tunnel is open, so cancel the cleanup.
            on_failure.pop_all()
        return cast(socket.socket, stream.socket)

    def _connect_request(self, host: str, port: int) -> bytes:
        lines = [f"CONNECT {with_port(host, port)} HTTP/1.1", f"Host: {with_port(host, port)}"]
        if self.authorization:
            lines.append(f"Proxy-Authorization: {self.authorization}")
        return ("\r\n".join(lines) + "\r\n\r\n").encode()

    def _socks_arguments(self) -> dict[str, Any]:
        from python_socks import ProxyType

        return {
            "proxy_type": ProxyType.SOCKS5,
            "host": self.host,
            "port": self.port,
            "username": self.username or None,
            "password": self.password or None,
            "rdns": True,
        }

    @contextmanager
    def _naming_errors(self) -> Iterator[None]:
        """Turn a failure within the block into an OSError whose message names this proxy."""
        from python_socks import ProxyConnectionError, ProxyError, ProxyTimeoutError

        try:
            yield
        except (ProxyError, ProxyConnectionError, ProxyTimeoutError, OSError) as error:
            raise OSError(f"the proxy {self.scheme}://{with_port(self.host, self.port)} failed: {error}") from error


class _ConnectResponse:
    """An HTTP proxy's response. It is fed single bytes, because what follows its head belongs to the tunnel."""

    def __init__(self) -> None:
        self._head = bytearray()
        self.is_complete = False

    def feed(self, byte: bytes) -> None:
        """Add one byte. Raises OSError if the response is a rejection, is cut off, or is too long."""
        self._head += byte
        if not byte or len(self._head) > _HEAD_BYTES_MAX:
            raise OSError("its response to CONNECT is incomplete or too long")
        self.is_complete = self._head.endswith((b"\n\r\n", b"\n\n"))
        if self.is_complete and not re.match(rb"HTTP/1\.\d +200\b", self._head):
            raise OSError(f"it responded with {self._head.splitlines()[0][:100].decode('latin-1')!r}")


def proxy_from_environment(server: str, environment: Mapping[str, str]) -> str:
    """The URL of the proxy; empty for a direct connection."""

    def variable(name: str) -> str:
        return environment.get(name.upper()) or environment.get(name, "")

    url = urlsplit(server)
    proxy, port = variable(f"{url.scheme}_proxy"), url.port or PORTS.get(url.scheme, 0)
    # Loopback addresses never go through a proxy, as in Go.
    exceptions = ("127.0.0.0/8", "::1", *variable("no_proxy").lower().split(","))
    if not proxy or url.hostname == "localhost":
        return ""
    if any(_matches(entry.strip(), url.hostname or "", port) for entry in exceptions):
        return ""
    return proxy if "://" in proxy else f"http://{proxy}"


def _matches(entry: str, host: str, port: int) -> bool:
    """Whether an entry of NO_PROXY covers a host and port.

    An entry is `*`, a CIDR, or an IP or a domain with an optional port. A leading dot means only subdomains.
    """
    # Remove the port if it is the wanted one. An entry with another port keeps it, and so matches nothing below.
    if entry.count(":") == 1 or entry.startswith("["):
        entry = entry.removesuffix(f":{port}").strip("[]")
    if not entry:
        return False
    if entry == "*":
        return True
    try:
        address = ip_address(host)
    except ValueError:  # the host is a name, so the entry is compared as a domain
        domain = entry.removeprefix("*.").removeprefix(".")
        return host == entry or host.endswith(f".{domain}")
    with suppress(ValueError):
        return address in ip_network(entry, strict=False)
    return False
