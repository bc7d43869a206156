"""Checks that something listens at the address of `--local-registry`."""

import socket
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from urllib.parse import urlsplit

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.sandbox import this_sandbox
from kajitori.cluster.host.port_probe import CONNECT_LIMIT_S
from kajitori.cluster.sandbox.control import host_socket
from kajitori.kit.console import warn


def warn_of_absent_registry(layout: Layout, host: str) -> None:
    """This is no error, because a script may start its registry after the cluster."""
    if not _is_listening(host, partial(host_socket, layout.sandbox) if this_sandbox() else socket.socket):
        warn(
            f"--local-registry {host}: nothing listens there, so pushes and pulls will fail: start that registry, or "
            "let the cluster run one with `--local-registry= --registry`"
        )


def _is_listening(host: str, new_socket: Callable[[int, int], socket.socket]) -> bool:
    url = urlsplit(f"//{host}")
    try:
        ports = [url.port] if url.port else [443, 80]
        found = [each for port in ports for each in socket.getaddrinfo(url.hostname, port, type=socket.SOCK_STREAM)]
    except OSError, ValueError:
        return False
    for family, kind, _, _, address in found:
        with suppress(OSError), new_socket(family, kind) as probe:
            probe.settimeout(CONNECT_LIMIT_S)
            probe.connect(address)
            return True
    return False
