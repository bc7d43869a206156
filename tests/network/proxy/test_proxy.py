"""The proxy over a whole API server, in virtual time, with a kernel that only records the rulesets it is sent."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.kinds.core import EVENT, NODE, SERVICE
from kajitori.api.meta import Object
from kajitori.client.cache import Cache
from kajitori.network.errors import CommandFailed
from kajitori.network.family import IPV4
from kajitori.network.kernel.tables.ruleset import Ruleset
from kajitori.network.proxy import proxy
from kajitori.network.proxy.endpoints import NodeView
from kajitori.network.proxy.proxy import Proxy, ProxyConfig
from kajitori.network.proxy.rules import RuleConfig, compile_service
from tests.support.doubles import running, stub
from tools.harness.fakes.cluster import ControlPlane


class Kernel:
    """Rejects a text as a whole if it contains the word in `unknown`."""

    def __init__(self) -> None:
        self.sent: list[str] = []
        self.tries = 0
        self.unknown = "nonsense"

    async def nft(self, text: str) -> None:
        self.tries += 1
        await self.run("nft", "-c", "-f", "-", stdin=text)
        if text:
            self.sent.append(text)

    async def run(self, *argv: str, stdin: str = "") -> str:
        if "list" in argv:
            raise CommandFailed(argv, 1, "No such file or directory")
        if self.unknown in stdin:
            raise CommandFailed(argv, 1, f"syntax error, unexpected {self.unknown}")
        return json.dumps({})


class Bench:
    def __init__(self, plane: ControlPlane, kernel: Kernel) -> None:
        self.plane = plane
        self.kernel = kernel
        cache = Cache(plane.client, plane.clock)
        config, self.monitor = ProxyConfig(RuleConfig(NodeView("one"))), Mock()
        self.proxy = Proxy(config, cache, plane.clock, self.monitor, plane.client)
        self.tasks = [asyncio.ensure_future(part.run()) for part in (cache, self.proxy)]

    async def add(self, name: str, number: int, *endpoints: Object, **spec: Any) -> None:
        ports = [{"port": 80, "protocol": "TCP", "targetPort": 8080}]
        spec = {"clusterIP": f"10.96.0.{number}", "clusterIPs": [f"10.96.0.{number}"], "ports": ports, **spec}
        meta = {"name": name, "namespace": "default"}
        await self.plane.add({"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": spec})
        labels = {"kubernetes.io/service-name": name}
        piece = {"addressType": "IPv4", "ports": [{"name": "", "port": 8080, "protocol": "TCP"}]}
        piece |= {"metadata": {**meta, "labels": labels}, "endpoints": list(endpoints)}
        await self.plane.add({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", **piece})


@asynccontextmanager
async def running_proxy(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Bench]:
    kernel = Kernel()
    monkeypatch.setattr("kajitori.network.kernel.tables.kernel_table.nft", kernel.nft)
    monkeypatch.setattr("kajitori.network.kernel.tables.kernel_table.run", kernel.run)
    monkeypatch.setattr("kajitori.network.kernel.command.run", kernel.run)

    async with ControlPlane() as plane:
        await plane.add({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "one"}})
        bench = Bench(plane, kernel)
        await plane.virtual.advance(1)
        yield bench
        for task in bench.tasks:
            task.cancel()
        await asyncio.gather(*bench.tasks, return_exceptions=True)


def endpoint(address: str, zone: str) -> Object:
    return {"addresses": [address], "conditions": {"ready": True}, "hints": {"forZones": [{"name": zone}]}}


async def test_endpoints_of_the_nodes_own_zone_are_used_as_soon_as_it_has_one(monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_proxy(monkeypatch) as bench:
        await bench.add("web", 7, endpoint("10.244.0.2", "east"), endpoint("10.244.1.2", "west"))
        await bench.plane.virtual.advance(1)
        assert "numgen random mod 2" in bench.kernel.sent[-1]
        labels = {"metadata": {"labels": {"topology.kubernetes.io/zone": "west"}}}
        await bench.plane.client.patch(NODE, "one", labels)
        await bench.plane.virtual.advance(1)
        assert "10.96.0.7 . 80 . 0 : 10.244.1.2 . 8080 }" in "".join(bench.kernel.sent)


async def test_service_that_the_kernel_rejects_is_reported_and_others_keep_their_rules(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def compiled(service: Object, *rest: Any) -> Ruleset:
        bad = service["metadata"]["name"] == "bad"
        return Ruleset({"svc-bad": ("nonsense",)}) if bad else compile_service(service, *rest)

    async with running_proxy(monkeypatch) as bench:
        monkeypatch.setattr("kajitori.network.proxy.services.compile_service", compiled)
        for number, name in enumerate(("a", "bad", "z"), 1):
            await bench.add(name, number, endpoint("10.244.0.2", "east"))
        await bench.plane.virtual.advance(5)
        everything = "".join(bench.kernel.sent)
        assert "10.96.0.1 . tcp . 80" in everything
        assert "10.96.0.3 . tcp . 80" in everything
        events = (await bench.plane.client.list(EVENT)).items
        assert [event["involvedObject"]["name"] for event in events if event["reason"] == "RulesRefused"] == ["bad"]
        bench.kernel.unknown = "anything else"
        await bench.plane.virtual.advance(60)
        assert "nonsense" in bench.kernel.sent[-1], "it is tried again, for kernels are updated too"


async def test_exception_affects_the_rules_of_only_one_service(monkeypatch: pytest.MonkeyPatch) -> None:
    def compiled(service: Object, *rest: Any) -> Ruleset:
        if service["metadata"]["name"] == "bad":
            raise KeyError("ports")
        return compile_service(service, *rest)

    async with running_proxy(monkeypatch) as bench:
        monkeypatch.setattr("kajitori.network.proxy.services.compile_service", compiled)
        await bench.add("bad", 1, endpoint("10.244.0.2", "east"))
        await bench.add("good", 2, endpoint("10.244.0.2", "east"))
        await bench.plane.virtual.advance(5)
        assert "10.96.0.2 . tcp . 80" in "".join(bench.kernel.sent)


async def test_failing_kernel_updates_are_retried_with_backoff(monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_proxy(monkeypatch) as bench:
        bench.kernel.unknown = "kajitori-proxy"
        await bench.add("web", 7, endpoint("10.244.0.2", "east"))
        before = bench.kernel.tries
        await bench.plane.virtual.advance(300)
        assert 5 < bench.kernel.tries - before < 25
        assert not bench.proxy.health.is_healthy
        bench.kernel.unknown = "nonsense"
        await bench.plane.virtual.advance(60)
        assert bench.proxy.health.is_healthy


async def test_unused_chains_are_deleted_a_second_later(monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_proxy(monkeypatch) as bench:
        await bench.add("web", 7, endpoint("10.244.0.2", "east"))
        await bench.plane.virtual.advance(5)
        await bench.plane.client.delete(SERVICE, "web", "default")
        await bench.plane.virtual.advance(0.5)
        assert "flush chain" in bench.kernel.sent[-1]
        assert "delete chain" not in bench.kernel.sent[-1]
        await bench.plane.virtual.advance(2)
        assert "delete chain" in bench.kernel.sent[-1]


async def test_address_in_an_additional_service_cidr_is_not_an_external_ip(monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_proxy(monkeypatch) as bench:
        await bench.add("web", 7, endpoint("10.244.0.2", "east"), externalIPs=["203.0.113.7"])
        await bench.plane.virtual.advance(1)
        assert "203.0.113.7 . tcp . 80 : goto ext-" in "".join(bench.kernel.sent)
        cidr = {"metadata": {"name": "more"}, "spec": {"cidrs": ["203.0.113.0/24", "2001:db8::/64"]}}
        await bench.plane.add({"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", **cidr})
        await bench.plane.virtual.advance(1)
        sent = "".join(bench.kernel.sent)
        assert "delete element ip kajitori-proxy service-ips { 10.96.0.7 . tcp . 80, 203.0.113.7 . tcp . 80 }" in sent
        assert "add element ip kajitori-proxy service-ranges { 203.0.113.0/24 }" in "".join(bench.kernel.sent)


async def test_a_table_that_somebody_deleted_is_restored(monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_proxy(monkeypatch) as bench:
        await bench.add("web", 7, {"addresses": ["10.244.0.5"]})
        await bench.plane.virtual.advance(5)
        bench.kernel.sent.clear()
        bench.monitor.subscribe.call_args.args[0]()
        await bench.plane.virtual.advance(1)
        assert "10.96.0.7" in bench.kernel.sent[0]


@pytest.mark.parametrize(
    ("address", "is_gone", "is_behind"),
    [("10.89.0.2", False, True), ("10.89.0.2", True, False), ("192.0.2.2", False, False), ("", False, False)],
)
def test_only_the_other_nodes_of_the_first_machine_are_behind_its_first_node(address, is_gone, is_behind) -> None:
    own = Mock(_node=("", "one"), _family=IPV4)
    own._compiled.config.table.node_cidr, own._compiled.config.node_ip = "10.89.0.0/24", "10.89.0.1"
    node = {
        "metadata": {"name": "two"},
        "status": {"addresses": [{"type": "InternalIP", "address": address}] if address else []},
    }
    for known in ({"other"}, {"other", "two"}):
        assert Proxy._behind(own, frozenset(known), node, is_gone=is_gone) == (
            {"other", "two"} if is_behind else {"other"}
        )


async def test_a_change_that_fails_without_an_invalid_service_rewrites_the_whole_table(monkeypatch) -> None:
    async with running_proxy(monkeypatch) as bench:
        await bench.add("first", 7, endpoint("10.244.0.2", ""))
        await bench.plane.virtual.advance(1)
        bench.kernel.sent.clear()
        bench.kernel.run = AsyncMock(side_effect=[CommandFailed(["nft"], 1, "No such file"), *[""] * 9])
        await bench.add("second", 8, endpoint("10.244.0.3", ""))
        await bench.plane.virtual.advance(1)
        assert all(address in "".join(bench.kernel.sent) for address in ("10.96.0.7", "10.96.0.8"))


async def test_a_rejected_service_gets_an_event_and_its_rules_once_the_kernel_accepts_them(monkeypatch) -> None:
    async with running_proxy(monkeypatch) as bench:
        bench.kernel.unknown = "10.244.0.2"
        await bench.add("web", 7, endpoint("10.244.0.2", "a"))
        await bench.plane.virtual.advance(1)
        (event,) = (await bench.plane.client.list(EVENT)).items
        assert (event["involvedObject"]["kind"], event["involvedObject"]["name"]) == ("Service", "web")
        bench.kernel.unknown = "nonsense"
        await bench.plane.virtual.advance(120)
        assert "10.244.0.2" in "".join(bench.kernel.sent) and bench.proxy._numbers.failures == 0


async def test_another_nodes_zone_is_ignored_and_each_change_is_counted(monkeypatch) -> None:
    async with running_proxy(monkeypatch) as bench:
        await bench.plane.client.create(
            NODE, {"metadata": {"name": "two", "labels": {"topology.kubernetes.io/zone": "west"}}}
        )
        await bench.plane.virtual.advance(1)
        metrics = bench.proxy.metrics
        before = metrics.service_changes, metrics.endpoint_changes
        for name, number in (("web", 7), ("db", 8)):
            await bench.add(name, number, endpoint("10.244.0.2", "east"), endpoint("10.244.1.2", "west"))
        await bench.plane.virtual.advance(1)
        assert "numgen random mod 2" in "".join(bench.kernel.sent)
        assert (metrics.service_changes - before[0], metrics.endpoint_changes - before[1]) == (2, 2)
        await bench.plane.client.patch(
            NODE, "one", {"spec": {"taints": [{"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"}]}}
        )
        await bench.plane.virtual.advance(1)
        assert not bench.proxy.health.node_is_eligible


async def test_health_check_ports_listen_only_on_the_node_port_addresses(monkeypatch) -> None:
    stub(monkeypatch, proxy, "read_links", {"lan": frozenset({"192.0.2.1/24"}), "wan": frozenset({"198.51.100.1/24"})})
    monkeypatch.setattr("kajitori.network.kernel.tables.kernel_table.nft", (kernel := Kernel()).nft)
    monkeypatch.setattr("kajitori.network.kernel.tables.kernel_table.run", kernel.run)
    monkeypatch.setattr("kajitori.network.kernel.command.run", kernel.run)
    rules = RuleConfig(NodeView("one"))
    rules = replace(rules, table=replace(rules.table, node_port_ranges=("192.0.2.0/24",)))
    async with ControlPlane() as plane:
        cache = Cache(plane.client, plane.clock)
        own = Proxy(ProxyConfig(rules), cache, plane.clock)
        async with running(cache.run(), own.run()):
            await plane.virtual.advance(1)
        assert list(own._checks.addresses) == ["192.0.2.1"]
