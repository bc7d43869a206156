"""Distributes endpoints over zones for the annotation `service.kubernetes.io/topology-mode: Auto`: each zone gets
endpoints in proportion to its CPUs, its own first (KEP-2433). Pure.

Either all endpoints get hints or none does: where hints would overload a zone, traffic goes everywhere.
"""

import math
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from kajitori.api.meta import Object, annotations_of, condition_is, labels_of, status_of
from kajitori.api.values.quantity import milli
from kajitori.api.well_known import (
    ANNOTATION_TOPOLOGY_HINTS,
    ANNOTATION_TOPOLOGY_MODE,
    LABEL_ROLE_CONTROL_PLANE,
    LABEL_ROLE_MASTER,
    LABEL_ZONE,
)
from kajitori.controllers.endpoints.service_pods import pod_of
from kajitori.controllers.tally import Tally

OVERLOAD_MAX = 0.2
"""The share by which an endpoint may be loaded above the average."""
_CONTROL_PLANE = (LABEL_ROLE_CONTROL_PLANE, LABEL_ROLE_MASTER)


class NoHints(Exception):
    """Hints are impossible; the message gives the reason for the Service's event."""


def is_wanted(service: Object) -> bool:
    """Whether the Service asks for these hints."""
    annotations = annotations_of(service)
    return annotations.get(ANNOTATION_TOPOLOGY_HINTS, annotations.get(ANNOTATION_TOPOLOGY_MODE)) in ("Auto", "auto")


def capacity_of(node: Object) -> tuple[str, int] | None:
    """Return the node's zone and allocatable millicores; None for a control plane node or one that is not ready."""
    if any(role in labels_of(node) for role in _CONTROL_PLANE) or not condition_is(node, "Ready"):
        return None
    return labels_of(node).get(LABEL_ZONE, ""), milli((status_of(node).get("allocatable") or {}).get("cpu", 0))


class Capacities(NamedTuple):
    cpu_by_zone: Mapping[str, int]
    """In thousandths."""
    obstacle: str = ""
    """The reason why the nodes allow no hints, if there is one."""


def zone_capacities(nodes: Iterable[Object]) -> Capacities:
    """Sum the allocatable CPU of the nodes by zone, and report an obstacle if the nodes allow no hints."""
    cpu_by_zone: dict[str, int] = {}
    for zone, cpu in filter(None, map(capacity_of, nodes)):
        if not zone or not cpu:
            why = "Insufficient Node information: allocatable CPU or zone not specified on one or more nodes"
            return Capacities({}, why)
        cpu_by_zone[zone] = cpu_by_zone.get(zone, 0) + cpu
    return Capacities(cpu_by_zone, "Nodes only ready in one zone" if len(cpu_by_zone) < 2 else "")


class _Place(NamedTuple):
    zone: str
    is_ready: bool


class ZoneHints:
    """The hints for the endpoints of one Service. Each address type is distributed by itself."""

    def __init__(self) -> None:
        self._places: dict[str, Tally[str, _Place]] = {"IPv4": Tally(), "IPv6": Tally()}
        self._lent: dict[str, dict[str, str]] = {}
        """For each address type that has hints, the pods that serve another zone than their own, with that zone."""
        self.changed: set[str] = set()
        """The pods whose hints `balance` has changed. The caller clears it once the slices show them."""

    def put(self, pod: str, endpoints: Mapping[str, Object]) -> None:
        """Record the zone and readiness of a pod's endpoints.

        `endpoints` maps each address type to the pod's endpoint.
        """
        for kind, places in self._places.items():
            if entry := endpoints.get(kind):
                places.put(pod, _Place(entry.get("zone", ""), entry["conditions"]["ready"]))
            else:
                places.drop(pod)

    def balance(self, capacities: Capacities) -> dict[str, str]:
        """Assign the endpoints to zones in proportion to the zones' CPUs, and add pods with a new hint to `changed`.

        Returns, for each address type with endpoints, why it can have no hints, or "" if it has them.
        """
        obstacles = {}
        for kind, places in self._places.items():
            if not places:
                continue
            before = self._lent.pop(kind, None)
            try:
                self._lent[kind] = _lend(places, capacities)
                obstacles[kind] = ""
            except NoHints as why:
                obstacles[kind] = str(why)
            after = self._lent.get(kind)
            if before is not None and after is not None:
                # `^` finds the pods that are in only one of the two mappings, or have another zone in each.
                self.changed.update(pod for pod, _ in before.items() ^ after.items())
            elif before != after:  # the hints are turned on or off
                self.changed.update(places.select(lambda place: place.is_ready))
        return obstacles

    def applied_to(self, entry: Object, kind: str) -> Object:
        """Return a copy of an endpoint of the address type `kind`, with the zone hint that `balance` chose, if any.

        Hints from `trafficDistribution` are removed, because the annotation takes precedence.
        """
        hinted = {field: value for field, value in entry.items() if field != "hints"}
        if kind in self._lent and entry["conditions"]["ready"]:
            # A pod serves its own zone, unless it is lent to another.
            zone = self._lent[kind].get(pod_of(entry), entry["zone"])
            hinted["hints"] = {"forZones": [{"name": zone}]}
        return hinted


def _lend(places: Tally[str, _Place], capacities: Capacities) -> dict[str, str]:
    """The ready pods that are to serve another zone than their own, with that zone. Raises NoHints."""
    if capacities.obstacle:
        raise NoHints(capacities.obstacle)
    by_zone = {place.zone: places.keys_in(place) for place in places.states() if place.is_ready}
    present = {zone: len(pods) for zone, pods in by_zone.items()}
    shares = _shares(sum(present.values()), capacities.cpu_by_zone)
    if "" in present:
        raise NoHints("One or more endpoints do not have a zone specified")
    giving, receiving = _transfers(shares, present)
    # Each zone with a surplus gives its first pods by name, and each of those is paired with one receiving zone.
    lent = [pod for zone, count in giving.items() for pod in sorted(by_zone[zone])[:count]]
    return dict(zip(sorted(lent), receiving, strict=False))


def _shares(count: int, capacities: Mapping[str, int]) -> dict[str, float]:
    """The number of endpoints that each zone should have."""
    sizes = f"({count} endpoints, {len(capacities)} zones)"
    if len(capacities) > count:
        raise NoHints(f"Insufficient number of endpoints {sizes}")
    total = sum(capacities.values())
    exact = {zone: count * cpu / total for zone, cpu in capacities.items()}
    # With fewer endpoints than this, those of a zone would be overloaded by more than OVERLOAD_MAX.
    least = {zone: math.ceil(share / (1 + OVERLOAD_MAX)) for zone, share in exact.items()}
    if sum(least.values()) > count:
        why = "Unable to allocate minimum required endpoints to each zone without exceeding overload threshold"
        raise NoHints(f"{why} {sizes}")
    return {zone: max(share, least[zone]) for zone, share in exact.items()}


def _transfers(shares: Mapping[str, float], present: Mapping[str, int]) -> tuple[dict[str, int], list[str]]:
    """Move endpoints, one by one, from the zone with the largest surplus to the one with the largest deficit.

    `shares` has the number that each zone should have, and `present` the number that it has. Returns how many each zone
    gives away, and the receiving zone of each move.
    """
    surplus = {zone: present.get(zone, 0) - share for zone, share in sorted(shares.items())}
    giving: dict[str, int] = {}
    receiving: list[str] = []
    while True:
        richest, neediest = max(surplus, key=surplus.__getitem__), min(surplus, key=surplus.__getitem__)
        spare, need = surplus[richest], -surplus[neediest]
        # Stop when the imbalance is too small to be worth moving a whole endpoint.
        if min(spare, need) < 0.5 or max(spare, need) < 1.0:
            return giving, receiving
        giving[richest] = giving.get(richest, 0) + 1
        receiving.append(neediest)
        surplus[richest] -= 1
        surplus[neediest] += 1
