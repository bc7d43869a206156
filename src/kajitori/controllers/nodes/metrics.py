"""Metrics node_collector_*: the health of the zones, with upstream's names."""

from collections.abc import Callable, Iterator

from kajitori.controllers.nodes.zones import Zone, Zones
from kajitori.kit.exposition import Family, Sample


def metrics(zones: Zones) -> Iterator[Family]:
    def each(value: Callable[[Zone], float]) -> Callable[[], list[Sample]]:
        """Return a gauge's collector, which reads `value` from every zone at each scrape."""
        return lambda: [({"zone": name}, value(zone)) for name, zone in zones]

    yield Family("node_collector_zone_size", "gauge", "Nodes by zone.", each(lambda zone: zone.nodes))
    yield Family(
        "node_collector_unhealthy_nodes_in_zone", "gauge", "Nodes that are not ready.", each(lambda zone: zone.unready)
    )
    yield Family(
        "node_collector_zone_health",
        "gauge",
        "Percentage of the nodes that are ready.",
        each(lambda zone: 100 * (zone.nodes - zone.unready) // zone.nodes),
    )
