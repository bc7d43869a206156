"""Names outside the cluster are resolved by the agent, and never lead to the node itself."""

import asyncio
import socket
from dataclasses import replace

import pytest

from kajitori.api.meta import Object
from kajitori.kit.clock import VirtualClock
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import EnvoyResources, Lookup
from kajitori.network.ingress.compiler import compile_ingress
from kajitori.network.ingress.resolver import REFRESH_S, Resolver, system_lookup
from tests.support.network.ingresses import ingress


def compiled(resolver: Resolver, name: str = "box.example") -> EnvoyResources:
    spec = {"type": "ExternalName", "externalName": name, "ports": [{"port": 80, "targetPort": 8080}]}
    service: Object = {"metadata": {"namespace": "shop", "name": "web"}, "spec": spec}
    lookup = Lookup(lambda _: service, lambda key: resolver.addresses_of(key.name), lambda _: None)
    return compile_ingress([ingress("a", "/")], lookup, ListenConfig())


def targets(resources: EnvoyResources) -> list[tuple[str, int]]:
    (found,) = resources.endpoints.values()
    sockets = [
        one["endpoint"]["address"]["socket_address"] for all in found["endpoints"] for one in all["lb_endpoints"]
    ]
    return [(one["address"], one["port_value"]) for one in sockets]


@pytest.mark.parametrize(
    ("addresses", "expected"),
    [
        (["2001:db8::1", "192.0.2.1", "127.0.0.1"], ["192.0.2.1"]),
        (["2001:db8::1"], ["2001:db8::1"]),
        *(([own], []) for own in ("127.0.0.53", "::1", "::ffff:127.0.0.1", "0.0.0.0", "169.254.0.1", "fe80::1%eth0")),
    ],
)
async def test_only_addresses_of_other_machines_are_used(addresses: list[str], expected: list[str]) -> None:
    async def lookup(_: str) -> list[str]:
        return addresses

    resolver = Resolver(VirtualClock(), lambda _: None, lookup)
    resolver.want(compiled(resolver).upstreams.values())
    await resolver.resolve_new()
    resources = compiled(resolver)
    assert targets(resources) == [(address, 8080) for address in expected]
    said = "shop.test/ responds with 503: box.example resolves only to addresses of the node itself"
    assert [notice.message for notice in resources.notices] == ([] if expected else [said])
    assert "host_rewrite" not in str(resources.routes["virtual_hosts"]), "the backend gets the client's Host"


def test_an_auth_url_reaches_only_loopback_of_the_node_and_only_at_the_ingresss_port() -> None:
    resolved = [{"endpoints": [{"addresses": ["127.0.0.1", "169.254.0.1"]}]}]
    for url, expected in (("http://login.example/", [("127.0.0.1", 80)]), ("http://login.example:81/", [])):
        lookup = Lookup(lambda _: None, lambda _: resolved, lambda _: None)
        found = compile_ingress([ingress("a", "/", annotations={"auth-url": url})], lookup, ListenConfig())
        assert targets(found) == expected


@pytest.mark.parametrize("name", ["2130706433", "0x7f.1", "127.1"])
async def test_other_spellings_of_loopback_are_rejected(name: str) -> None:
    resolver = Resolver(VirtualClock(), lambda _: None, system_lookup)
    resolver.want(compiled(resolver, name).upstreams.values())
    await resolver.resolve_new()
    assert resolver.addresses_of(name) == [{"endpoints": [{"addresses": ["127.0.0.1"]}]}]
    assert targets(compiled(resolver, name)) == []


async def test_addresses_follow_dns_and_outlast_its_outage() -> None:
    outage, gone = (socket.gaierror(code, "no such name") for code in (socket.EAI_AGAIN, socket.EAI_NONAME))
    results = iter((["192.0.2.1"], outage, ["192.0.2.2"], gone))

    async def lookup(name: str) -> list[str]:
        result = next(results) if name == "box.example" else await asyncio.Future()
        if isinstance(result, OSError):
            raise result
        return result

    clock, seen = VirtualClock(), []
    resolver = Resolver(clock, lambda _: seen.append(targets(compiled(resolver))), lookup)
    (box,) = compiled(resolver).upstreams.values()
    resolver.want([replace(box, external="a-name-that-hangs.example"), box])
    task = asyncio.create_task(resolver.run())
    await clock.advance(3.5 * REFRESH_S)
    task.cancel()
    assert seen == [[("192.0.2.1", 8080)], [("192.0.2.2", 8080)], []]
    assert compiled(resolver).notices[0].message.endswith("box.example cannot be resolved: no such name")
