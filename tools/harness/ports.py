"""Ports for the servers of tests and benchmarks, which run in several processes at once."""

import itertools
import os
import socket
import sys

PORTS = range(20_000, 25_000)
"""Below those of `kajitori.kit.ports`, node ports and ephemeral ports, so nobody takes a stopped server's port."""
RESERVATIONS_MAX = 200

_candidates = itertools.islice(itertools.cycle(PORTS), os.getpid() * 97 % len(PORTS), None)
_reservations: list[socket.socket] = []


def free_port() -> int:
    """A port that is unused for TCP and UDP. No other caller gets it while it is among our latest reservations."""
    for port in itertools.islice(_candidates, len(PORTS)):
        reservation = socket.socket(socket.AF_UNIX) if sys.platform == "linux" else socket.socket()
        try:
            reservation.bind(
                f"\0kajitori-test-port-{port}" if sys.platform == "linux" else ("127.0.0.1", port - len(PORTS))
            )
            for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
                with socket.socket(type=kind) as probe:
                    probe.bind(("", port))
        except OSError:
            reservation.close()
            continue
        _reservations.append(reservation)
        if len(_reservations) > RESERVATIONS_MAX:
            _reservations.pop(0).close()
        return port
    raise OSError(f"all ports from {PORTS[0]} to {PORTS[-1]} are in use")
