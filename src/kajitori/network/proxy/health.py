"""Reports whether this node has up-to-date rules for Services: kube-proxy's /healthz and /livez (port 10256), with its
JSON."""

import json
from collections.abc import Awaitable, Callable, Collection
from http import HTTPStatus

from kajitori.api.meta import Object, spec_of
from kajitori.api.times import timestamp
from kajitori.kit.clock import Clock
from kajitori.kit.http_messages import Request, Response
from kajitori.kit.series import Counter
from kajitori.network.family import IPV4, IPFamily

LATE_AFTER_S = 60.0
"""A change that has waited this long counts as stuck (kube-proxy: twice its syncPeriod)."""
_LEAVING = "ToBeDeletedByClusterAutoscaler"
_HEADERS = {"X-Content-Type-Options": "nosniff"}


class ProxyHealth:
    """Tracks whether changes of Services reach the kernel in time, for /healthz and /livez."""

    def __init__(
        self, clock: Clock, node: Callable[[], Object | None], families: Collection[IPFamily] = (IPV4,)
    ) -> None:
        """`node` returns this node's object: load balancers must avoid a node that is about to be removed."""
        self._clock = clock
        self._node = node
        self._waiting_since_s: dict[IPFamily, float] = {}
        self._updated_at_s = dict.fromkeys(families, 0.0)

    def queued(self, family: IPFamily = IPV4) -> None:
        """Note that a change waits for the kernel. Only the time of the oldest waiting change is kept."""
        self._waiting_since_s.setdefault(family, self._clock.monotonic())

    def updated(self, family: IPFamily = IPV4) -> None:
        self._waiting_since_s.pop(family, None)
        self._updated_at_s[family] = self._clock.now()

    @property
    def is_healthy(self) -> bool:
        return all(map(self._is_on_time, self._updated_at_s))

    def _is_on_time(self, family: IPFamily) -> bool:
        since_s = self._waiting_since_s.get(family)
        return since_s is None or self._clock.monotonic() - since_s < LATE_AFTER_S

    @property
    def node_is_eligible(self) -> bool:
        """Whether load balancers may use this node: it is not being deleted, or removed by the cluster autoscaler."""
        node = self._node()
        if node is None or node["metadata"].get("deletionTimestamp"):
            return False
        return all(taint.get("key") != _LEAVING for taint in spec_of(node).get("taints") or ())

    def page(self, counter: Counter, *, of_node: bool) -> Callable[[Request], Awaitable[Response]]:
        """Return the request handler for /healthz (`of_node`) or /livez. `counter` counts its responses.

        /healthz also fails while the node is being removed.
        """

        async def respond(_: Request) -> Response:
            healthy = self.is_healthy and (not of_node or self.node_is_eligible)
            now_s = self._clock.now()
            # Like kube-proxy, a healthy proxy reports the current time as that of its last update.
            updated = timestamp(now_s if healthy else max(self._updated_at_s.values()))
            document: Object = {"lastUpdated": updated, "currentTime": timestamp(now_s)}
            if of_node:
                document["nodeEligible"] = self.node_is_eligible
            document |= {"healthy": self.is_healthy}
            document["status"] = {
                family.name: {"lastUpdated": timestamp(updated_at_s), "healthy": self._is_on_time(family)}
                for family, updated_at_s in self._updated_at_s.items()
            }
            status = HTTPStatus.OK if healthy else HTTPStatus.SERVICE_UNAVAILABLE
            counter.add(str(status.value))
            return Response(json.dumps(document, separators=(",", ":")).encode(), "application/json", status, _HEADERS)

        return respond
