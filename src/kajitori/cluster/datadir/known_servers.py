"""The API servers that a joined machine knows: asks them whether they are ready and who else there is, and remembers
them in a file."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from kajitori.api.kinds.coordination import LEASE
from kajitori.client.http import DirectClient, HttpClient
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.client.servers import NAMESPACE, SELECTOR, is_address, servers_of
from kajitori.client.transport import TransportSettings
from kajitori.kit.clock import Clock, within
from kajitori.kit.files import replace_file

RESPONSE_S, RESPONSE_MAX_S = 2.1, 10.0
"""The limit for a response. A server without its store says so after two seconds. Where responses usually take long,
since a machine is overloaded, the limit is `SLACK` times as long as they take."""
SLACK, FADING = 4.0, 0.9
READY = "/readyz?exclude=etcd&exclude=etcd-readiness"
"""A server whose memory follows the store has a store that responds, so that one query to the store is enough."""
CERTIFIED = "127.0.0.1"
"""A name in the certificates of all API servers, so that one name fits every address."""


class KnownServers:
    """`access` is this machine's identity; its server is not used."""

    def __init__(self, access: ClusterAccess, clock: Clock) -> None:
        self._access = access
        self._clock = clock
        self._clients: dict[str, HttpClient] = {}
        self._usual_s = 0.0
        """The time of the slowest response; each faster one brings it down a little."""

    async def is_ready(self, server: str) -> bool:
        """A server that rejects the request still serves: only its own errors count."""
        limit_s = min(max(RESPONSE_S, SLACK * self._usual_s), RESPONSE_MAX_S)
        began_s = self._clock.monotonic()
        try:
            status, _, _ = await within(self._clock, limit_s, self._client(server).raw("GET", READY))
        except TimeoutError, Disconnected:
            return False
        self._usual_s = max(self._clock.monotonic() - began_s, FADING * self._usual_s)
        return status < 500

    async def listed(self, server: str) -> Sequence[str]:
        """All servers, as this one knows them. Raises StatusError, Disconnected."""
        found = await self._client(server).list(LEASE, NAMESPACE, label_selector=SELECTOR)
        return sorted(servers_of(found.items))

    async def headers(self, server: str) -> Mapping[str, str]:
        """The headers of a response, whatever its status. Raises Disconnected."""
        return (await self._client(server).raw("GET", "/version"))[1]

    async def close(self) -> None:
        for client in self._clients.values():
            await client.close()

    def _client(self, server: str) -> HttpClient:
        if server not in self._clients:
            access = replace(self._access, server=f"https://{server}", tls_server_name=CERTIFIED, socket="")
            settings = TransportSettings(connections=2, timeout_s=RESPONSE_MAX_S)
            self._clients[server] = DirectClient(access, self._clock, "kajitori-switch", settings)
        return self._clients[server]


def read_servers(path: Path) -> tuple[str, ...]:
    """The remembered servers; none when the file is missing or broken."""
    try:
        found = json.loads(path.read_text())
    except OSError, ValueError:
        return ()
    if not isinstance(found, list):
        return ()
    return tuple(server for server in found if isinstance(server, str) and is_address(server))


def write_servers(path: Path, servers: Sequence[str]) -> None:
    """Raises OSError."""
    replace_file(path, json.dumps(list(servers)).encode())
