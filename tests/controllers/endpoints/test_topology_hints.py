"""The annotation `service.kubernetes.io/topology-mode: Auto`."""

from typing import Any

import pytest

from kajitori.api.kinds.core import NODE, POD, SERVICE
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.controllers.endpoints.endpointslice import EndpointSliceController
from kajitori.controllers.endpoints.topology import Capacities, ZoneHints, zone_capacities


def make_endpoints(**zones: int) -> list[dict[str, Any]]:
    return [{"conditions": {"ready": True}, "zone": zone} for zone, count in zones.items() for _ in range(count)]


def assign(endpoints, cpu_by_zone):
    """Returns the endpoints with their hints, and the reason against hints."""
    hints = ZoneHints()
    named = [each | {"targetRef": {"name": f"pod-{number}"}} for number, each in enumerate(endpoints)]
    for each in named:
        hints.put(each["targetRef"]["name"], {"IPv4": each})
    obstacle = hints.balance(Capacities(cpu_by_zone))["IPv4"]
    return [hints.applied_to(each, "IPv4") for each in named], obstacle


def served(endpoints: list[dict[str, Any]]) -> list[str]:
    return [endpoint["hints"]["forZones"][0]["name"] for endpoint in endpoints]


def test_balanced_zones_keep_their_own_endpoints() -> None:
    endpoints, _ = assign(make_endpoints(a=2, b=2), {"a": 4000, "b": 4000})
    assert served(endpoints) == ["a", "a", "b", "b"]


def test_zone_with_a_surplus_serves_one_with_a_deficit() -> None:
    endpoints, _ = assign(make_endpoints(a=5, b=1), {"a": 4000, "b": 4000})
    assert sorted(served(endpoints)) == ["a", "a", "a", "b", "b", "b"]
    assert served(endpoints)[-1] == "b"


def test_endpoints_that_are_not_ready_get_no_hint() -> None:
    endpoints, _ = assign([*make_endpoints(a=1, b=1), {"conditions": {"ready": False}, "zone": "a"}], {"a": 1, "b": 1})
    assert "hints" not in endpoints[2]


@pytest.mark.parametrize(
    ("endpoints", "capacities", "why"),
    [
        (make_endpoints(a=1), {"a": 1, "b": 1}, "Insufficient number of endpoints (1 endpoints, 2 zones)"),
        (make_endpoints(a=2, b=1), {"a": 1, "b": 1}, "Unable to allocate minimum required endpoints"),
        ([{"conditions": {"ready": True}}, *make_endpoints(a=1)], {"a": 1, "b": 1}, "do not have a zone specified"),
    ],
)
def test_no_hints_if_a_zone_would_be_overloaded(
    endpoints: list[dict[str, Any]], capacities: dict[str, int], why: str
) -> None:
    endpoints, obstacle = assign(endpoints, capacities)
    assert why in obstacle
    assert not any("hints" in endpoint for endpoint in endpoints)


def make_node(name: str, zone: str, cpu: str = "4", ready: str = "True", **labels: str) -> dict[str, Any]:
    return {
        "metadata": {"name": name, "labels": {"topology.kubernetes.io/zone": zone, **labels}},
        "status": {"allocatable": {"cpu": cpu}, "conditions": [{"type": "Ready", "status": ready}]},
    }


def test_capacities_are_those_of_ready_workers() -> None:
    master = make_node("m", "a", **{"node-role.kubernetes.io/control-plane": ""})
    nodes = [master, make_node("x", "a"), make_node("y", "b", "500m"), make_node("z", "b", ready="False")]
    assert zone_capacities(nodes) == Capacities({"a": 4000, "b": 500}, obstacle="")
    assert "one zone" in zone_capacities(nodes[:2]).obstacle
    assert "Insufficient Node information" in zone_capacities([*nodes, make_node("n", "")]).obstacle


async def test_hints_come_and_go_with_the_annotation(loops: Any) -> None:
    async with loops.started([EndpointSliceController]):
        for zone in "ab":
            loops.api.put(NODE, make_node(zone, zone))
            meta = {"name": zone, "namespace": "default", "uid": zone, "labels": {"app": "web"}}
            status = {"phase": "Running", "podIP": "10.0.0.1", "conditions": [{"type": "Ready", "status": "True"}]}
            loops.api.put(POD, {"metadata": meta, "spec": {"nodeName": zone, "containers": []}, "status": status})
        mode = {"service.kubernetes.io/topology-mode": "Auto"}
        spec = {"selector": {"app": "web"}, "clusterIP": "10.96.0.7", "ports": [{"port": 80}]}
        loops.api.put(SERVICE, {"metadata": {"name": "web", "namespace": "default", "annotations": mode}, "spec": spec})
        await loops.settle()
        assert served(loops.api.all(ENDPOINT_SLICE)[0]["endpoints"]) == ["a", "b"]
        loops.api.edit(NODE, "b", lambda n: n["status"]["conditions"][0].update(status="False"))
        await loops.settle()
        assert not any("hints" in e for e in loops.api.all(ENDPOINT_SLICE)[0]["endpoints"])

    assert [e.partition(":")[0] for e in loops.api.events()] == [
        "TopologyAwareHintsEnabled",
        "TopologyAwareHintsDisabled",
    ]
