"""A connection of `http.client` that takes a proxy, and a name for TLS other than its host."""

import http.client
import ssl
from urllib.parse import urlsplit

from kajitori.client.proxies import PORTS, Proxy


class BlockingConnection(http.client.HTTPConnection):
    """A connection to the server of a URL, directly or through a proxy. `tls` is used if the URL is https."""

    def __init__(self, url: str, tls: ssl.SSLContext, proxy: Proxy | None, timeout_s: float, name: str = "") -> None:
        parts = urlsplit(url)
        self.default_port = PORTS[parts.scheme]
        super().__init__(parts.hostname or "", parts.port or self.default_port, timeout=timeout_s)
        self._tls = tls if parts.scheme == "https" else None
        self._proxy = proxy
        self._timeout_s = timeout_s
        self._name = name or self.host

    def connect(self) -> None:
        if self._proxy is not None:
            self.sock = self._proxy.connect(self.host, self.port, self._tls, self._name, self._timeout_s)
            return
        super().connect()
        if self._tls is not None:
            self.sock = self._tls.wrap_socket(self.sock, server_hostname=self._name)
