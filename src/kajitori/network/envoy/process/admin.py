"""Envoy's administration interface, on a socket that only root can reach."""

import asyncio
import json
from pathlib import Path

from kajitori.kit.clock import Clock, within
from kajitori.kit.http_parser import BadMessage, fetch
from kajitori.kit.system.sockets import short_path
from kajitori.network.errors import NetworkError

ADMIN_SOCKET, OLD_ADMIN_SOCKET = "admin.sock", "admin-before.sock"
_RESPONSE_BYTES_MAX = 1 << 26
_TIMEOUT_S = 30.0
"""Envoy does not respond while it reads a change, and needs a second for each thousand Services."""


class Admin:
    """Every request raises NetworkError or OSError when Envoy does not respond to it."""

    def __init__(self, directory: Path, clock: Clock, socket: str = ADMIN_SOCKET) -> None:
        self._directory = directory
        self._socket = socket
        self._clock = clock

    async def is_ready(self) -> bool:
        """Whether every listener has been set up."""
        try:
            return (await self._ask("/ready"))[0] == 200
        except OSError, NetworkError:
            return False

    async def listeners(self) -> dict[str, int]:
        """The ports on which Envoy listens, by the listener's name."""
        found = json.loads(await self._text("/listeners?format=json"))
        return {
            listener["name"]: listener["local_address"]["socket_address"]["port_value"]
            for listener in found.get("listener_statuses") or ()
        }

    async def metrics(self, word: str = "") -> str:
        """All metrics of Envoy, or those with a word in their names, in Prometheus's format."""
        return await self._text("/stats/prometheus?usedonly" + (f"&filter={word}" if word else ""))

    async def reopen_logs(self) -> None:
        await self._text("/reopen_logs", "POST")

    async def drain(self) -> None:
        """Take no more connections, and ask clients to close those that they have."""
        await self._text("/healthcheck/fail", "POST")
        await self._text("/drain_listeners", "POST")

    async def connections(self) -> int:
        """The number of clients' HTTP connections."""
        lines = (await self._text("/stats?filter=downstream_cx_active")).splitlines()
        of_clients = (line for line in lines if line.startswith("http.") and not line.startswith("http.admin."))
        return sum(int(line.rpartition(": ")[2]) for line in of_clients)

    async def _text(self, path: str, method: str = "GET") -> str:
        status, body = await self._ask(path, method)
        if status != 200:
            raise NetworkError(f"Envoy responded to {path} with {status}")
        return body.decode(errors="replace")

    async def _ask(self, path: str, method: str = "GET") -> tuple[int, bytes]:
        return await within(self._clock, _TIMEOUT_S, self._exchange(path, method))

    async def _exchange(self, path: str, method: str) -> tuple[int, bytes]:
        with short_path(self._directory / self._socket) as alias:
            connection = await asyncio.open_unix_connection(alias)
        try:
            response = await fetch(connection, method, "admin", path, _RESPONSE_BYTES_MAX)
        except BadMessage as error:
            raise NetworkError(f"Envoy's response to {path} is invalid: {error}") from None
        if not response.is_complete:
            raise NetworkError(f"Envoy's response to {path} is too long")
        return response.status, bytes(response.body)
