"""TCP and UDP ports by ConfigMap: their entries, Envoy's resources for them, and the ports that cannot be opened."""

import socket
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from kajitori.api.kinds.core import CONFIG_MAP, EVENT
from kajitori.api.meta import Object, ObjectKey
from kajitori.client.interface import PatchType
from kajitori.kit.clock import VirtualClock
from kajitori.network.envoy.resources.clusters import Backend
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.family import family_of
from kajitori.network.ingress import stream_ports
from kajitori.network.ingress.stream_ports import reason_against
from kajitori.network.ingress.streams import PORTS_MAX, Stream, Streams, compile_streams, read_stream
from tests.support.network import ingresses
from tests.support.network.ingress_controller import Bench, running_controller

PORTS = [{"name": "sql", "port": 5432, "targetPort": 15432}, {"name": "names", "port": 53, "protocol": "UDP"}]
SERVICES: dict[ObjectKey, Object] = {
    ObjectKey("shop", "db"): {"metadata": {"namespace": "shop", "name": "db"}, "spec": {"ports": PORTS}},
    ObjectKey("shop", "far"): {"spec": {"type": "ExternalName", "externalName": "db.example.com"}},
    ObjectKey("shop", "self"): {"spec": {"type": "ExternalName", "externalName": "localhost"}},
}
SLICE: Object = {
    "addressType": "IPv4",
    "ports": [{"name": "sql", "port": 15432}, {"name": "names", "port": 10053, "protocol": "UDP"}],
    "endpoints": [{"addresses": ["10.244.0.3"], "conditions": {"ready": True}}],
}

EVERYWHERE = ("0.0.0.0", "::")


def compiled(tcp: dict[str, str] | None = None, udp: dict[str, str] | None = None, **rejected: str) -> Streams:
    maps: dict[str, Object] = {"TCP": {"data": tcp or {}}, "UDP": {"data": udp or {}}}

    def rejection(stream: Stream) -> str:
        return rejected.get(f"port{stream.port}", "")

    return compile_streams(maps, SERVICES.get, lambda _: [SLICE], rejection, EVERYWHERE)


@pytest.mark.parametrize(
    ("target", "accepts", "sends"),
    [
        ("a/b:5", False, False),
        ("a/b:5:PROXY", True, False),
        ("a/b:5::PROXY", False, True),
        ("a/b:5:proxy:PROXY", True, True),
    ],
)
def test_entry_has_a_service_and_proxy_protocol_flags(target: str, accepts: bool, sends: bool) -> None:
    assert read_stream("TCP", "9000", target) == Stream("TCP", 9000, Backend("a", "b", "5"), accepts, sends)


@pytest.mark.parametrize(
    ("port", "target", "said"),
    [
        ("http", "a/b:5", "from 1 to 65535"),
        ("0", "a/b:5", "from 1 to 65535"),
        ("65536", "a/b:5", "from 1 to 65535"),
        ("9000", "b:5", "not of the form"),
        ("9000", "a/b", "not of the form"),
        ("9000", "a/b/c:5", "not of the form"),
        ("9000", "a/b:5:PROXY:PROXY:PROXY", "not of the form"),
        ("9000", "a/b:5:TLS", '"TLS" is not known'),
    ],
)
def test_invalid_entry_reports_its_error(port: str, target: str, said: str) -> None:
    found = read_stream("TCP", port, target)
    assert isinstance(found, str)
    assert said in found


def filters(listener: dict[str, Any]) -> list[str]:
    chains = [listener["default_filter_chain"]] if "default_filter_chain" in listener else []
    found = [*listener.get("listener_filters", ()), *(each for chain in chains for each in chain["filters"])]
    return [each["name"].rpartition(".")[2] for each in found]


def test_each_port_is_a_listener_of_its_own() -> None:
    found = compiled({"5432": "shop/db:sql", "5433": "shop/db:5432:PROXY:PROXY"}, {"53": "shop/db:names"})
    assert {name: filters(listener) for name, listener in found.listeners.items()} == {
        "tcp-5432": ["tcp_proxy"],
        "tcp-5433": ["proxy_protocol", "tcp_proxy"],
        "udp-53": ["udp_proxy"],
    }
    names = found.listeners["udp-53"]
    sockets = [each["address"]["socket_address"] for each in (names, *names["additional_addresses"])]
    assert [(each["protocol"], each["address"]) for each in sockets] == [("UDP", "0.0.0.0"), ("UDP", "::")]
    assert [name for name, upstream in found.upstreams.items() if upstream.sends_proxy] == ["shop/db/5432/TCP/PROXY"]
    ports = {
        name: place["endpoint"]["address"]["socket_address"]["port_value"]
        for name, entry in found.endpoints.items()
        for place in entry["endpoints"][0]["lb_endpoints"]
    }
    assert ports == {"shop/db/5432/TCP": 15432, "shop/db/5432/TCP/PROXY": 15432, "shop/db/53/UDP": 10053}
    assert found.notices == []


def test_unusable_port_is_reported_and_does_not_affect_others() -> None:
    tcp = {
        "1": "shop/none:5",
        "2": "shop/db:names",
        "3": "shop/self:5",
        "4": "nonsense",
        "5": "shop/db:sql",
        "05": "shop/db:sql",
        "6": "shop/far:99",
        "7": "shop/db:sql",
    }
    found = compiled(tcp, {"8": "shop/db:names:PROXY"}, port7="it is taken")
    assert list(found.listeners) == ["tcp-5", "tcp-6"]
    assert {notice.message.partition(": ")[2] for notice in found.notices} == {
        "Service shop/none does not exist",
        "Service shop/db has no TCP port names",
        "Service shop/self points to localhost, the node itself",
        '"nonsense" is not of the form NAMESPACE/SERVICE:PORT[:PROXY][:PROXY]',
        "another entry has the same number",
        "it is taken",
        "the PROXY protocol is for TCP only",
    }
    assert {str(notice.owner) for notice in found.notices} == {"kube-system/tcp-services", "kube-system/udp-services"}
    assert ObjectKey("shop", "none") in found.services, "a Service that comes later is noticed"


def test_the_number_of_ports_is_bounded() -> None:
    found = compiled({str(port): "shop/db:sql" for port in range(1, PORTS_MAX + 3)})
    assert len(found.listeners) == PORTS_MAX
    assert [notice.message for notice in found.notices] == [
        f"2 entries are ignored: only the first {PORTS_MAX} ports are served"
    ]


@pytest.mark.parametrize("loopback", ["127.0.0.1", "::1"])
@pytest.mark.parametrize(("protocol", "kind"), [("TCP", socket.SOCK_STREAM), ("UDP", socket.SOCK_DGRAM)])
def test_a_port_that_another_program_uses_on_one_address_is_taken(
    protocol: str, kind: socket.SocketKind, loopback: str
) -> None:
    with socket.socket(family_of(loopback).socket, kind) as program:
        program.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        program.bind((loopback, 0))
        if protocol == "TCP":
            program.listen(1)
        stream = Stream(protocol, program.getsockname()[1], Backend("a", "b", "5"))
        assert reason_against(stream, EVERYWHERE).startswith("another program on the node uses it")


def taking(monkeypatch: pytest.MonkeyPatch, *ports: int) -> None:
    def reason(stream: Stream, _: object) -> str:
        return "it is taken" if stream.port in ports else ""

    monkeypatch.setattr("kajitori.network.ingress.stream_ports.reason_against", reason)


async def add(bench: Bench, **ports: str) -> None:
    meta = {"namespace": "shop", "name": "db"}
    await bench.plane.add({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}})
    await bench.plane.add({"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": {"ports": PORTS}})
    meta = {"namespace": "kube-system", "name": "tcp-services"}
    await bench.plane.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": ports})
    await bench.plane.virtual.advance(5)


async def reported(bench: Bench) -> list[str]:
    return sorted(event["message"] for event in (await bench.plane.client.list(EVENT)).items)


async def test_occupied_or_reserved_ports_are_rejected_until_they_are_free(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_controller(tmp_path, monkeypatch) as bench:
        taking(monkeypatch, 7000)
        await add(bench, **{"7000": "shop/db:sql", "443": "shop/db:sql", "9000": "shop/db:sql"})
        assert await bench.envoy.listeners() == ["http", "https", "tcp-9000"]
        assert await reported(bench) == [
            "port 443 is not open: it belongs to the Ingress itself",
            "port 7000 is not open: it is taken",
        ]
        taking(monkeypatch)
        await bench.plane.virtual.advance(11)
        assert "tcp-7000" in await bench.envoy.listeners()


async def test_a_port_that_envoy_cannot_open_holds_up_no_other_change(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_controller(tmp_path, monkeypatch) as bench:
        taking(monkeypatch)
        bench.envoy.deaf.add("tcp-9000")
        await add(bench, **{"9000": "shop/db:sql"})
        await bench.add("late")
        await bench.plane.virtual.advance(5)
        assert "late.test" in bench.envoy.hosts()
        assert any("Envoy cannot listen on it" in message for message in await reported(bench))
        bench.envoy.deaf.clear()
        await bench.plane.virtual.advance(11)
        assert "tcp-9000" in await bench.envoy.listeners()


async def test_a_new_agent_keeps_the_ports_of_the_envoy_that_it_finds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_controller(tmp_path, monkeypatch) as bench:
        taking(monkeypatch)
        await add(bench, **{"9000": "shop/db:sql"})
        await bench.stop()
        taking(monkeypatch, 9000)
        bench.start()
        bench.envoy.running = True
        await bench.plane.virtual.advance(5)
        assert "tcp-9000" in await bench.envoy.listeners()
        patch = {"data": None}
        await bench.plane.client.patch(CONFIG_MAP, "tcp-services", patch, "kube-system", patch_type=PatchType.MERGE)
        await bench.plane.virtual.advance(1)
        assert await bench.envoy.listeners() == ["http", "https"]


async def test_node_port_cannot_be_used_as_a_stream_port(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with running_controller(tmp_path, monkeypatch) as bench:
        taking(monkeypatch)
        spec = {"type": "NodePort", "ports": [{"port": 80, "nodePort": 30080}]}
        meta = {"namespace": "default", "name": "site"}
        await bench.plane.add({"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": spec})
        await add(bench, **{"30080": "shop/db:sql"})
        assert await reported(bench) == ["port 30080 is not open: it is a node port of Service default/site"]


async def test_load_balancer_port_cannot_be_used_as_a_stream_port(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_controller(tmp_path, monkeypatch) as bench:
        taking(monkeypatch)
        spec = {"type": "LoadBalancer", "ports": [{"port": 9000}]}
        served = {"conditions": [{"type": "kajitori.io/LoadBalancer", "status": "True"}]}
        meta = {"namespace": "default", "name": "site"}
        await bench.plane.add({"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": spec, "status": served})
        await add(bench, **{"9000": "shop/db:sql"})
        owner = "Service default/site, which is a load balancer"
        assert await reported(bench) == [f"port 9000 is not open: it belongs to {owner}"]


async def test_an_open_port_is_listed_with_its_config_map_for_forwarding(tmp_path, monkeypatch) -> None:
    taking(monkeypatch, 9001)

    async with running_controller(tmp_path, monkeypatch) as bench:
        await add(bench, **{"9000": "shop/db:5432", "9001": "shop/db:5432"})
        ((owner, *port),) = bench.controller.stream_ports()
        assert (owner["apiVersion"], owner["kind"], owner["metadata"]["name"], *port) == (
            "v1",
            "ConfigMap",
            "tcp-services",
            "TCP",
            9000,
        )


def test_a_port_that_is_taken_or_that_envoy_misses_is_left_alone_until_its_retry(monkeypatch) -> None:
    clock, data = VirtualClock(), dict.fromkeys(("9000", "9001", "9002"), "shop/db:5432")
    ports = stream_ports.StreamPorts(Mock(), clock, ListenConfig(), {})
    ports.config_map = {
        stream_ports.CONFIG_MAPS["TCP"]: {
            "metadata": {"namespace": "kube-system", "name": "tcp-services"},
            "data": data,
        }
    }.get

    def opened(after_s):
        clock.jump_to(clock.monotonic() + after_s)
        return {each.port: each.name for each in ports.compile(list, SERVICES.get, lambda _: []).opened}

    taking(monkeypatch, 9000)
    names = opened(0)
    assert (ports.missed(names.values()), ports.missed([names[9001]]), ports.opened) == (False, True, {names[9001]})
    taking(monkeypatch)
    assert [list(opened(stream_ports.RETRY_S - 1)), list(opened(1))] == [[9001], [9000, 9001, 9002]]


def test_the_proxy_protocol_has_the_types_of_envoys_extensions() -> None:
    found = compiled({"9000": "shop/db:5432:PROXY:PROXY"})
    (listener,), (cluster,) = found.listeners.values(), found.added_to(ingresses.compiled()).clusters.values()
    prefix = "type.googleapis.com/envoy.extensions"
    assert (
        listener["listener_filters"][0]["typed_config"]["@type"]
        == f"{prefix}.filters.listener.proxy_protocol.v3.ProxyProtocol"
    )
    assert (
        cluster["transport_socket"]["typed_config"]["@type"]
        == f"{prefix}.transport_sockets.proxy_protocol.v3.ProxyProtocolUpstreamTransport"
    )
