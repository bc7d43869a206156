"""Gateways beside the Ingresses, over a whole API server, in virtual time, with an Envoy that serves nobody."""

import asyncio
import copy
import json
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import cast

import pytest
from cryptography.hazmat.primitives.asymmetric import ec

from kajitori.api.errors import Invalid, StatusError
from kajitori.api.gateway import kinds
from kajitori.api.gateway.definitions import GATEWAY_CLASS
from kajitori.api.kinds.core import EVENT, NAMESPACE, SECRET, SERVICE
from kajitori.api.kinds.networking import INGRESS, INGRESS_CLASS
from kajitori.api.meta import Object, ObjectKey
from kajitori.api.objects.ingresses import CONTROLLER
from kajitori.api.resource import Resource
from kajitori.api.shapes import definition, version
from kajitori.client.cache import Cache
from kajitori.client.interface import Client
from kajitori.kit.clock import VirtualClock
from kajitori.network.envoy.xds.stream import CERTIFICATES, ENDPOINTS, LISTENERS
from kajitori.network.gateway.addresses import Pool
from kajitori.network.gateway.controller import GatewayConfig, Gateways
from kajitori.network.gateway.envoy_listeners import LISTENER_PREFIX
from kajitori.network.gateway.statuses import StatusUpdate
from kajitori.network.ingress.controller import IngressConfig, IngressController
from kajitori.network.sync.single_objects import SingleObjects
from tests.support.apiserver.included_crds import CRD, alpha_release, plane_with_crds
from tests.support.network.fake_envoy import FakeEnvoy, held, hosts, install_fake_envoy
from tests.support.network.gateways import POOL, conditions, gateway, grant, listener, of_route, route
from tests.support.network.ingresses import compiled, key_pair, tls_secret
from tools.harness.fakes.cluster import ControlPlane

pytestmark = pytest.mark.sweep

HTTP = listener("http", "HTTP", 80)
BACKEND = {"service": {"name": "web", "port": {"number": 80}}}


class Link:
    """A link with addresses, in the place of the kernel's."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.addresses: set[str] = set()
        monkeypatch.setattr("kajitori.network.gateway.link.run", self.show)
        monkeypatch.setattr("kajitori.network.gateway.link.ip_batch", self.change)
        monkeypatch.setattr("kajitori.network.gateway.controller.PeerAddresses.own", self.outside)

    async def show(self, *_: str) -> str:
        return json.dumps([{"addr_info": [{"local": address} for address in self.addresses]}])

    async def change(self, commands: list[str]) -> None:
        for command in commands:
            _, verb, address, *_ = command.split()
            (self.addresses.add if verb == "add" else self.addresses.discard)(address.removesuffix("/32"))

    async def outside(self) -> tuple[str, ...]:
        return ("192.0.2.9",)


@asynccontextmanager
async def running_controller(
    directory: Path, monkeypatch: pytest.MonkeyPatch, pools: tuple[Pool, ...] = (POOL,)
) -> AsyncIterator[tuple[ControlPlane, Link]]:
    install_fake_envoy(monkeypatch)
    link = Link(monkeypatch)

    async with plane_with_crds() as (plane, _):
        cache = Cache(plane.client, plane.clock)
        gateways = Gateways(GatewayConfig(pools, "bridge"), plane.client, cache, plane.clock)
        controller = IngressController(IngressConfig(directory), plane.client, cache, plane.clock, gateways=gateways)
        tasks = [asyncio.ensure_future(part.run()) for part in (cache, controller)]
        await plane.virtual.advance(1)
        yield plane, link
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def make(plane: ControlPlane, resource: Resource, document: Object) -> None:
    document["metadata"]["namespace"] = "default"
    for parent in document["spec"].get("parentRefs", ()):
        del parent["namespace"]
    kind = {"apiVersion": resource.api_version, "kind": resource.kind}
    await plane.client.create(resource, {**kind, **document})
    await plane.virtual.advance(5)


async def test_unreadable_gateway_does_not_affect_ingresses(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_controller(tmp_path, monkeypatch) as (plane, _):
        await make(plane, kinds.GATEWAY, gateway(HTTP))
        own = {"metadata": {"name": "k"}, "spec": {"controller": CONTROLLER}}
        await plane.client.create(INGRESS_CLASS, {"apiVersion": INGRESS.api_version, "kind": "IngressClass", **own})
        monkeypatch.setattr("kajitori.network.gateway.controller.give", None)
        await make(plane, kinds.HTTP_ROUTE, route("web", hostnames=["a.test"]))
        rule = {"host": "shop.test", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": BACKEND}]}}
        await make(plane, INGRESS, {"metadata": {"name": "i"}, "spec": {"ingressClassName": "k", "rules": [rule]}})
        assert "shop.test" in hosts(tmp_path)
        assert len(held(tmp_path)[LISTENERS]) == 3  # the Gateway stays, too


async def test_a_changed_ingress_does_not_bring_back_old_endpoints(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_controller(tmp_path, monkeypatch) as (plane, _):
        meta = {"name": "web", "namespace": "default", "labels": {"kubernetes.io/service-name": "web"}}
        await make(plane, SERVICE, {"metadata": dict(meta), "spec": {"ports": [{"port": 80}]}})
        await make(plane, kinds.GATEWAY, gateway(HTTP))
        await make(plane, kinds.HTTP_ROUTE, route("web", {"backendRefs": [{"name": "web", "port": 80}]}))
        piece = {"addressType": "IPv4", "ports": [{"port": 80}], "endpoints": [{"addresses": ["10.244.0.9"]}]}
        await plane.add({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": meta, **piece})
        await plane.virtual.advance(5)
        await make(plane, INGRESS, {"metadata": {"name": "i"}, "spec": {"defaultBackend": BACKEND}})
        assert "10.244.0.9" in json.dumps([item.source for item in held(tmp_path)[ENDPOINTS].values()])


async def test_the_experimental_channel_is_noticed_when_it_is_installed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_controller(tmp_path, monkeypatch) as (plane, _):
        await make(plane, kinds.GATEWAY, gateway(HTTP))
        await make(plane, kinds.HTTP_ROUTE, route("web"))
        assert "HTTPRouteRetry" not in str(await plane.client.get(kinds.GATEWAY_CLASS, kinds.CLASS))
        anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        found = copy.deepcopy(await plane.client.get(CRD, f"httproutes.{kinds.GROUP}"))
        spec = found["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
        spec["properties"]["rules"]["items"]["properties"]["retry"] = anything
        await plane.client.update(CRD, found)
        policy = kinds.UNSUPPORTED[0]
        approval = {"annotations": {"api-approved.kubernetes.io": "unapproved"}}
        shape = {"type": "object", "properties": {"spec": anything}}
        await plane.client.create(CRD, definition(policy, [version(policy, policy.version, shape, [])], approval))
        await plane.virtual.advance(5)
        for service in ("web", "of-others"):
            await make(plane, policy, {"metadata": {"name": service}, "spec": {"targetRefs": [{"name": service}]}})
        assert "HTTPRouteRetry" in str(await plane.client.get(kinds.GATEWAY_CLASS, kinds.CLASS))
        events = (await plane.client.list(EVENT)).items
        assert [each["involvedObject"]["name"] for each in events if each["reason"] == "Unsupported"] == ["web"]


async def test_a_gateway_of_another_controller_gets_no_address(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_controller(tmp_path, monkeypatch) as (plane, link):
        await make(plane, kinds.GATEWAY, gateway(HTTP, name="a", gatewayClassName="other"))
        await make(plane, kinds.GATEWAY, gateway(HTTP))
        assert link.addresses == {"10.89.0.254"}


async def test_a_gateway_comes_and_goes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_controller(tmp_path, monkeypatch) as (plane, link):
        await make(plane, kinds.GATEWAY, gateway(HTTP))
        await make(plane, kinds.HTTP_ROUTE, route("web", hostnames=["a.test"]))
        made = await plane.client.get(kinds.GATEWAY, "gate", "default")
        assert conditions(made["status"])["Programmed"] == ("True", "Programmed")
        assert [address["value"] for address in made["status"]["addresses"]] == ["10.89.0.254", "192.0.2.9"]
        found = await plane.client.get(kinds.HTTP_ROUTE, "web", "default")
        assert of_route(found["status"])["ResolvedRefs"] == ("False", "BackendNotFound")
        assert link.addresses == {"10.89.0.254"}
        assert len(held(tmp_path)[LISTENERS]) == 3
        await plane.client.delete(kinds.GATEWAY, "gate", "default")
        await plane.virtual.advance(5)
        assert link.addresses == set()
        assert held(tmp_path)[LISTENERS].keys() == {"http", "https"}
        found = await plane.client.get(kinds.HTTP_ROUTE, "web", "default")
        assert found["status"]["parents"] == []


async def test_a_gateway_that_becomes_internal_leaves_the_machines_ports(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_controller(tmp_path, monkeypatch) as (plane, _link):
        await make(plane, kinds.GATEWAY, gateway(HTTP))
        await make(plane, kinds.HTTP_ROUTE, route("web", hostnames=["a.test"]))
        assert "a.test" in hosts(tmp_path)
        made = await plane.client.get(kinds.GATEWAY, "gate", "default")
        made["metadata"]["annotations"] = {"kajitori.io/internal": "true"}
        await plane.client.update(kinds.GATEWAY, made)
        await plane.virtual.advance(5)
        assert "a.test" not in hosts(tmp_path)
        assert len(held(tmp_path)[LISTENERS]) == 3
        made = await plane.client.get(kinds.GATEWAY, "gate", "default")
        assert [address["value"] for address in made["status"]["addresses"]] == ["10.89.0.254"]


MARKED = {"metadata": {"annotations": {"kajitori.io/internal": "true"}}}
FOR_A_CLOUD = {"spec": {"infrastructure": {"annotations": {"networking.gke.io/load-balancer-type": "Internal"}}}}


@pytest.mark.parametrize(
    ("resource", "name", "change", "public"),
    [
        (kinds.HTTP_ROUTE, "web", MARKED, {"bystander.test"}),
        (kinds.LISTENER_SET, "more", MARKED, {"bystander.test"}),
        (kinds.GATEWAY, "gate", FOR_A_CLOUD, set()),
        (kinds.GATEWAY_CLASS, "kajitori", MARKED, set()),
    ],
    ids=["route", "listener set", "infrastructure", "class"],
)
async def test_what_becomes_internal_is_served_only_by_an_internal_gateway(
    tmp_path, monkeypatch, resource, name, change, public
):
    async def read_status():
        await plane.virtual.advance(60)
        return str((await plane.client.get(resource, name, namespace))["status"])

    namespace = "default" if resource.namespaced else ""
    more = {"parentRef": {"name": "gate"}, "listeners": [HTTP | {"hostname": "*.more.test"}]}
    both = {"web.more.test", "bystander.test"}
    async with running_controller(tmp_path, monkeypatch) as (plane, _link):
        await make(plane, kinds.GATEWAY, gateway(HTTP, allowedListeners={"namespaces": {"from": "Same"}}))
        await make(plane, kinds.LISTENER_SET, {"metadata": {"name": "more"}, "spec": more})
        await make(plane, kinds.HTTP_ROUTE, route("bystander", hostnames=["bystander.test"]))
        await make(plane, kinds.HTTP_ROUTE, route("web", hostnames=["web.more.test"]))
        to_set = {"spec": {"parentRefs": [{"kind": "ListenerSet", "name": "more"}]}}
        await plane.client.patch(kinds.HTTP_ROUTE, "web", to_set, "default")
        assert "internal" not in await read_status() and both.issubset(hosts(tmp_path))

        await plane.client.patch(resource, name, change, namespace)
        assert ("Gateway default/gate is not" in await read_status()) == bool(public)
        assert both.intersection(hosts(tmp_path)) == public

        await plane.client.patch(kinds.GATEWAY, "gate", MARKED, "default")
        assert "internal" not in await read_status()
        assert both.isdisjoint(hosts(tmp_path)) and "web.more.test" in str(held(tmp_path))
        assert not (await plane.client.list(EVENT, "default")).items


async def test_route_that_envoy_rejects_is_excluded_and_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_controller(tmp_path, monkeypatch) as (plane, _link):
        await make(plane, kinds.GATEWAY, gateway(HTTP))
        rejected = {"matches": [{"path": {"type": "Exact", "value": FakeEnvoy.rejected}}]}
        await make(plane, kinds.HTTP_ROUTE, route("bad", rejected))
        await make(plane, kinds.HTTP_ROUTE, route("good", {}))
        await plane.virtual.advance(10)
        accepted = {}
        for name in ("bad", "good"):
            found = await plane.client.get(kinds.HTTP_ROUTE, name, "default")
            accepted[name] = of_route(found["status"])["Accepted"]
        assert accepted == {"bad": ("False", "UnsupportedValue"), "good": ("True", "Accepted")}


async def give_address(plane: ControlPlane) -> None:
    """Do to a Gateway what the machine does that gives the addresses."""
    made = await plane.client.get(kinds.GATEWAY, "gate", "default")
    status = {"addresses": [{"type": "IPAddress", "value": "10.89.0.254"}]}
    await plane.client.update(kinds.GATEWAY, {**made, "status": status}, subresource="status")
    await plane.virtual.advance(5)


async def test_a_joined_machine_serves_a_gateway_at_its_own_ports(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_controller(tmp_path, monkeypatch, pools=()) as (plane, link):
        await plane.client.create(kinds.GATEWAY_CLASS, GATEWAY_CLASS)
        await make(plane, kinds.GATEWAY, gateway(HTTP))
        await make(plane, kinds.HTTP_ROUTE, route("web", hostnames=["a.test"]))
        made = await plane.client.get(kinds.GATEWAY, "gate", "default")
        assert "addresses" not in made.get("status", {}), "the machine that gives the addresses tells the owner"
        await give_address(plane)
        assert "a.test" in hosts(tmp_path)
        assert link.addresses == set()


async def test_a_joined_machine_follows_the_certificates_that_a_gateway_may_use(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_controller(tmp_path, monkeypatch, pools=()) as (plane, _):
        await plane.client.create(kinds.GATEWAY_CLASS, GATEWAY_CLASS)
        await plane.client.create(NAMESPACE, {"metadata": {"name": "certificates"}})
        for name, namespace in (("far", "certificates"), ("shown", "default")):
            secret = tls_secret(name, *key_pair(ec.generate_private_key(ec.SECP256R1()), "a.test"))
            secret["metadata"]["namespace"] = namespace
            await plane.client.create(SECRET, secret)
        tls = {"mode": "Terminate", "certificateRefs": [{"name": "far", "namespace": "certificates"}]}
        made = gateway(listener("https", "HTTPS", 443, tls=tls))
        made["spec"]["tls"] = {"backend": {"clientCertificateRef": {"name": "shown"}}}
        asked: list[str] = []
        watch = SingleObjects.want

        def want(self: SingleObjects, keys: Iterable[ObjectKey]) -> None:
            found = list(keys)
            asked.extend(str(key) for key in found)
            watch(self, found)

        monkeypatch.setattr(SingleObjects, "want", want)
        await make(plane, kinds.GATEWAY, made)
        await make(plane, kinds.HTTP_ROUTE, route("web", hostnames=["a.test"]))
        await give_address(plane)
        assert "default/shown" in asked, "the certificate for pods"
        assert "certificates/far" not in asked, "the API would refuse it until there is a ReferenceGrant"
        allowed = grant("Gateway", "Secret", "certificates")
        allowed["spec"]["from"][0]["namespace"] = "default"
        allowed |= {"apiVersion": kinds.REFERENCE_GRANT.api_version, "kind": kinds.REFERENCE_GRANT.kind}
        await plane.client.create(kinds.REFERENCE_GRANT, allowed)
        await plane.virtual.advance(5)
        assert "far" in {name.partition("-")[0] for name in held(tmp_path)[CERTIFICATES]}


async def test_a_new_agent_knows_certificates_before_envoy_gets_another_listener(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_controller(tmp_path, monkeypatch, pools=()) as (plane, _):
        await plane.client.create(kinds.GATEWAY_CLASS, GATEWAY_CLASS)
        secret = tls_secret("t", *key_pair(ec.generate_private_key(ec.SECP256R1()), "a.test"), "default")
        await plane.client.create(SECRET, secret)
        await make(plane, kinds.GATEWAY, gateway(listener("https", "HTTPS", 443)))
        await give_address(plane)
        cache = Cache(plane.client, plane.clock)
        agent = Gateways(GatewayConfig((), "bridge"), plane.client, cache, plane.clock)
        following = asyncio.ensure_future(cache.run())
        settled = asyncio.ensure_future(agent.settled([f"{LISTENER_PREFIX}gate"], lambda: None))
        await plane.virtual.advance(1)
        assert settled.done()
        assert agent.added_to(compiled()).certificates
        following.cancel()


async def test_rejected_status_write_is_not_retried() -> None:
    """The pause before another attempt would hold up the states of other objects."""

    class Rejecting:
        def __init__(self, error: StatusError) -> None:
            self._error = error

        async def update(self, *_: object, **__: object) -> Object:
            raise self._error

    async def settled(error: StatusError) -> bool:
        client, clock = cast(Client, Rejecting(error)), VirtualClock()
        gateways = Gateways(GatewayConfig((POOL,), "bridge"), client, Cache(client, clock), clock)
        return await gateways._write(StatusUpdate(kinds.GATEWAY, gateway(HTTP), {}))

    assert await settled(Invalid("too many addresses"))
    assert not await settled(StatusError("the store does not answer"))


async def test_a_field_without_effect_gets_an_event(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_controller(tmp_path, monkeypatch) as (plane, _):
        await make(plane, kinds.GATEWAY, gateway(HTTP, infrastructure={"labels": {"a": "b"}}))
        (event,) = (await plane.client.list(EVENT, "default")).items
        assert (event["involvedObject"]["kind"], event["reason"]) == ("Gateway", "FieldIgnored")
        assert event["message"] == "spec.infrastructure.labels is ignored: no objects are created for a Gateway"


async def test_routes_of_an_earlier_release_are_served(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_controller(tmp_path, monkeypatch) as (plane, _):
        await plane.client.create(CRD, alpha_release(kinds.TCP_ROUTE))
        await make(plane, kinds.GATEWAY, gateway(listener("db", "TCP", 5432)))
        earlier, rules = kinds.earlier_version(kinds.TCP_ROUTE), [{"backendRefs": [{"name": "db", "port": 5432}]}]
        spec = {"parentRefs": route("db")["spec"]["parentRefs"], "rules": rules}
        await make(plane, earlier, {"metadata": {"name": "db"}, "spec": spec})
        (parent,) = (await plane.client.get(earlier, "db", "default"))["status"]["parents"]
        assert ("Accepted", "True") in [(each["type"], each["status"]) for each in parent["conditions"]]
