"""Controllers know only the metadata of kinds that they do not implement, and still treat their objects exactly."""

import asyncio

import orjson
import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION as CRD
from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE, RESOURCE_QUOTA
from kajitori.api.kinds.rbac import ROLE
from kajitori.api.meta import ObjectKey, is_deleting, name_of, uid_of
from kajitori.api.resource import Resource
from kajitori.apiserver.local_client import ServerWire
from kajitori.controllers import Controller
from kajitori.controllers.discovery import DiscoveryController
from kajitori.controllers.run import ControllerManager
from kajitori.testing import simulated_cluster
from tools.benchmarks.apiserver import charts
from tools.harness.fakes.cluster import ControlPlane

WIDGET = Resource(group="example.com", version="v1", kind="Widget", plural="widgets", namespaced=True)
BULK = "the bulk"
HOLD = "example.com/hold"


class Cluster:
    def __init__(self, simulated, manager):
        self.simulated, self.client, self.manager = simulated, simulated.client, manager

    async def settle(self):
        await self.simulated.advance(12)

    async def add(self, name, owner=None, kind=WIDGET, **metadata):
        if owner:
            reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": name_of(owner)}
            metadata["ownerReferences"] = [{**reference, "uid": uid_of(owner), "blockOwnerDeletion": True}]
        metadata |= {"name": name, "annotations": {"copy": BULK}}
        obj = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": metadata, "data": {"text": BULK}}
        return await self.client.create(kind, obj, "team")

    async def widgets(self):
        await self.settle()
        return {name_of(obj): obj for obj in (await self.client.list(WIDGET, "team")).items}

    async def release(self, name):
        await self.client.patch(WIDGET, name, {"metadata": {"finalizers": None}}, "team")


@pytest.fixture
async def cluster(monkeypatch):
    """A cluster with the kind WIDGET. Its controllers may read nothing whole of it but the new CRD, once."""
    managers, whole_reads, respond = [], [], ServerWire._respond

    def make_manager(*arguments, **options):
        managers.append(ControllerManager(*arguments, **options))
        return managers[-1]

    async def note_and_respond(wire, method, target, body, headers):
        is_read = wire._component and method == "GET" and (WIDGET.plural in target or CRD.plural in target)
        if is_read and "as=PartialObjectMetadata" not in headers.get("Accept", ""):
            whole_reads.append(target)
        return await respond(wire, method, target, body, headers)

    monkeypatch.setattr("kajitori.sim.virtual_cluster.ControllerManager", make_manager)
    monkeypatch.setattr(ServerWire, "_respond", note_and_respond)
    async with simulated_cluster(nodes=1, heartbeat_s=600) as simulated:
        cluster = Cluster(simulated, *managers)
        await cluster.client.create(NAMESPACE, {"metadata": {"name": "team"}})
        data = {"type": "object", "description": BULK, "additionalProperties": {"type": "string"}}
        await cluster.client.create(CRD, charts.crd(WIDGET.group, WIDGET.kind, {"data": data}))
        await cluster.settle()
        yield cluster
    assert whole_reads == [f"{CRD.path(None)}?fieldSelector=metadata.name%3Dwidgets.example.com"]


async def test_caches_have_neither_content_nor_schemas(cluster):
    await cluster.add("a")
    await cluster.settle()
    for kind in (WIDGET, CRD):
        cached = cluster.manager.context.kinds.cached(kind).list()
        assert kind.kind in {obj["kind"] for obj in cached}
        assert BULK.encode() not in orjson.dumps(cached)


async def test_controllers_start_without_the_thread_for_large_documents(cluster):
    """A thread would make the order of events in virtual time depend on the machine, and does not survive a fork."""
    assert cluster.simulated._server.backend.offloader._thread is None


async def test_garbage_is_collected_in_every_propagation_policy(cluster):
    for policy in ("Background", "Foreground", "Orphan"):
        owner = await cluster.add(policy.lower())
        await cluster.add(f"of-{policy.lower()}", owner, finalizers=[HOLD] if policy == "Foreground" else [])
    await cluster.add("of-built-in", await cluster.add("settings", kind=CONFIG_MAP))
    await cluster.add("of-kept", await cluster.add("kept"))
    await cluster.settle()
    await cluster.client.delete(CONFIG_MAP, "settings", "team")
    for policy in ("Background", "Foreground", "Orphan"):
        await cluster.client.delete(WIDGET, policy.lower(), "team", propagation=policy)
    left = await cluster.widgets()
    assert set(left) == {"foreground", "of-foreground", "of-orphan", "kept", "of-kept"}
    orphan = left["of-orphan"]
    assert "ownerReferences" not in orphan["metadata"]
    assert (orphan["data"], orphan["metadata"]["annotations"]) == ({"text": BULK}, {"copy": BULK})
    await cluster.release("of-foreground")
    assert set(await cluster.widgets()) == {"of-orphan", "kept", "of-kept"}


async def test_quota_is_freed_by_the_garbage_collector(cluster):
    quota = {"metadata": {"name": "two"}, "spec": {"hard": {"count/widgets.example.com": "2"}}}
    await cluster.client.create(RESOURCE_QUOTA, quota, "team")
    await cluster.settle()
    await cluster.add("dependent", await cluster.add("owner"))
    with pytest.raises(Forbidden, match="exceeded quota"):
        await cluster.add("third")
    await cluster.client.delete(WIDGET, "owner", "team")
    assert not await cluster.widgets()
    used = (await cluster.client.get(RESOURCE_QUOTA, "two", "team"))["status"]["used"]
    assert used == {"count/widgets.example.com": "0"}


async def test_namespace_waits_for_the_finalizer_of_a_custom_object(cluster):
    await cluster.add("free")
    await cluster.add("held", finalizers=[HOLD])
    await cluster.client.delete(NAMESPACE, "team")
    (held,) = (await cluster.widgets()).values()
    assert is_deleting(held)
    conditions = (await cluster.client.get(NAMESPACE, "team"))["status"]["conditions"]
    assert any(f"{HOLD} in 1 resource instances" in each["message"] for each in conditions)
    await cluster.release("held")
    await cluster.settle()
    assert "team" not in map(name_of, (await cluster.client.list(NAMESPACE)).items)


class Reader(Controller):
    name = "reader"

    def sources(self):
        return ()

    async def reconcile(self, key):
        pass


async def test_a_users_controller_finds_whole_objects_of_kinds_that_it_has_not_declared():
    rules = [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]
    async with ControlPlane() as plane:
        await plane.client.create(ROLE, {"metadata": {"name": "r"}, "rules": rules}, "default")
        manager = ControllerManager(plane.client, plane.virtual, [DiscoveryController, Reader])
        running = asyncio.create_task(manager.run())
        await plane.virtual.advance(5)
        assert manager.context.get(ROLE, ObjectKey("default", "r"))["rules"] == rules
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
