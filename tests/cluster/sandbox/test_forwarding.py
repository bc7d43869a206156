"""Ports on the host's loopback lead to their targets. Here both sides are in one network namespace."""

import asyncio
import socket
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

from kajitori.cluster.datadir.sandbox import SandboxLayout
from kajitori.cluster.sandbox.forwarding import Forwarder
from kajitori.cluster.sandbox.object_ports import pod_ports, service_ports
from kajitori.cluster.sandbox.port_choices import PortChoices
from kajitori.cluster.sandbox.ports import Wanted
from tools.harness.ports import free_port

FALLBACK = 23_000


def forwarder(directory: Path) -> Forwarder:
    return Forwarder(
        ThreadPoolExecutor(1),
        ThreadPoolExecutor(1),
        SandboxLayout(directory).ports,
        PortChoices(SandboxLayout(directory).port_choices, directory.parent / "none"),
    )


async def test_a_taken_port_is_replaced_and_a_connection_outlives_updates(tmp_path: Path) -> None:
    async def count(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"%d" % len(await reader.read()))
        writer.close()

    async with await asyncio.start_server(count, "127.0.0.1", 0) as server:
        port, forwards = server.sockets[0].getsockname()[1], forwarder(tmp_path)
        wanted = Wanted("web", "TCP", "127.0.0.1", port, port, FALLBACK)
        (forward,), _ = await forwards.replace("services", [wanted])
        assert forward.host_port != port
        assert SandboxLayout(tmp_path).forwards() == [forward]
        reader, writer = await asyncio.open_connection("127.0.0.1", forward.host_port)
        assert await forwards.replace("services", [wanted]) == ([forward], [])
        writer.write(bytes(3_000_000))
        writer.write_eof()
        assert await reader.read() == b"3000000"
        writer.close()
        await forwards.replace("services", [])
        assert SandboxLayout(tmp_path).forwards() == []


async def test_a_fixed_port_that_is_taken_is_reported(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        wanted = Wanted("API server", "TCP", "127.0.0.1", 0, taken.getsockname()[1], 0)
        assert await forwarder(tmp_path).replace("cluster", [wanted]) == (
            [],
            [(wanted, "Address already in use")],
        )


async def test_a_datagram_gets_its_response(tmp_path: Path) -> None:
    kind = socket.SOCK_DGRAM | socket.SOCK_NONBLOCK
    with socket.socket(type=kind) as server, socket.socket(type=kind) as client:
        server.bind(("127.0.0.1", 0))
        loop, forwards = asyncio.get_running_loop(), forwarder(tmp_path)
        wanted = Wanted("dns", "UDP", "127.0.0.1", server.getsockname()[1], 0, FALLBACK)
        (forward,), _ = await forwards.replace("services", [wanted])
        client.sendto(b"ping", ("127.0.0.1", forward.host_port))
        query, sender = await loop.sock_recvfrom(server, 100)
        server.sendto(query.upper(), sender)
        response = await loop.sock_recv(client, 100)
        await forwards.replace("services", [])
        assert response == b"PING"


def test_a_load_balancer_never_takes_a_privileged_port_of_the_host() -> None:
    service = {
        "metadata": {"namespace": "default", "name": "web"},
        "spec": {"type": "LoadBalancer", "ports": [{"port": 80, "nodePort": 30080}]},
        "status": {"loadBalancer": {"ingress": [{"ip": "10.0.2.100"}]}},
    }
    assert [each.wanted for each in service_ports(service, "10.89.0.1")] == [
        Wanted("NodePort default/web:30080", "TCP", "10.89.0.1", 30080, 30080, 20080),
        Wanted("LoadBalancer default/web:80", "TCP", "10.0.2.100", 80, 0, 20080),
    ]


def test_a_host_port_is_forwarded_while_its_pod_runs() -> None:
    ports = [
        {"containerPort": 53, "hostPort": 5353, "protocol": "UDP"},
        {"containerPort": 80},
        {"containerPort": 81, "hostPort": 81, "protocol": "SCTP"},
    ]
    spec = {"containers": [{"ports": ports}], "initContainers": [{"ports": [{"containerPort": 1, "hostPort": 1}]}]}

    def wanted(**status: str) -> list[Wanted]:
        pod = {"metadata": {"namespace": "default", "name": "dns"}, "spec": spec, "status": status}
        return [each.wanted for each in pod_ports(pod)]

    assert wanted(phase="Running", podIP="10.244.0.5") == [
        Wanted("HostPort default/dns:5353", "UDP", "10.244.0.5", 53, 5353, 25353)
    ]
    assert wanted(phase="Pending") == wanted(phase="Failed", podIP="10.244.0.5") == []


async def test_ports_stay_the_same_whichever_forward_comes_first(tmp_path: Path) -> None:
    async def ports(*names: str) -> dict[str, int]:
        forwards = forwarder(tmp_path)
        for name in names:
            await forwards.replace(name, [Wanted(name, "TCP", "127.0.0.1", 80, 0, FALLBACK + 500)])
        found = {each.name: each.host_port for each in SandboxLayout(tmp_path).forwards()}
        for name in names:
            await forwards.replace(name, [])
        return found

    assert await ports("service", "pod") == await ports("pod", "service")


@pytest.mark.parametrize("field", ["name", "protocol", "address", "port", "preferred", "host_address"])
async def test_after_any_change_a_forward_equals_a_new_one(tmp_path: Path, field: str) -> None:
    async def forward_in_turn(directory: Path, *requests: Wanted):
        directory.mkdir()
        forwards = forwarder(directory)
        results = [await forwards.replace("published", [each]) for each in requests]
        await forwards.replace("published", [])
        return results[-1]

    first = Wanted("web", "TCP", "127.0.0.1", 8080, free_port(), 0)
    other = Wanted("other", "UDP", "127.0.0.2", 9090, free_port(), 0, "127.0.0.3")
    second = replace(first, **{field: getattr(other, field)})
    fresh = await forward_in_turn(tmp_path / "fresh", second)
    assert fresh[0] and await forward_in_turn(tmp_path / "running", first, second) == fresh


async def test_forwards_beyond_the_limit_fail_and_the_others_stay(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr("kajitori.cluster.sandbox.forwarding.FORWARDS_MAX", 1)
    forwards, wanted = forwarder(tmp_path), [Wanted(name, "TCP", "127.0.0.1", 9, 0, FALLBACK) for name in "ab"]
    opened, failures = await forwards.replace("services", wanted)
    of_pods = [replace(each, name=f"pod-{each.name}") for each in wanted]
    opened_for_pods, failures_of_pods = await forwards.replace("pods of node-1", of_pods)
    await forwards.replace("services", [])
    await forwards.replace("pods of node-1", [])
    assert [each.name for each in (*opened, *opened_for_pods)] == ["a", "pod-a"]
    assert failures == [(wanted[1], "the limit of 1 forwarded ports for all Services is reached")]
    assert failures_of_pods == [(of_pods[1], "the limit of 1 forwarded ports for the pods of node-1 is reached")]
