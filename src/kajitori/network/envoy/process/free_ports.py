"""Finds out whether Envoy could listen on a port. Envoy itself would only log that it cannot, and serve nothing."""

import socket

from kajitori.network.family import family_of


def listen_once(address: str, port: int, kind: socket.SocketKind = socket.SOCK_STREAM) -> None:
    """Raises OSError when nobody can listen there now."""
    with socket.socket(family_of(address).socket, kind) as probe:
        if ":" in address:  # Envoy has a socket for each family.
            probe.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        if kind == socket.SOCK_STREAM:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        probe.bind((address, port))
        if kind == socket.SOCK_STREAM:
            probe.listen(1)
