"""Distributes endpoints over zones for the annotation `service.kubernetes.io/topology-mode: Auto`: each zone gets
endpoints in proportion to its CPUs, its own first (KEP-2433). Pure.

Either all endpoints get hints or none does: where hints would overload a zone, traffic goes everywhere.
"""

import math
from collections.abc import Iterable, Mapping, Sequence

from kajitori.api.meta import Object, annotations_of, condition_is, labels_of
from kajitori.api.values.quantity import milli
from kajitori.api.well_known import (
    ANNOTATION_TOPOLOGY_HINTS,
    ANNOTATION_TOPOLOGY_MODE,
    LABEL_ROLE_CONTROL_PLANE,
    LABEL_ROLE_MASTER,
    LABEL_ZONE,
)

OVERLOAD_MAX = 0.2
"""The share by which an endpoint may be loaded above the average."""
_CONTROL_PLANE = (LABEL_ROLE_CONTROL_PLANE, LABEL_ROLE_MASTER)


class NoHints(Exception):
    """Hints are impossible; the message gives the reason for the Service's event."""


def is_wanted(service: Object) -> bool:
    annotations = annotations_of(service)
    return annotations.get(ANNOTATION_TOPOLOGY_HINTS, annotations.get(ANNOTATION_TOPOLOGY_MODE)) in ("Auto", "auto")


def capacity_of(node: Object) -> tuple[str, int] | None:
    """The node's zone and CPU in thousandths; None for a node that does not count."""
    if any(role in labels_of(node) for role in _CONTROL_PLANE) or not condition_is(node, "Ready"):
        return None
    return labels_of(node).get(LABEL_ZONE, ""), milli(
        ((node.get("status") or {}).get("allocatable") or {}).get("cpu", 0)
    )


def zone_capacities(nodes: Iterable[Object]) -> dict[str, int]:
    """CPU by zone, in thousandths. Raises NoHints."""
    found: dict[str, int] = {}
    for zone, cpu in filter(None, map(capacity_of, nodes)):
        if not zone or not cpu:
            raise NoHints("Insufficient Node information: allocatable CPU or zone not specified on one or more nodes")
        found[zone] = found.get(zone, 0) + cpu
    if len(found) < 2:
        raise NoHints("Nodes only ready in one zone")
    return found


def assign(endpoints: Sequence[Object], capacities: Mapping[str, int]) -> None:
    """Give every ready endpoint the zone that it is to serve. Raises NoHints, and then changes no endpoint."""
    ready = [endpoint for endpoint in endpoints if endpoint["conditions"]["ready"]]
    shares = _shares(len(ready), capacities)
    if any(not endpoint.get("zone") for endpoint in ready):
        raise NoHints("One or more endpoints do not have a zone specified")
    present: dict[str, int] = {}
    for endpoint in ready:
        present[endpoint["zone"]] = present.get(endpoint["zone"], 0) + 1
    giving, receiving = _transfers(shares, present)
    for endpoint in ready:
        zone = endpoint["zone"]
        if giving.get(zone) and receiving:
            giving[zone] -= 1
            zone = receiving.pop(0)
        endpoint["hints"] = {"forZones": [{"name": zone}]}


def _shares(count: int, capacities: Mapping[str, int]) -> dict[str, float]:
    """The number of endpoints that each zone should have."""
    sizes = f"({count} endpoints, {len(capacities)} zones)"
    if len(capacities) > count:
        raise NoHints(f"Insufficient number of endpoints {sizes}")
    total = sum(capacities.values())
    exact = {zone: count * cpu / total for zone, cpu in capacities.items()}
    least = {zone: math.ceil(share / (1 + OVERLOAD_MAX)) for zone, share in exact.items()}
    if sum(least.values()) > count:
        why = "Unable to allocate minimum required endpoints to each zone without exceeding overload threshold"
        raise NoHints(f"{why} {sizes}")
    return {zone: max(share, least[zone]) for zone, share in exact.items()}


def _transfers(shares: Mapping[str, float], present: Mapping[str, int]) -> tuple[dict[str, int], list[str]]:
    """The number of endpoints that each zone gives away, and the zones that receive them, the neediest first."""
    surplus = {zone: present.get(zone, 0) - share for zone, share in sorted(shares.items())}
    giving: dict[str, int] = {}
    receiving: list[str] = []
    while True:
        richest, neediest = max(surplus, key=surplus.__getitem__), min(surplus, key=surplus.__getitem__)
        spare, need = surplus[richest], -surplus[neediest]
        if min(spare, need) < 0.5 or max(spare, need) < 1.0:
            return giving, receiving
        giving[richest] = giving.get(richest, 0) + 1
        receiving.append(neediest)
        surplus[richest] -= 1
        surplus[neediest] += 1
