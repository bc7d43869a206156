"""Chooses the proxy for a server by Go's rules (`httpproxy`), and opens tunnels through it with python-socks."""

import asyncio
import socket
import ssl
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from ipaddress import ip_address, ip_network
from typing import Any, Self, cast
from urllib.parse import unquote, urlsplit

from kajitori.client.trusted_cas import trusting
from kajitori.kit.addresses import with_port

PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}


@dataclass(frozen=True, slots=True)
class Proxy:
    """The proxy resolves the server's name. Both ways to connect raise OSError."""

    scheme: str
    host: str
    port: int
    username: str
    password: str = field(repr=False)
    cas: bytes = field(default=b"", repr=False)
    is_insecure: bool = False
    """These two are for TLS to an `https` proxy."""

    @classmethod
    def parse(cls, text: str) -> Self:
        """Raises ValueError, without the text: it may have a password."""
        with suppress(ValueError):
            url = urlsplit(text)
            if url.scheme in PORTS and url.hostname:
                port = url.port or PORTS[url.scheme]
                return cls(url.scheme, url.hostname, port, unquote(url.username or ""), unquote(url.password or ""))
        raise ValueError("the proxy's URL is invalid: write http://, https:// or socks5://, and HOST:PORT")

    async def open_tunnel(self, host: str, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        from python_socks.async_.asyncio.v2 import Proxy as Connector

        with self._naming_errors():
            stream = await Connector(**self._arguments()).connect(host, port)
        return stream.reader, stream.writer

    def connect(self, host: str, port: int, tls: ssl.SSLContext | None, name: str, timeout_s: float) -> socket.socket:
        """A blocking socket. With `tls`, the server needs a certificate for `name`."""
        from python_socks.sync.v2 import Proxy as Connector

        with self._naming_errors():
            stream = Connector(**self._arguments()).connect(host, port, timeout=timeout_s)
        try:
            return cast(socket.socket, (stream.start_tls(name, tls) if tls else stream).socket)
        except BaseException:
            stream.close()
            raise

    def _arguments(self) -> dict[str, Any]:
        from python_socks import ProxyType

        return {
            "proxy_type": ProxyType.SOCKS5 if self.scheme.startswith("socks") else ProxyType.HTTP,
            "host": self.host,
            "port": self.port,
            "username": self.username or None,
            "password": self.password or None,
            "rdns": True,
            "proxy_ssl": self._tls() if self.scheme == "https" else None,
        }

    def _tls(self) -> ssl.SSLContext:
        """kubectl trusts the cluster's CA for the proxy too."""
        context = trusting(self.cas)
        context.load_default_certs()
        if self.is_insecure:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        return context

    @contextmanager
    def _naming_errors(self) -> Iterator[None]:
        from python_socks import ProxyConnectionError, ProxyError, ProxyTimeoutError

        try:
            yield
        except (ProxyError, ProxyConnectionError, ProxyTimeoutError, OSError) as error:
            raise OSError(f"the proxy {self.scheme}://{with_port(self.host, self.port)} failed: {error}") from error


def proxy_from_environment(server: str, environment: Mapping[str, str]) -> str:
    """The URL of the proxy; empty for a direct connection."""

    def variable(name: str) -> str:
        return environment.get(name.upper()) or environment.get(name, "")

    url = urlsplit(server)
    proxy, port = variable(f"{url.scheme}_proxy"), url.port or PORTS.get(url.scheme, 0)
    exceptions = ("127.0.0.0/8", "::1", *variable("no_proxy").lower().split(","))
    if not proxy or url.hostname == "localhost":
        return ""
    if any(_matches(entry.strip(), url.hostname or "", port) for entry in exceptions):
        return ""
    return proxy if "://" in proxy else f"http://{proxy}"


def _matches(entry: str, host: str, port: int) -> bool:
    """An entry is `*`, a CIDR, or an IP or a domain with an optional port. A leading dot means only subdomains."""
    if entry.count(":") == 1 or entry.startswith("["):
        entry = entry.removesuffix(f":{port}").strip("[]")
    if entry in ("", "*"):
        return bool(entry)
    try:
        address = ip_address(host)
    except ValueError:
        return host == entry or host.endswith("." + entry.removeprefix("*.").removeprefix("."))
    with suppress(ValueError):
        return address in ip_network(entry, strict=False)
    return False
