"""Creates listening sockets."""

import socket
from pathlib import Path

from kajitori.kit.system.sockets import unix_socket

BACKLOG = 1024


def own_socket(path: Path) -> socket.socket:
    """A Unix socket that only its owner may connect to, in the place of an earlier process's. Raises OSError."""
    path.unlink(missing_ok=True)
    made = unix_socket()
    try:
        made.bind(str(path))
        path.chmod(0o600)  # nobody can connect before it listens
        made.listen(BACKLOG)
    except OSError:
        made.close()
        raise
    return made


def tcp_socket(address: str, port: int) -> socket.socket:
    """Raises OSError."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    return socket.create_server((address, port), family=family, backlog=BACKLOG)
