"""The settings of the cluster's own zone."""

from dataclasses import dataclass

from kajitori.api.values.cluster_domain import CLUSTER_DOMAIN


@dataclass(frozen=True, slots=True)
class ZoneConfig:
    domain: str = CLUSTER_DOMAIN
    dns_ips: tuple[str, ...] = ("10.96.0.10",)
    """The addresses of the DNS Service, one a family."""
    cluster_ranges: tuple[str, ...] = ("10.96.0.0/16", "10.244.0.0/16")
    """Reverse names in these ranges are resolved only here; others may be known upstream."""
