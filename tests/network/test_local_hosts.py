"""Which hosts of Ingresses and Gateways get a certificate of the local CA, and which addresses they have."""

import asyncio
from dataclasses import replace
from unittest.mock import Mock

from cryptography.hazmat.primitives.asymmetric import ec

from kajitori.api.gateway import kinds
from kajitori.api.kinds.networking import INGRESS
from kajitori.api.meta import Object, condition_of, key_of
from kajitori.api.objects.forwarded_ports import FORWARDED, FORWARDED_PORTS, HostAddresses
from kajitori.api.resource import Resource
from kajitori.client.cache import Cache
from kajitori.network.dns.server import LocalHosts
from kajitori.network.envoy.resources.certificates import Certificate, certificate_resource, limit_local_hosts
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import EnvoyResources, Lookup
from kajitori.network.gateway.addresses import give
from kajitori.network.gateway.statuses import GatewayAddresses, statuses
from kajitori.network.ingress.compiler import Compiler, compile_ingress
from kajitori.network.ingress.status import write_status
from tests.support.network import gateways
from tests.support.network.gateways import NOW, POOL, conditions, gateway, listener, reported, route, world
from tests.support.network.ingresses import WEB, WEB_SLICE, compiled, ingress, key_pair, tls_secret
from tools.harness.fakes.cluster import ControlPlane


def issue(host: str) -> Certificate:
    return Certificate(certificate_resource(f"local {host}", b"", b""), frozenset([host]))


def lookup(*secrets: Object) -> Lookup:
    by_key = {key_of(each): each for each in secrets}
    return Lookup({key_of(WEB): WEB}.get, lambda _: [WEB_SLICE], by_key.get, local_certificate=issue)


def served(*ingresses: Object, secrets: tuple[Object, ...] = ()) -> EnvoyResources:
    return compile_ingress(ingresses, lookup(*secrets), ListenConfig())


def local_hosts(resources: EnvoyResources) -> set[str]:
    chains = [chain for chain in resources.listeners[1]["filter_chains"] if chain["name"].startswith("local ")]
    assert all(chain["name"] in resources.certificates for chain in chains)
    return {host for chain in chains for host in chain["filter_chain_match"]["server_names"]}


def secret(name: str, host: str, namespace: str = "shop") -> Object:
    return tls_secret(name, *key_pair(ec.generate_private_key(ec.SECP256R1()), host), namespace)


def test_only_local_hosts_get_a_certificate() -> None:
    hosts = ("a.localhost", "*.b.test", "test.example", "contest", "")
    found = served(*(ingress(f"i{number}", "/", host=host) for number, host in enumerate(hosts)))
    assert local_hosts(found) == {"a.localhost", "*.b.test"}


def test_it_turns_on_no_redirect() -> None:
    document = ingress("a", "/", annotations={"ssl-redirect": "true"})
    assert local_hosts(served(document)) == {"shop.test"}
    assert served(document).routes == compiled(document).routes


def test_the_users_certificates_take_precedence() -> None:
    own = ingress("own", "/", host="a.shop.test", tls=[{"hosts": ["*.shop.test"], "secretName": "t"}])
    missing = ingress("missing", "/", host="missing.test", tls=[{"secretName": "absent"}])
    every = (own, missing, ingress("beside", "/", host="b.shop.test"), ingress("bare", "/", host="bare.test"))
    assert local_hosts(served(*every, secrets=(secret("t", "*.shop.test"),))) == {"bare.test"}
    assert local_hosts(served(*every, secrets=(secret("default-certificate", "any.example", "kube-system"),))) == set()


def test_certificates_follow_the_ingresses() -> None:
    compiler, (a, b) = Compiler(ListenConfig()), (ingress(name, "/", host=f"{name}.test") for name in "ab")
    for documents, expected in (([a], {"a.test"}), ([a, b], {"a.test", "b.test"}), ([b], {"b.test"}), ([], set())):
        assert local_hosts(compiler.compile({key_of(each): each for each in documents}, lookup())) == expected


def test_a_namespace_beyond_its_limit_gets_one_event() -> None:
    found = served(*(ingress(f"i{number:02}", "/", host=f"h{number}.test") for number in range(66)))
    assert local_hosts(found) == {f"h{number}.test" for number in range(64)}
    assert [notice.owner.name for notice in found.notices] == ["i64"]


def test_full_namespaces_leave_a_certificate_for_a_new_one() -> None:
    hosts = {f"{number}.{namespace}.test": namespace for namespace in "abcdef" for number in range(100)}
    allowed = limit_local_hosts(hosts | {"late.test": "late"})
    assert len(allowed) == 256
    assert "late.test" in allowed


def test_a_local_listener_gets_certificates_for_its_routes() -> None:
    bare = [listener(name, "HTTPS", 443, host, tls=None) for name, host in (("a", "*.test"), ("b", "b.example"))]
    missing = listener("c", "HTTPS", 443, "c.test", tls={"certificateRefs": [{"name": "absent"}]})
    seen = world(gateway(*bare, missing), http=[route("r", hostnames=["shop.test", "b.example"])])
    seen = replace(seen, local_certificate=issue)
    assert set(gateways.compiled(seen).certificates) == {"local *.test", "local shop.test"}
    resolved = [conditions(each)["ResolvedRefs"][0] for each in reported(seen)["gate"]["listeners"]]
    assert resolved == ["True", "False", "False"]


def test_a_listener_reports_why_the_ca_fails() -> None:
    seen = world(gateway(listener("a", "HTTPS", 443, "a.test", tls=None)))
    (status,) = reported(seen, local_certificate=lambda _: "the CA is damaged")["gate"]["listeners"]
    assert {"status": "False", "message": "the CA is damaged"}.items() <= condition_of(
        {"status": status}, "Programmed"
    ).items()


def test_a_gateway_has_its_forwarded_address_while_it_is_forwarded() -> None:
    document = gateway(listener("http", "HTTP", 80))
    for ports, expected in (("10.89.0.254:80/TCP=20080", "127.0.0.1:20080"), ("", None)):
        seen, on_host = world(document), HostAddresses([{"metadata": {"annotations": {FORWARDED_PORTS: ports}}}])
        places = GatewayAddresses(give([document], [POOL]), on_host=on_host)
        updates = statuses(seen, gateways.compiled(seen), places, NOW)
        (document["status"],) = (each.status for each in updates if each.document is document)
        assert (condition_of(document, FORWARDED) or {}).get("message") == expected


async def test_pods_get_the_address_of_a_local_ingress() -> None:
    async with ControlPlane() as plane:
        cache = Cache(plane.client, plane.clock)
        hosts, changes = LocalHosts(cache), []
        hosts.subscribe(lambda: changes.append(hosts.find_addresses("a.test")))
        task = asyncio.ensure_future(cache.run())
        for number, host in enumerate(("a.test", "*.b.test", "c.example", "a.test"), 1):
            document = ingress(f"i{number}", "/", host=host, metadata={"namespace": "default"})
            await plane.add({"apiVersion": INGRESS.api_version, "kind": INGRESS.kind, **document})
            await write_status(plane.client, document, [{"ip": f"192.0.2.{number}"}, {"hostname": "localhost"}])
            await plane.virtual.advance(2)
        found = [hosts.find_addresses(host) for host in ("a.test", "x.b.test", "y.x.b.test", "c.example")]
        assert found == [["192.0.2.1"], ["192.0.2.2"], [], []]
        await plane.client.delete(INGRESS, "i1", "default")
        await plane.virtual.advance(1)
        assert changes[-1] == ["192.0.2.4"]
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def test_pods_get_the_address_of_a_local_gateway() -> None:
    def attached(name: str, host: str, accepted: str, /, **parent: str) -> Object:
        entry = {"parentRef": parent, "conditions": [{"type": "Accepted", "status": accepted}]}
        return route(name, hostnames=[host]) | {"status": {"parents": [entry]}}

    gate = gateway(listener("a", "HTTP", 80, "*.deep.test"), listener("b", "HTTP", 80, "both.test"))
    gate["metadata"]["creationTimestamp"] = created = "2026-01-01T00:00:00Z"
    gate["status"] = {"addresses": [{"value": "192.0.2.9"}, {"type": "Hostname", "value": "localhost"}]}
    listener_set = gateway(listener("c", "HTTP", 80, "set.test"), name="more", parentRef={"name": "gate"})
    listener_set["status"] = {"conditions": [{"type": "Accepted", "status": "True"}]}
    routes = (
        attached("direct", "route.test", "True", name="gate"),
        attached("nested", "nested.test", "True", kind="ListenerSet", name="more"),
        attached("rejected", "rejected.test", "False", name="gate"),
        attached("mesh", "mesh.test", "True", kind="Service", name="gate"),
        attached("public", "shop.example", "True", name="gate"),
    )
    both = ingress("both", "/", host="both.test") | {"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}}
    both["metadata"]["creationTimestamp"] = created
    objects = {kinds.GATEWAY: [gate], kinds.LISTENER_SET: [listener_set], kinds.HTTP_ROUTE: routes, INGRESS: [both]}

    def informer(resource: Resource) -> Mock:
        found, indexes = objects.get(resource, ()), {}
        return Mock(
            add_index=indexes.__setitem__,
            by_index=lambda index, value: [each for each in found if value in indexes[index](each)],
            get={key_of(each): each for each in found}.get,
        )

    hosts = LocalHosts(Mock(informer=informer))
    for host in ("route.test", "nested.test", "set.test", "a.b.deep.test"):
        assert hosts.find_addresses(host) == ["192.0.2.9"], host
    for host in ("rejected.test", "mesh.test", "shop.example", "deep.test"):
        assert hosts.find_addresses(host) == [], host
    assert hosts.find_addresses("both.test") == ["192.0.2.1"]
