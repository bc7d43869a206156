"""Simulated nodes on a real API server in this process, on virtual time."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from kajitori.api.errors import Forbidden, NotFound
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import CONFIG_MAP, EVENT, NODE, POD, SERVICE_ACCOUNT
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM
from kajitori.api.meta import Object, condition_is, condition_of, name_of
from kajitori.api.objects.resource_claims import as_consumer
from kajitori.api.resource import Resource
from kajitori.api.times import parse_timestamp
from kajitori.apiserver.in_process import secured_server
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.requests.interfaces import User
from kajitori.client.cache import Cache
from kajitori.client.interface import Client, Disconnected, PatchType
from kajitori.kit.clock import VirtualClock
from kajitori.sim.behaviour import KEY, NAME, NAMESPACE
from kajitori.sim.node import LEASE_NAMESPACE
from kajitori.sim.nodes import SimConfig, SimulatedNodes
from tests.support.successors import replace_before_deletion
from tools.harness.fakes.cluster import ControlPlane


@asynccontextmanager
async def simulated(plane: ControlPlane, nodes: int) -> AsyncIterator[SimulatedNodes]:
    async with simulated_by(plane.client, plane.virtual, nodes) as simulation:
        yield simulation


@asynccontextmanager
async def simulated_by(client: Client, clock: VirtualClock, nodes: int) -> AsyncIterator[SimulatedNodes]:
    cache = Cache(client, clock)
    simulation = SimulatedNodes(SimConfig(nodes=nodes, workers=2, owns_cache=True), client, cache, clock)
    tasks = [asyncio.ensure_future(cache.run()), asyncio.ensure_future(simulation.run())]
    try:
        await asyncio.wait_for(simulation.ready.wait(), 60)
        yield simulation
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


def bound_pod(name: str, node: str, **spec: object) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"nodeName": node, "containers": [{"name": "main", "image": "i"}], **spec},
    }


async def phase_of(plane: ControlPlane, name: str) -> str:
    return str((await plane.client.get(POD, name, "default"))["status"]["phase"])


async def test_no_leases_are_renewed_without_nodes() -> None:
    async with ControlPlane() as plane, simulated(plane, 0):
        await plane.virtual.advance(25)
        assert not (await plane.client.list(NODE)).items


async def test_nodes_register_ready_with_a_lease_that_is_renewed() -> None:
    async with ControlPlane() as plane, simulated(plane, 3):
        nodes = (await plane.client.list(NODE)).items
        assert [name_of(node) for node in nodes] == ["simulated-1", "simulated-2", "simulated-3"]
        assert all(condition_is(node, "Ready") for node in nodes)
        assert nodes[0]["status"]["allocatable"]["cpu"] == "4"
        first = await plane.client.get(LEASE, "simulated-2", LEASE_NAMESPACE)
        await plane.virtual.advance(25)
        second = await plane.client.get(LEASE, "simulated-2", LEASE_NAMESPACE)
        ages = [plane.virtual.now() - parse_timestamp(lease["spec"]["renewTime"]) for lease in (first, second)]
        assert ages[1] < 20 <= ages[0]


async def test_bound_pods_run_unbound_ones_are_untouched_and_deleted_ones_are_removed() -> None:
    async with ControlPlane() as plane, simulated(plane, 2):
        await plane.add(bound_pod("ours", "simulated-2"))
        await plane.add(bound_pod("once", "simulated-1", restartPolicy="Never"))
        await plane.add(bound_pod("other", "elsewhere"))
        await plane.virtual.advance(1)
        phases = [await phase_of(plane, name) for name in ("ours", "once", "other")]
        assert phases == ["Running", "Succeeded", "Pending"]
        await plane.client.delete(POD, "ours", "default")
        await plane.virtual.advance(1)
        try:
            await plane.client.get(POD, "ours", "default")
        except NotFound:
            return
        raise AssertionError("the pod is still there")


async def test_pod_held_by_a_finalizer_shows_its_final_status() -> None:
    async with ControlPlane() as plane, simulated(plane, 1):
        held = bound_pod("held", "simulated-1")
        held["metadata"]["finalizers"] = ["example.com/hold"]
        await plane.add(held)
        await plane.virtual.advance(1)
        await plane.client.delete(POD, "held", "default")
        await plane.virtual.advance(1)
        status = (await plane.client.get(POD, "held", "default"))["status"]
        assert (status["phase"], status["containerStatuses"][0]["state"]["terminated"]["exitCode"]) == (
            "Failed",
            137,
        )


async def test_a_new_pod_without_a_node_is_left_alone_although_its_name_is_known(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with ControlPlane() as plane, simulated(plane, 1):
        rules = {"metadata": {"name": NAME}, "data": {KEY: "pods: [{startsAfter: 5s}]"}}
        await plane.client.create(CONFIG_MAP, rules, NAMESPACE)
        await plane.add(bound_pod("a", "simulated-1"))
        await plane.virtual.advance(1)
        await plane.client.delete(POD, "a", "default", grace_period_s=0)
        await plane.add(bound_pod("a", ""))
        await plane.virtual.advance(10)
        assert await phase_of(plane, "a") == "Pending"
    assert "defect" not in caplog.text


async def test_another_run_with_fewer_nodes_removes_the_others_and_keeps_addresses() -> None:
    async with ControlPlane() as plane:
        async with simulated(plane, 3):
            await plane.add(bound_pod("a", "simulated-1"))
            await plane.virtual.advance(1)
            before = (await plane.client.get(POD, "a", "default"))["status"]["podIP"]
        async with simulated(plane, 1):
            await plane.add(bound_pod("b", "simulated-1"))
            await plane.virtual.advance(1)
            names = [name_of(node) for node in (await plane.client.list(NODE)).items]
            assert names == ["simulated-1"]
            addresses = [(await plane.client.get(POD, name, "default"))["status"]["podIP"] for name in "ab"]
            assert addresses[0] == before != addresses[1]


async def test_simulator_permissions_are_sufficient_and_minimal(tmp_path: Path) -> None:
    clock = VirtualClock()
    async with secured_server(tmp_path, clock) as secured:
        admin = LocalClient(secured.server)
        groups = ("system:authenticated",)
        own = LocalClient(secured.server, User("system:kajitori:simulator", groups))
        await admin.create(SERVICE_ACCOUNT, {"metadata": {"name": "default", "namespace": "default"}})
        async with simulated_by(own, clock, 2):
            await admin.create(POD, bound_pod("web", "simulated-1"))
            await clock.advance(25)
            assert (await admin.get(POD, "web", "default"))["status"]["phase"] == "Running"
            lease = await admin.get(LEASE, "simulated-2", LEASE_NAMESPACE)
            assert clock.now() - parse_timestamp(lease["spec"]["renewTime"]) < 20
            await admin.delete(POD, "web", "default")
            await clock.advance(1)
            with pytest.raises(NotFound):
                await admin.get(POD, "web", "default")
        async with simulated_by(own, clock, 1):
            assert [name_of(node) for node in (await admin.list(NODE)).items] == ["simulated-1"]
        with pytest.raises(Forbidden):
            await own.create(POD, bound_pod("mine", "simulated-1"))
        with pytest.raises(Forbidden):
            await own.create(SERVICE_ACCOUNT, {"metadata": {"name": "mine", "namespace": "default"}})


async def test_node_marked_unknown_recovers_with_its_pods() -> None:
    async with ControlPlane() as plane, simulated(plane, 1):

        async def say(resource: Resource, name: str, **values: str) -> None:
            obj = await plane.client.get(resource, name, "default" if resource is POD else None)
            conditions = [{**c, "status": values.get(c["type"], c["status"])} for c in obj["status"]["conditions"]]
            namespace = "default" if resource is POD else None
            await plane.client.patch(
                resource, name, {"status": {"conditions": conditions}}, namespace, subresource="status"
            )

        await plane.add(bound_pod("web", "simulated-1"))
        await plane.settle()
        await say(NODE, "simulated-1", Ready="Unknown")
        await say(POD, "web", Ready="False")
        await plane.virtual.advance(25)
        assert condition_is(await plane.client.get(NODE, "simulated-1"), "Ready")
        assert condition_is(await plane.client.get(POD, "web", "default"), "Ready")


async def test_rules_that_are_invalid_or_have_no_effect_are_reported_by_events() -> None:
    async with ControlPlane() as plane, simulated(plane, 1):
        await plane.client.create(CONFIG_MAP, {"metadata": {"name": NAME}}, NAMESPACE)
        for data in ({KEY: "pods: [{exitcode: 1}]"}, {KEY: "pods: [{logs: a}, {namespace: b}]", "more": ""}):
            await plane.client.patch(CONFIG_MAP, NAME, {"data": data}, NAMESPACE)
            await plane.virtual.advance(1)
        said = "\n".join(event["message"] for event in (await plane.client.list(EVENT, NAMESPACE)).items)
        for part in ("exitcode: unknown field", "key more is ignored", "pods[0]: logs", "pods[1] never applies"):
            assert part in said


async def test_every_pod_of_a_burst_gets_its_events_from_its_own_node() -> None:
    async with ControlPlane() as plane, simulated(plane, 2):
        nodes = {f"web-{number}": f"simulated-{number % 2 + 1}" for number in range(210)}
        for name, node in nodes.items():
            await plane.add(bound_pod(name, node))
        await plane.virtual.advance(1)
        events = (await plane.client.list(EVENT)).items
        found = {(each["involvedObject"]["name"], each["reason"], each["source"]["host"]) for each in events}
        assert found == {(name, why, nodes[name]) for name in nodes for why in ("Pulled", "Created", "Started")}


async def test_a_readiness_gate_keeps_a_pod_unready_until_somebody_opens_it() -> None:
    async with ControlPlane() as plane, simulated(plane, 1):
        await plane.add(bound_pod("web", "simulated-1", readinessGates=[{"conditionType": "example.com/ok"}]))
        await plane.settle()
        ready = condition_of(await plane.client.get(POD, "web", "default"), "Ready")
        assert ready is not None and (ready["status"], ready["reason"]) == ("False", "ReadinessGatesNotReady")
        gate = {"status": {"conditions": [{"type": "example.com/ok", "status": "True"}]}}
        await plane.client.patch(POD, "web", gate, "default", patch_type=PatchType.STRATEGIC, subresource="status")
        await plane.settle()
        ready = condition_of(await plane.client.get(POD, "web", "default"), "Ready")
        assert ready is not None and ready["status"] == "True" and "reason" not in ready


async def test_a_pod_starts_only_when_its_claim_is_allocated_and_reserved() -> None:
    async with ControlPlane() as plane, simulated(plane, 1):
        claims = [{"name": "gpu", "resourceClaimName": "gpu"}]
        pod = await plane.client.create(POD, bound_pod("p", "simulated-1", resourceClaims=claims))
        await plane.virtual.advance(20)
        assert await phase_of(plane, "p") == "Pending"
        await plane.client.create(RESOURCE_CLAIM, {"metadata": {"name": "gpu"}, "spec": {}}, "default")
        await plane.virtual.advance(20)
        assert await phase_of(plane, "p") == "Pending"
        status = {"allocation": {"devices": {}}, "reservedFor": [as_consumer(pod)]}
        await plane.client.patch(RESOURCE_CLAIM, "gpu", {"status": status}, "default", subresource="status")
        await plane.virtual.advance(20)
        assert await phase_of(plane, "p") == "Running"


async def test_a_slow_server_does_not_make_renewals_rarer(monkeypatch) -> None:
    monkeypatch.setattr("kajitori.sim.nodes.RENEWED_AT_ONCE", 1)
    async with ControlPlane() as plane, simulated(plane, 20):
        patch, renewed = plane.client.patch, []

        async def slow(resource, name, *arguments, **options):
            await plane.virtual.sleep(2)
            renewed.extend([name] if resource.kind == "Lease" else [])
            return await patch(resource, name, *arguments, **options)

        monkeypatch.setattr(plane.client, "patch", slow)
        await plane.virtual.advance(35)
        assert len(set(renewed)) == 20
        assert {renewed.count(name) for name in renewed} <= {3, 4}


async def test_each_outage_of_the_server_is_logged_once(monkeypatch, caplog) -> None:
    async def unreachable(*arguments, **options):
        raise Disconnected("cannot connect")

    async with ControlPlane() as plane, simulated(plane, 5):
        for outages in (1, 2):
            with monkeypatch.context() as outage:
                outage.setattr(plane.client, "patch", unreachable)
                await plane.virtual.advance(25)
            await plane.virtual.advance(15)
            assert caplog.text.count("cannot renew the lease") == outages


async def test_a_pod_that_has_taken_the_name_of_a_deleted_one_stays(monkeypatch) -> None:
    async with ControlPlane() as plane, simulated(plane, 1):
        await plane.add(bound_pod("web", "simulated-1"))
        await plane.virtual.advance(1)
        delete = plane.client.delete
        successors = replace_before_deletion(monkeypatch, plane.client)
        await delete(POD, "web", "default")
        await plane.virtual.advance(5)
        assert [(await plane.client.get(POD, "web", "default"))["metadata"]["uid"]] == successors
