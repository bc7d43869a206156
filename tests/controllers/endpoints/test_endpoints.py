import itertools
from typing import Any

import pytest

from kajitori.api.kinds.core import ENDPOINTS, NODE, POD, SERVICE
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.controllers.endpoints import slices
from kajitori.controllers.endpoints.endpointslice import EndpointSliceController
from kajitori.controllers.endpoints.legacy import EndpointsController
from kajitori.controllers.endpoints.mirroring import EndpointSliceMirroringController, groups_of
from kajitori.controllers.endpoints.service_pods import endpoint, ports

OWNER = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "default", "uid": "s1"}}
DRESS = slices.SliceTemplate(OWNER, "web", {"a": "b"}, {})


def make_service(**spec: Any) -> dict[str, Any]:
    return {
        "metadata": {"name": "web", "namespace": "default", "labels": {"tier": "front"}},
        "spec": {
            "selector": {"app": "web"},
            "clusterIP": "10.96.0.7",
            "ipFamilies": ["IPv4"],
            "ports": [{"name": "http", "port": 80, "targetPort": "web", "protocol": "TCP"}],
            **spec,
        },
    }


def make_pod(name: str, ip: str = "10.244.0.5", ready: bool = True, port: int = 8080, **extra: Any) -> dict[str, Any]:
    return {
        "metadata": {
            "name": name,
            "namespace": "default",
            "uid": name,
            "labels": {"app": "web"},
            **extra.get("metadata", {}),
        },
        "spec": {
            "nodeName": "n1",
            "containers": [{"name": "c", "ports": [{"name": "web", "containerPort": port}]}],
            **extra.get("spec", {}),
        },
        "status": {
            "phase": extra.get("phase", "Running"),
            "podIP": ip,
            "podIPs": [{"ip": ip}],
            "conditions": [{"type": "Ready", "status": str(ready)}],
        },
    }


def entry(number: int) -> dict[str, Any]:
    return {"addresses": [f"10.0.{number // 250}.{number % 250}"], "targetRef": {"uid": str(number)}}


def stored(name: str, endpoints: list[dict[str, Any]]) -> dict[str, Any]:
    meta = {"name": name, "labels": {"a": "b"}, "annotations": {}}
    return {"metadata": meta, "addressType": "IPv4", "ports": [{"port": 1}], "endpoints": endpoints}


def group(numbers: range) -> slices.Group:
    return slices.Group("IPv4", [{"port": 1}], [entry(n) for n in numbers])


def test_a_slice_holds_at_most_a_hundred() -> None:
    plan = slices.plan([group(range(250))], [], DRESS)
    assert [len(s["endpoints"]) for s in plan.create] == [100, 100, 50]
    assert [len(s["endpoints"]) for s in slices.plan([group(range(250))], [], DRESS, 200).create] == [200, 50]


def test_existing_endpoints_stay_in_place_and_new_ones_fill_gaps() -> None:
    full, partly = stored("a", [entry(n) for n in range(100)]), stored("b", [entry(n) for n in range(100, 150)])
    plan = slices.plan([group(range(160))], [full, partly], DRESS)
    assert (plan.create, plan.delete) == ([], [])
    assert [s["metadata"]["name"] for s in plan.update] == ["b"]
    assert len(plan.update[0]["endpoints"]) == 60


@pytest.mark.parametrize(
    ("present", "wanted", "created", "updated"),
    [
        ([62, 61], 250, [100], [89]),
        ([74, 74], 300, [100, 52], []),
        ([30] * 10, 300, [], []),
        ([300], 310, [10], []),
    ],
)
def test_minimal_number_of_slices_is_written(
    present: list[int], wanted: int, created: list[int], updated: list[int]
) -> None:
    ends = list(itertools.accumulate(present))
    old = [
        stored(f"s{i:02}", [entry(n) for n in range(end - size, end)])
        for i, (size, end) in enumerate(zip(present, ends, strict=True))
    ]
    plan = slices.plan([group(range(wanted))], old, DRESS)
    assert [len(s["endpoints"]) for s in plan.create] == created
    assert [len(s["endpoints"]) for s in plan.update] == updated
    assert plan.delete == []


def test_new_endpoints_go_to_the_fullest_slice_that_changes_anyway() -> None:
    old = [stored("a", [entry(n) for n in range(20)]), stored("b", [entry(n) for n in range(20, 100)])]
    unready = [entry(n) | {"conditions": {"ready": n % 10 > 0}} for n in range(115)]
    plan = slices.plan([slices.Group("IPv4", [{"port": 1}], unready)], old, DRESS)
    assert {s["metadata"]["name"]: len(s["endpoints"]) for s in plan.update} == {"a": 20, "b": 95}
    assert (plan.create, plan.delete) == ([], [])


def test_foreign_metadata_and_port_order_cause_no_update() -> None:
    one, two = {"name": "a", "port": 1}, {"name": "b", "port": 2}
    present = stored("a", [entry(0)]) | {"ports": [two, one]}
    present["metadata"]["annotations"] = {"mine": "1"}
    dress = slices.SliceTemplate(OWNER, "web", {"a": "b"})
    assert slices.plan([slices.Group("IPv4", [one, two], [entry(0)])], [present], dress) == slices.Plan([], [], [])
    (changed,) = slices.plan([slices.Group("IPv4", [one, two], [entry(0), entry(1)])], [present], dress).update
    assert changed["metadata"]["annotations"] == {"mine": "1"}


def test_empty_slice_is_deleted_if_others_remain() -> None:
    plan = slices.plan([group(range(1))], [stored("a", [entry(0)]), stored("b", [entry(1)])], DRESS)
    assert [s["metadata"]["name"] for s in plan.delete] == ["b"]


def test_nothing_is_planned_when_nothing_differs() -> None:
    assert slices.plan([group(range(3))], [stored("a", [entry(n) for n in range(3)])], DRESS) == slices.Plan([], [], [])


def test_a_service_without_endpoints_keeps_a_placeholder() -> None:
    empty = slices.Group("IPv4", [])
    plan = slices.plan([empty], [], DRESS)
    assert plan.create[0]["endpoints"] == []
    assert [s["endpoints"] for s in slices.plan([empty], [stored("a", [entry(0)])], DRESS).update] == [[]]


def test_conditions_of_a_terminating_pod() -> None:
    pod = make_pod("a", metadata={"deletionTimestamp": "2026-01-01T00:00:00Z"})
    assert endpoint(make_service(), pod, "10.0.0.1", "")["conditions"] == {
        "ready": False,
        "serving": True,
        "terminating": True,
    }
    tolerant = make_service(publishNotReadyAddresses=True)
    assert endpoint(tolerant, pod, "10.0.0.1", "")["conditions"]["ready"] is True


def test_a_host_name_is_published_under_the_matching_subdomain_only() -> None:
    pod = make_pod("a", spec={"hostname": "a", "subdomain": "web"})
    assert endpoint(make_service(), pod, "10.0.0.1", "")["hostname"] == "a"
    other = make_pod("a", spec={"hostname": "a", "subdomain": "db"})
    assert "hostname" not in endpoint(make_service(), other, "10.0.0.1", "")


def test_named_ports_resolve_in_each_pod_and_missing_ones_are_left_out() -> None:
    service = make_service(ports=[{"port": 80, "targetPort": "web"}, {"name": "x", "port": 81, "targetPort": "none"}])
    assert ports(service, make_pod("a", port=9000)) == [{"name": "", "protocol": "TCP", "port": 9000}]


def test_traffic_distribution_gives_hints() -> None:
    found = endpoint(make_service(trafficDistribution="PreferSameNode"), make_pod("a"), "10.0.0.1", "z1")
    assert found["hints"] == {"forZones": [{"name": "z1"}], "forNodes": [{"name": "n1"}]}


async def test_slices_follow_their_pods(loops: Any) -> None:
    async with loops.started([EndpointSliceController]):
        loops.api.put(NODE, {"metadata": {"name": "n1", "labels": {"topology.kubernetes.io/zone": "z1"}}})
        loops.api.put(SERVICE, make_service())
        await loops.settle()
        (placeholder,) = loops.api.all(ENDPOINT_SLICE)
        assert placeholder["endpoints"] == []
        assert placeholder["metadata"]["labels"] == {
            "tier": "front",
            "kubernetes.io/service-name": "web",
            "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
        }
        assert placeholder["metadata"]["ownerReferences"][0]["kind"] == "Service"
        loops.api.put(POD, make_pod("a"))
        loops.api.put(POD, make_pod("b", ip="10.244.0.6", ready=False))
        await loops.settle()
        (found,) = loops.api.all(ENDPOINT_SLICE)
        assert [(e["addresses"], e["conditions"]["ready"], e["zone"]) for e in found["endpoints"]] == [
            (["10.244.0.5"], True, "z1"),
            (["10.244.0.6"], False, "z1"),
        ]
        assert found["ports"] == [{"name": "http", "protocol": "TCP", "port": 8080}]
        loops.api.edit(POD, "a", lambda p: p["metadata"].update(deletionTimestamp=loops.now()))
        await loops.clock.settle()
        (found,) = loops.api.all(ENDPOINT_SLICE)
        assert found["endpoints"][0]["conditions"] == {"ready": False, "serving": True, "terminating": True}
        loops.api.remove(POD, "a")
        loops.api.edit(POD, "b", lambda p: p["status"].update(phase="Failed"))
        await loops.clock.settle()
        assert [s["endpoints"] for s in loops.api.all(ENDPOINT_SLICE)] == [[]]


async def test_pods_whose_named_port_differs_are_in_slices_of_their_own(loops: Any) -> None:
    async with loops.started([EndpointSliceController]):
        loops.api.put(NODE, {"metadata": {"name": "n1"}})
        loops.api.put(SERVICE, make_service())
        loops.api.put(POD, make_pod("a", port=8080))
        loops.api.put(POD, make_pod("b", ip="10.244.0.6", port=9090))
        await loops.settle()
        assert sorted(s["ports"][0]["port"] for s in loops.api.all(ENDPOINT_SLICE)) == [8080, 9090]


async def test_a_headless_service_without_ports_lists_its_pods(loops: Any) -> None:
    async with loops.started([EndpointSliceController]):
        loops.api.put(NODE, {"metadata": {"name": "n1"}})
        loops.api.put(SERVICE, make_service(clusterIP="None", ports=[]))
        loops.api.put(POD, make_pod("a"))
        await loops.settle()
        (found,) = loops.api.all(ENDPOINT_SLICE)
        assert (len(found["endpoints"]), found["ports"]) == (1, [])
        assert found["metadata"]["labels"]["service.kubernetes.io/headless"] == ""


async def test_pods_of_a_deleted_node_are_removed_from_endpoints(loops: Any) -> None:
    async with loops.started([EndpointSliceController]):
        loops.api.put(NODE, {"metadata": {"name": "n1"}})
        loops.api.put(SERVICE, make_service())
        loops.api.put(POD, make_pod("a"))
        await loops.settle()
        assert len(loops.api.all(ENDPOINT_SLICE)[0]["endpoints"]) == 1
        loops.api.remove(NODE, "n1")
        await loops.settle()
        assert loops.api.all(ENDPOINT_SLICE)[0]["endpoints"] == []
        loops.api.put(NODE, {"metadata": {"name": "n1"}})
        await loops.settle()
        assert len(loops.api.all(ENDPOINT_SLICE)[0]["endpoints"]) == 1


async def test_slices_of_an_earlier_service_of_that_name_are_not_used(loops: Any) -> None:
    """Such slices are about to be garbage-collected, and their endpoints would be lost."""
    async with loops.started([EndpointSliceController]):
        loops.api.put(SERVICE, make_service())
        await loops.settle()
        (early,) = loops.api.all(ENDPOINT_SLICE)
        loops.api.remove(SERVICE, "web")
        loops.api.put(SERVICE, make_service())
        await loops.settle()
        (found,) = loops.api.all(ENDPOINT_SLICE)
        assert found["metadata"]["name"] != early["metadata"]["name"]
        assert found["metadata"]["ownerReferences"][0]["uid"] == loops.api.one(SERVICE, "web")["metadata"]["uid"]


async def test_terminating_service_still_follows_its_pods(loops: Any) -> None:
    async with loops.started([EndpointSliceController, EndpointsController]):
        loops.api.put(NODE, {"metadata": {"name": "n1"}})
        loops.api.put(SERVICE, make_service())
        await loops.settle()
        loops.api.edit(
            SERVICE, "web", lambda s: s["metadata"].update(deletionTimestamp=loops.now(), finalizers=["x/y"])
        )
        loops.api.put(POD, make_pod("a"))
        await loops.settle()
        assert len(loops.api.all(ENDPOINT_SLICE)[0]["endpoints"]) == 1
        assert len(loops.api.one(ENDPOINTS, "web")["subsets"]) == 1


def test_a_changed_port_changes_the_slice_in_place() -> None:
    plan = slices.plan([slices.Group("IPv4", [{"port": 2}], [entry(0)])], [stored("a", [entry(0)])], DRESS)
    assert (plan.create, plan.delete) == ([], [])
    assert [(s["metadata"]["name"], s["ports"]) for s in plan.update] == [("a", [{"port": 2}])]


async def test_writes_carry_the_last_change_trigger_time(loops: Any) -> None:
    def triggers() -> list[str]:
        found = [*loops.api.all(ENDPOINT_SLICE), *loops.api.all(ENDPOINTS)]
        return [o["metadata"]["annotations"].get("endpoints.kubernetes.io/last-change-trigger-time", "") for o in found]

    async with loops.started([EndpointSliceController, EndpointsController]):
        loops.api.put(NODE, {"metadata": {"name": "n1"}})
        created = loops.now()
        loops.api.put(SERVICE, make_service())
        await loops.settle(10)
        assert triggers() == [created, created]
        pod, ready = make_pod("a"), loops.now()
        pod["status"]["conditions"][0]["lastTransitionTime"] = ready
        loops.api.put(POD, pod)
        await loops.settle(10)
        assert triggers() == [ready, ready]


async def test_deleted_slice_is_recreated(loops: Any) -> None:
    async with loops.started([EndpointSliceController]):
        loops.api.put(SERVICE, make_service())
        await loops.settle()
        loops.api.remove(ENDPOINT_SLICE, loops.api.all(ENDPOINT_SLICE)[0]["metadata"]["name"])
        await loops.settle()
        assert len(loops.api.all(ENDPOINT_SLICE)) == 1


async def test_legacy_endpoints_follow_and_go_with_their_service(loops: Any) -> None:
    async with loops.started([EndpointsController]):
        loops.api.put(ENDPOINTS, {"metadata": {"name": "by-hand", "namespace": "default"}, "subsets": []})
        loops.api.put(SERVICE, make_service())
        loops.api.put(POD, make_pod("a"))
        loops.api.put(POD, make_pod("b", ip="10.244.0.4"))
        loops.api.put(POD, make_pod("c", ip="10.244.0.6", ready=False))
        await loops.settle()
        (subset,) = loops.api.one(ENDPOINTS, "web")["subsets"]
        assert [a["ip"] for a in subset["addresses"]] == ["10.244.0.4", "10.244.0.5"]
        assert [a["ip"] for a in subset["notReadyAddresses"]] == ["10.244.0.6"]
        assert subset["ports"] == [{"name": "http", "protocol": "TCP", "port": 8080}]
        loops.api.remove(SERVICE, "web")
        await loops.settle()
        assert [e["metadata"]["name"] for e in loops.api.all(ENDPOINTS)] == ["by-hand"]


async def test_manual_endpoints_are_mirrored(loops: Any) -> None:
    written = {
        "metadata": {"name": "web", "namespace": "default", "labels": {"db": "yes"}},
        "subsets": [{"addresses": [{"ip": "192.0.2.1"}], "ports": [{"port": 5432}]}],
    }

    async with loops.started([EndpointSliceController, EndpointsController, EndpointSliceMirroringController]):
        loops.api.put(ENDPOINTS, written)
        await loops.settle()
        assert loops.api.all(ENDPOINT_SLICE) == []
        loops.api.put(SERVICE, make_service(selector=None))
        await loops.settle()
        (found,) = loops.api.all(ENDPOINT_SLICE)
        assert found["endpoints"] == [{"addresses": ["192.0.2.1"], "conditions": {"ready": True}}]
        assert found["metadata"]["labels"]["kubernetes.io/service-name"] == "web"
        assert found["metadata"]["ownerReferences"][0]["kind"] == "Endpoints"
        loops.api.edit(ENDPOINTS, "web", lambda e: e["subsets"][0].update(addresses=[{"ip": "192.0.2.2"}]))
        await loops.settle()
        assert loops.api.all(ENDPOINT_SLICE)[0]["endpoints"][0]["addresses"] == ["192.0.2.2"]
        loops.api.edit(
            ENDPOINTS,
            "web",
            lambda e: e["metadata"]["labels"].update({"endpointslice.kubernetes.io/skip-mirror": "true"}),
        )
        await loops.settle()
        assert loops.api.all(ENDPOINT_SLICE) == []


async def test_mirroring_is_limited_to_one_slice_of_a_thousand_addresses(loops: Any) -> None:
    """Upstream mirrors this many. The event has the number of those left out; ready addresses are kept first."""
    addresses = [{"ip": f"10.0.{n // 250}.{n % 250}"} for n in range(1002)]
    subset = {"notReadyAddresses": addresses[:2], "addresses": addresses[2:], "ports": [{"port": 5432}]}

    async with loops.started([EndpointSliceMirroringController]):
        loops.api.put(SERVICE, make_service(selector=None))
        loops.api.put(ENDPOINTS, {"metadata": {"name": "web", "namespace": "default"}, "subsets": [subset]})
        await loops.settle()
        (found,) = loops.api.all(ENDPOINT_SLICE)
        assert len(found["endpoints"]) == 1000
        assert all(each["conditions"]["ready"] for each in found["endpoints"])
        reported = "A max of 1000 addresses can be mirrored to EndpointSlices per Endpoints subset. "
        reported += "2 addresses were skipped"
        assert f"TooManyAddressesToMirror: {reported}" in loops.api.events()


async def test_removing_the_selector_allows_manual_endpoints(loops: Any) -> None:
    async with loops.started([EndpointSliceController, EndpointsController, EndpointSliceMirroringController]):
        loops.api.put(SERVICE, make_service())
        await loops.settle()
        loops.api.edit(SERVICE, "web", lambda s: s["spec"].update(selector=None))
        subset = {"addresses": [{"ip": "192.0.2.1"}], "ports": [{"port": 5432}]}
        loops.api.edit(ENDPOINTS, "web", lambda e: e.update(subsets=[subset]))
        await loops.settle()
        by_hand = [
            s for s in loops.api.all(ENDPOINT_SLICE) if s["metadata"]["ownerReferences"][0]["kind"] == "Endpoints"
        ]
        assert [s["endpoints"][0]["addresses"] for s in by_hand] == [["192.0.2.1"]]


def test_an_address_in_several_subsets_is_mirrored_once_unless_port_names_collide():
    def ports_of(*names):
        subsets = [
            {"addresses": [{"ip": "10.0.0.1"}], "ports": [{"name": name, "port": port}]}
            for port, name in enumerate(names, 1)
        ]
        return [[port["port"] for port in group.ports] for group in groups_of({"subsets": subsets})]

    assert ports_of("a", "b") == [[1, 2]]
    assert ports_of("a", "a") == [[1], [2]]
