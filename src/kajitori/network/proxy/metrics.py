"""Metrics of the proxy, under kube-proxy's names."""

from collections.abc import Collection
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
        """Add the proxy's metrics, under kube-proxy's names. Each function given here is called at every scrape."""
        # `.family` is Prometheus's metric family (all series of one name), and has nothing to do with IP families.
        metrics.register(self._syncs.family, self.healthz.family, self.livez.family)
        metrics.gauge(
            f"{_SYNC}_last_timestamp_seconds",
            "Time of the last rule sync.",
            lambda: self._per_ip_family("synced_at_s"),
        )
        metrics.gauge(
            f"{_SYNC}_last_queued_timestamp_seconds",
            "Time when a rule sync was last queued.",
            lambda: self._per_ip_family("queued_at_s"),
        )
        metrics.counter(f"{_SYNC}_service_changes_total", "Changes of services.", lambda: [({}, self.service_changes)])
        metrics.counter(
            f"{_SYNC}_endpoint_changes_total", "Changes of endpoints.", lambda: [({}, self.endpoint_changes)]
        )
        metrics.counter(
            f"{_SYNC}_nftables_sync_failures_total",
            "Rule syncs that the kernel rejected.",
            lambda: self._per_ip_family("failures"),
        )
        metrics.counter(
            "kubeproxy_conntrack_reconciler_deleted_entries_total",
            "Conntrack flows to deleted endpoints.",
            lambda: self._per_ip_family("forgotten_flows"),
        )

    def _per_ip_family(self, field: str) -> list[Sample]:
        """Return one sample for each IP family, with the value of this field of its `FamilyMetrics`."""
        return [({"ip_family": ip_family.name}, getattr(numbers, field)) for ip_family, numbers in self.of.items()]
