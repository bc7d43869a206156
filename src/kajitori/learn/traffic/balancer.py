"""Chooses the endpoint of each simulated request."""

import random
from dataclasses import dataclass

from kajitori.kit.cache import BoundedCache
from kajitori.learn.traffic.responses import Affinity, Destination, Endpoint, Response

SESSIONS_MAX = 4096
"""Beyond this number of pairs of a client and a Service, the longest unused one loses its affinity."""


@dataclass(frozen=True, slots=True)
class _Session:
    endpoint: Endpoint
    used_s: float


class Balancer:
    """Remembers the endpoint that each client of a Service with session affinity has got."""

    def __init__(self) -> None:
        self._random = random.Random()
        self._sessions: BoundedCache[tuple[str, str], _Session] = BoundedCache(SESSIONS_MAX)

    def choose(self, found: Destination, count: int, *, client: str, now_s: float) -> list[Response]:
        """The responses to `count` requests from one address."""
        if found.affinity is None:
            return found.send(count, self._random)
        endpoint = self._choose_endpoint(found.affinity, client, now_s)
        return [found.responses[found.affinity.endpoints.index(endpoint)]] * count

    def _choose_endpoint(self, affinity: Affinity, client: str, now_s: float) -> Endpoint:
        """Returns the client's last endpoint if that is still valid. As in kube-proxy, a request renews the timeout."""
        session = self._sessions.use((affinity.service_port, client))
        if session and session.endpoint in affinity.endpoints and now_s - session.used_s < affinity.timeout_s:
            endpoint = session.endpoint
        else:
            endpoint = self._random.choice(affinity.endpoints)
        self._sessions[affinity.service_port, client] = _Session(endpoint, now_s)
        return endpoint
