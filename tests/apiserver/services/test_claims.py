"""Numbers of Services are claimed in the store that several servers share; each server has its own memory."""

import asyncio
import copy
import random
from collections.abc import Callable
from typing import Any

import pytest

from kajitori.api.errors import Invalid
from kajitori.api.kinds import core, networking
from kajitori.apiserver.requests.hooks import WriteContext
from kajitori.apiserver.services.allocation import ServiceHooks, numbers_of
from kajitori.apiserver.services.claims import SERVICE_NODE_PORT, SETTLED_S, ServiceClaims
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects
from tools.harness.fakes.requests import ADMIN

WRITE = WriteContext(ADMIN)
NOW_S = 1_800_000_000.0


class Store(FakeObjects):
    """The store of two servers. With `deaf`, a server never sees changes of Services."""

    def deaf(self) -> DeafObjects:
        return DeafObjects(self)


class DeafObjects:
    """The same store for a server whose memory is not up to date."""

    def __init__(self, store: FakeObjects) -> None:
        self._store = store

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store, name)

    def subscribe(self, resource: Any, watcher: Any) -> Callable[[], None]:
        return lambda: None


class Server:
    def __init__(self, objects: Any, clock: VirtualClock, seed: int = 1) -> None:
        self.objects = objects
        self.claims = ServiceClaims(objects, clock, numbers_of)
        self.hooks = ServiceHooks(objects, ("10.96.0.0/16",), random.Random(seed), self.claims)

    async def create(self, name: str, **spec: Any) -> dict[str, Any]:
        obj = service(name, **spec)
        await self.hooks.before_create(obj, WRITE)
        return await self.objects.create(core.SERVICE, obj)

    async def delete(self, name: str) -> None:
        self.hooks.after_delete(await self.objects.delete(core.SERVICE, name, "default"))


def service(name: str, **spec: Any) -> dict[str, Any]:
    ports = [{"port": 80, "protocol": "TCP"}]
    metadata = {"name": name, "namespace": "default", "uid": f"uid-{name}"}
    return {"metadata": metadata, "spec": {"type": "ClusterIP", "ports": ports, **spec}}


def claimed(store: FakeObjects) -> set[str]:
    kinds = (networking.IP_ADDRESS, SERVICE_NODE_PORT)
    return {obj["metadata"]["name"] for kind in kinds for obj in store.cached_list(kind)}


@pytest.fixture
def store():
    return Store(NOW_S)


@pytest.fixture
def clock():
    return VirtualClock(NOW_S)


async def settled(times: int = 20) -> None:
    for _ in range(times):
        await asyncio.sleep(0)


async def test_a_service_has_an_ip_address_object_as_upstream_makes_it(store, clock) -> None:
    await Server(store, clock).create("web", clusterIP="10.96.0.20", type="NodePort")
    (address,) = store.cached_list(networking.IP_ADDRESS)
    assert address["metadata"]["name"] == "10.96.0.20"
    assert address["metadata"]["labels"] == {
        "ipaddress.kubernetes.io/ip-family": "IPv4",
        "ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io",
    }
    parent = {"resource": "services", "namespace": "default", "name": "web"}
    assert address["spec"] == {"parentRef": parent}
    assert len(claimed(store)) == 2


async def test_servers_with_stale_caches_allocate_different_values(store, clock) -> None:
    # With the same seed, both would choose the same random numbers.
    servers = [Server(store.deaf(), clock), Server(store.deaf(), clock)]
    made = await asyncio.gather(
        *(servers[n % 2].create(f"s{n}", type="NodePort") for n in range(40)),
    )
    assert len({obj["spec"]["clusterIP"] for obj in made}) == 40
    assert len({obj["spec"]["ports"][0]["nodePort"] for obj in made}) == 40
    await settled()
    assert claimed(store) == {claim.name for obj in made for claim in numbers_of(obj).claims()}


async def test_value_requested_at_two_servers_is_allocated_once(store, clock) -> None:
    a, b = Server(store.deaf(), clock), Server(store.deaf(), clock)
    await a.create("a", clusterIP="10.96.0.20")
    with pytest.raises(Invalid, match=r"failed to allocate IP 10\.96\.0\.20: provided IP is already allocated"):
        await b.create("b", clusterIP="10.96.0.20")
    ports = [{"port": 80, "protocol": "TCP", "nodePort": 30100}]
    await a.create("c", type="NodePort", ports=ports)
    with pytest.raises(Invalid, match=r"spec.ports\[0\].nodePort: Invalid value: 30100: provided port is already"):
        await b.create("d", type="NodePort", ports=ports)
    await settled()
    assert {"10.96.0.20", "30100"} <= claimed(store)
    assert len(claimed(store)) == 3  # no claim is left of the rejected Service


async def test_allocation_is_released_with_its_service(store, clock) -> None:
    server = Server(store, clock)
    await server.create("a", clusterIP="10.96.0.20")
    await server.delete("a")
    await server.create("b", clusterIP="10.96.0.20")
    await server.delete("b")
    await settled()
    assert claimed(store) == set()


async def test_allocation_dropped_by_an_update_is_released(store, clock) -> None:
    server = Server(store, clock)
    old = await server.create("a", type="NodePort")
    new = copy.deepcopy(old)
    new["spec"]["type"] = "ClusterIP"
    assert core.SERVICE.prepare_update is not None
    core.SERVICE.prepare_update(new, old)
    await server.hooks.before_update(new, old, WRITE)
    server.hooks.after_update(store.put(core.SERVICE, new), old)
    await settled()
    assert claimed(store) == {old["spec"]["clusterIP"]}


async def test_failed_write_releases_its_claims(store, clock) -> None:
    server = Server(store, clock)
    obj = service("a", type="NodePort")
    await server.hooks.before_create(obj, WRITE)
    assert len(claimed(store)) == 2
    server.hooks.rollback(obj)
    await settled()
    assert claimed(store) == set()


async def test_rejected_duplicate_create_does_not_release_the_claim(store, clock) -> None:
    """Two servers create the same Service with the same address; one of them is too late."""
    a, b = Server(store.deaf(), clock), Server(store.deaf(), clock)
    await a.create("same", clusterIP="10.96.0.20")
    late = service("same", clusterIP="10.96.0.20")
    late["metadata"]["uid"] = "other"
    await b.hooks.before_create(late, WRITE)
    b.hooks.rollback(late)
    await settled()
    assert claimed(store) == {"10.96.0.20"}


async def test_claims_are_repaired(store, clock) -> None:
    # This Service is from a version without claims.
    store.put(core.SERVICE, service("old", clusterIP="10.96.0.30", clusterIPs=["10.96.0.30"]))
    # This address has the label of ours, but no Service.
    labels = {"ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io"}
    store.put(networking.IP_ADDRESS, {"metadata": {"name": "2001:db8::1", "labels": labels}, "spec": {}})
    server = Server(store, clock)
    await server.claims.take(service("never"), numbers_of(service("never", clusterIP="10.96.0.31")))
    task = asyncio.create_task(server.claims.run())
    await settled()
    assert claimed(store) == {"2001:db8::1", "10.96.0.30", "10.96.0.31"}  # its Service may be about to be written
    await clock.advance(SETTLED_S + 1)
    assert claimed(store) == {"10.96.0.30"}
    await store.delete(networking.IP_ADDRESS, "10.96.0.30")
    await clock.advance(SETTLED_S + 1)
    assert claimed(store) == {"10.96.0.30"}
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


async def test_leaked_claim_can_be_taken_over(store, clock) -> None:
    server = Server(store, clock)
    await server.claims.take(service("never"), numbers_of(service("never", clusterIP="10.96.0.31")))
    with pytest.raises(Invalid):
        await server.create("web", clusterIP="10.96.0.31")
    await clock.advance(SETTLED_S + 1)
    await server.create("web", clusterIP="10.96.0.31")
