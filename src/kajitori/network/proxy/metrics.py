"""Metrics of the proxy, under kube-proxy's names."""

from collections.abc import Callable, Collection
from dataclasses import dataclass

from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Metrics, Sample
from kajitori.kit.series import Counter, Histogram
from kajitori.network.family import IPV4, IPFamily

_SYNC = "kubeproxy_sync_proxy_rules"
_BOUNDS_S = tuple(0.001 * 2**step for step in range(15))


@dataclass(slots=True)
class FamilyMetrics:
    """Plain numbers, which get names and labels only at a scrape."""

    failures: int = 0
    forgotten_flows: int = 0
    synced_at_s: float = 0.0
    queued_at_s: float = 0.0


class ProxyMetrics:
    def __init__(self, clock: Clock, families: Collection[IPFamily] = (IPV4,)) -> None:
        self._clock = clock
        self._syncs = Histogram(f"{_SYNC}_duration_seconds", "Latency of rule syncs.", "ip_family", _BOUNDS_S)
        self.healthz = Counter("kubeproxy_proxy_healthz_total", "Responses of /healthz by status.", "code")
        self.livez = Counter("kubeproxy_proxy_livez_total", "Responses of /livez by status.", "code")
        self.service_changes = 0
        self.endpoint_changes = 0
        self.of = {family: FamilyMetrics() for family in families}

    def queued(self, family: IPFamily = IPV4) -> None:
        self.of[family].queued_at_s = self._clock.now()

    def synced(self, duration_s: float, family: IPFamily = IPV4) -> None:
        self._syncs.add(duration_s, family.name)
        self.of[family].synced_at_s = self._clock.now()

    def register(self, metrics: Metrics) -> None:
        """Add the proxy's metrics, under kube-proxy's names."""

        def by_family(read: Callable[[FamilyMetrics], float]) -> Callable[[], list[Sample]]:
            return lambda: [({"ip_family": family.name}, read(numbers)) for family, numbers in self.of.items()]

        metrics.register(self._syncs.family, self.healthz.family, self.livez.family)
        last, queued = f"{_SYNC}_last_timestamp_seconds", f"{_SYNC}_last_queued_timestamp_seconds"
        metrics.gauge(last, "Time of the last rule sync.", by_family(lambda n: n.synced_at_s))
        metrics.gauge(queued, "Time when a rule sync was last queued.", by_family(lambda n: n.queued_at_s))
        changes = {"service": lambda: self.service_changes, "endpoint": lambda: self.endpoint_changes}
        for kind, read in changes.items():
            name = f"{_SYNC}_{kind}_changes_total"
            metrics.counter(name, f"Changes of {kind}s.", lambda read=read: [({}, read())])  # type: ignore[misc]
        failures, flows = (
            f"{_SYNC}_nftables_sync_failures_total",
            "kubeproxy_conntrack_reconciler_deleted_entries_total",
        )
        metrics.counter(failures, "Rule syncs that the kernel rejected.", by_family(lambda n: n.failures))
        metrics.counter(flows, "Conntrack flows to deleted endpoints.", by_family(lambda n: n.forgotten_flows))
