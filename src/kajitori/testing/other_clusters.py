"""Blocks connections from this process to API servers that are not a test's.

Changing the default cluster does not reach a client that was created earlier, or a library that connects to
`kubernetes.default.svc` whenever a service account token is mounted.
"""

import socket
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
from unittest.mock import patch
from urllib.parse import urlsplit

from kajitori.api.yaml_documents import YamlError, load_yaml
from kajitori.client.kubeconfig_paths import home_kubeconfig, listed_kubeconfigs
from kajitori.cluster.datadir.locations import default_data_dir
from kajitori.kit.encodings import read_text

Address = tuple[str, int]

_IN_CLUSTER = ("kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local")


def other_servers(environment: Mapping[str, str]) -> set[Address]:
    """The API servers of the developer's kubeconfigs, of this machine's cluster and of the pod that we run in."""
    files = listed_kubeconfigs(environment)
    with suppress(RuntimeError):  # a user without a home directory
        files.append(home_kubeconfig(Path.home()))
    with suppress(RuntimeError):
        files.append(default_data_dir() / "kubeconfig")
    found = {(name, 443) for name in _IN_CLUSTER}
    for file in files:
        # A file that cannot be read leads no client anywhere.
        with suppress(OSError, RuntimeError, ValueError, YamlError, LookupError, TypeError, AttributeError):
            for entry in load_yaml(read_text(file.expanduser()))["clusters"]:
                found.add(_address(entry["cluster"].get("server", "")))
    host, port = environment.get("KUBERNETES_SERVICE_HOST", ""), environment.get("KUBERNETES_SERVICE_PORT", "443")
    if host and port.isdecimal():
        found.add((host, int(port)))
    return found


def _address(server: str) -> Address:
    url = urlsplit(server)
    return url.hostname or "", url.port or (80 if url.scheme == "http" else 443)


@contextmanager
def blocked(others: Collection[Address], own: Callable[[], Iterable[str]]) -> Iterator[None]:
    """Connections to `others` raise PermissionError. `own` returns the URLs of test clusters, which may have got the
    port of a cluster that no longer exists."""
    resolve, connect = socket.getaddrinfo, socket.socket.connect

    def check(host: object, port: object) -> None:
        address = (str(host).lower(), int(str(port)) if str(port).isdecimal() else 0)
        if address in others and address not in map(_address, own()):
            raise PermissionError(
                f"{host}:{port} is the API server of another cluster, not the test's: create the client inside "
                "the test or a fixture, from KUBECONFIG"
            )

    def checked_resolve(host: Any, port: Any, *more: Any, **named: Any) -> Any:
        check(host, port)
        return resolve(host, port, *more, **named)

    def checked_connect(self: socket.socket, address: Any) -> None:
        if isinstance(address, tuple):
            check(*address[:2])
        connect(self, address)

    with patch.object(socket, "getaddrinfo", checked_resolve), patch.object(socket.socket, "connect", checked_connect):
        yield
