"""What Envoy is sent, in which order, and in which form."""

import asyncio
import dataclasses
import socket
from pathlib import Path

from kajitori.kit.clock import SystemClock, VirtualClock
from kajitori.network.envoy.process.directory import fallback_certificate, prepare
from kajitori.network.envoy.process.envoy import Envoy, EnvoyConfig
from kajitori.network.envoy.resources.certificates import self_signed
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import EnvoyResources, Lookup
from kajitori.network.envoy.xds.encoding import decode, encode
from kajitori.network.envoy.xds.feed import Feed
from kajitori.network.envoy.xds.server import serving
from kajitori.network.envoy.xds.stream import CLUSTERS, ENDPOINTS, KINDS, LISTENERS, ROUTES, SCOPES
from kajitori.network.ingress.compiler import compile_ingress
from tests.support.network.ingresses import RandomObjects
from tests.support.network.xds import connected, exchange, of

CLUSTER = {"@type": CLUSTERS, "type": "EDS"}
ASSIGNMENT = {"@type": ENDPOINTS}
TABLE = {"@type": ROUTES, "name": "ingress"}
ONE = EnvoyResources(
    listeners=[{"@type": LISTENERS, "name": "http"}],
    routes={**TABLE, "virtual_hosts": [{"name": "a"}]},
    clusters={"one": {**CLUSTER, "name": "one"}},
    endpoints={"one": {**ASSIGNMENT, "cluster_name": "one"}},
    certificates={},
)
OTHER = dataclasses.replace(
    ONE,
    routes={**TABLE, "virtual_hosts": [{"name": "b"}]},
    clusters={"other": {**CLUSTER, "name": "other"}},
    endpoints={"other": {**ASSIGNMENT, "cluster_name": "other"}},
)


async def test_cluster_is_added_before_its_routes_and_removed_after_them() -> None:
    feed = of(ONE)
    agent = connected(feed)
    routes = ["+ScopedRouteConfiguration ingress", "+RouteConfiguration ingress"]
    assert await exchange(agent) == ["+Cluster one", "+ClusterLoadAssignment one", *routes, "+Listener http"]
    assert feed.write(OTHER)
    change = ["+Cluster other", "+ClusterLoadAssignment other", "+RouteConfiguration ingress", "-Cluster one"]
    assert await exchange(agent) == change
    assert not feed.pending
    assert not feed.write(dataclasses.replace(OTHER, clusters={"other": {**CLUSTER, "name": "other"}}))
    assert await exchange(agent) == [], "an equal resource is sent again"


async def test_a_new_agent_sends_only_what_has_changed() -> None:
    before = of(ONE).present
    known = {kind: {name: item.version for name, item in before[kind].items()} for kind in KINDS}
    assert await exchange(connected(of(ONE), known)) == []
    assert (await exchange(connected(of(OTHER), known)))[-1] == "-Cluster one"


async def test_reconnecting_envoy_keeps_clusters_until_it_requests_routes() -> None:
    """It asks for clusters first. Its routes may still lead to one that has gone meanwhile."""
    agent = of(ONE).open_stream()
    known = {"one": of(ONE).present[CLUSTERS]["one"].version, "old": "1"}
    agent.receive({"type_url": CLUSTERS, "initial_resource_versions": known})
    assert await exchange(agent) == []
    agent.receive({"type_url": ROUTES, "resource_names_subscribe": ["ingress"]})
    assert await exchange(agent) == ["+RouteConfiguration ingress", "-Cluster old"]


async def test_routes_wait_for_a_cluster_without_endpoints_only_for_a_while() -> None:
    clock = VirtualClock()
    feed = Feed(clock)
    feed.write(ONE)
    agent = connected(feed, {SCOPES: {"ingress": feed.present[SCOPES]["ingress"].version}})
    cluster = await agent.next_response()
    assert cluster.kind == CLUSTERS
    agent.receive({"type_url": CLUSTERS, "response_nonce": cluster.nonce})
    routes = asyncio.ensure_future(agent.next_response())
    for _ in range(10):  # other news comes all the time
        await clock.advance(1)
        agent.mark_changed(ENDPOINTS, ["another"])
    assert routes.done()
    assert routes.result().kind == ROUTES


async def test_changes_reach_both_envoys_during_a_replacement() -> None:
    feed = of(ONE)
    new, old = connected(feed), connected(feed)
    await exchange(new)
    await exchange(old)
    feed.write(OTHER)
    assert await exchange(old) == await exchange(new) != []
    old.is_closed = True
    feed.write(ONE)
    assert feed.pending
    await exchange(new)
    assert not feed.pending


async def test_starting_envoy_gets_an_empty_initial_response() -> None:
    """It would wait for 15 seconds."""
    agent = Feed(SystemClock()).open_stream()
    agent.receive({"type_url": CLUSTERS})
    response = await asyncio.wait_for(agent.next_response(), 1)
    assert (response.kind, response.items, response.removed) == (CLUSTERS, {}, [])


async def test_nacked_cluster_blocks_no_route_and_the_rest_of_its_batch_is_resent() -> None:
    both = dataclasses.replace(ONE, clusters={**ONE.clusters, "bad": {**CLUSTER, "name": "bad"}})
    feed = of(both)
    agent = connected(feed)
    assert "+RouteConfiguration ingress" in await exchange(agent, rejects=["bad"])
    assert feed.rejected == {CLUSTERS: "no"}
    feed.resend_nacked()
    feed.write(ONE)
    assert "+Cluster one" in await exchange(agent)
    assert feed.rejected == {}


async def test_nacked_routes_are_forgotten_with_their_gateway() -> None:
    feed = of(dataclasses.replace(ONE, more_routes={"gateway": {"@type": ROUTES, "name": "gateway"}}))
    agent = connected(feed)
    await exchange(agent)
    agent.receive({"type_url": ROUTES, "resource_names_subscribe": ["gateway"]})
    await exchange(agent, rejects=["gateway"])
    assert feed.rejected == {ROUTES: "no"}
    feed.write(ONE)
    assert feed.rejected == {}


def test_message_round_trips() -> None:
    request = {
        "type_url": CLUSTERS,
        "resource_names_subscribe": ["a", "b"],
        "initial_resource_versions": {"a": "1"},
        "error_detail": {"code": 300, "message": "schön"},
    }
    kind = "envoy.service.discovery.v3.DeltaDiscoveryRequest"
    assert decode(kind, encode(kind, request)) == request


async def test_real_envoy_accepts_the_resources_of_random_ingresses(tmp_path: Path) -> None:
    world = RandomObjects(1)
    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as two:
        listen = ListenConfig(("127.0.0.1",), one.getsockname()[1], two.getsockname()[1])
    lookup = Lookup(world.service, world.slices, world.secret)
    resources = compile_ingress(world.ingresses(60), lookup, listen)

    clock = SystemClock()
    prepare(tmp_path)
    feed = Feed(clock)
    feed.always(fallback_certificate(tmp_path, lambda: self_signed(clock.now())))
    feed.write(resources)
    envoy = Envoy(EnvoyConfig(tmp_path, listen, concurrency=1), clock)
    async with serving(tmp_path, feed.open_stream):
        try:
            await envoy.start()
            while feed.pending:
                await clock.sleep(0.02)
            assert feed.rejected == {}
            assert set(await envoy.admin.listeners()) == {"http", "https"}
        finally:
            await envoy.stop()


def test_unencodable_resource_does_not_block_the_others() -> None:
    feed = Feed(SystemClock())
    strange = {"name": "strange.test", "domains": ["strange.test"], "unheard_of": 1}
    hosts = [*ONE.routes["virtual_hosts"], strange]
    odd = {"bad": {**ONE.clusters["one"], "unheard_of": 1}}
    feed.write(
        dataclasses.replace(ONE, routes={**ONE.routes, "virtual_hosts": hosts}, clusters={**odd, **ONE.clusters})
    )
    assert list(feed.present[CLUSTERS]) == ["one"]
    assert feed.present[ROUTES]["ingress"].body == of(ONE).present[ROUTES]["ingress"].body
