"""TCP and UDP through a real Envoy by ConfigMap, in a network namespace of the test."""

import asyncio
import os
import socket
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

from kajitori.api.kinds.core import CONFIG_MAP, EVENT, SERVICE
from kajitori.api.kinds.discovery import ENDPOINT_SLICE
from kajitori.kit.clock import SystemClock
from kajitori.network.ingress.controller import IngressConfig
from tests.support.cluster.fixed_api import FixedApi, eventually
from tests.support.cluster.ingress_controller import cancel, start_controller, until_ready
from tests.support.cluster.one_node import in_own_namespaces
from tools.harness.cluster import LIMIT_S, RESPONSE_S, Wait

pytestmark = [pytest.mark.e2e, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]


class Datagrams(asyncio.DatagramProtocol):
    """Sends back what it gets, with a name in front."""

    def __init__(self, name: bytes) -> None:
        self._name = name

    def connection_made(self, transport: Any) -> None:
        self._transport = transport

    def datagram_received(self, data: bytes, address: tuple[str, int]) -> None:
        self._transport.sendto(self._name + b":" + data, address)


async def serve(name: bytes, address: str) -> None:
    """Responds to each line over TCP, and each datagram, with the server's name in front."""

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while line := await reader.readline():
            writer.write(name + b":" + line)
        writer.close()

    await asyncio.start_server(respond, address, 15432)
    await asyncio.get_running_loop().create_datagram_endpoint(lambda: Datagrams(name), (address, 15353))


def publish(api: FixedApi, *addresses: str) -> None:
    meta = {"namespace": "shop", "name": "db", "labels": {"kubernetes.io/service-name": "db"}}
    ports = [{"name": "sql", "port": 15432}, {"name": "names", "port": 15353, "protocol": "UDP"}]
    endpoints = [{"addresses": [address], "conditions": {"ready": True}} for address in addresses]
    api.put(ENDPOINT_SLICE, {"metadata": meta, "addressType": "IPv4", "ports": ports, "endpoints": endpoints})


def open_ports(api: FixedApi, protocol: str, ports: dict[str, str]) -> None:
    api.put(CONFIG_MAP, {"metadata": {"namespace": "kube-system", "name": f"{protocol}-services"}, "data": ports})


async def ask(port: int, lines: bytes) -> bytes:
    """The responses to these lines on a new connection; b"" when nobody responds."""
    try:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(lines)
        first = await asyncio.wait_for(reader.readline(), RESPONSE_S)
        writer.write_eof()
        return first + await asyncio.wait_for(reader.read(), RESPONSE_S)
    except OSError, TimeoutError:
        return b""


async def send(port: int, data: bytes) -> bytes:
    """The response to a datagram from a new port; b"" when there is none."""
    loop = asyncio.get_running_loop()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.setblocking(False)
        client.connect(("127.0.0.1", port))
        try:
            await loop.sock_sendall(client, data)
            return await asyncio.wait_for(loop.sock_recv(client, 65_536), 0.5)
        except OSError, TimeoutError:
            return b""


async def until(asked: Callable[[int, bytes], Awaitable[bytes]], port: int, data: bytes, response: bytes) -> None:
    """Ask again until this is the response."""
    wait = Wait(f"the answer {response!r} at port {port}", 10)
    while (found := await asked(port, data)) != response:
        wait.go_on(found)
        await asyncio.sleep(0.1)
    wait.done()


def test_tcp_and_udp_reach_services_through_ports_that_configmaps_name(tmp_path: Path) -> None:
    async def main() -> None:
        api, clock = FixedApi(), SystemClock()
        await serve(b"a", "127.0.1.1")
        await serve(b"b", "127.0.1.2")
        ports = [{"name": "sql", "port": 5432}, {"name": "names", "port": 53, "protocol": "UDP"}]
        api.put(SERVICE, {"metadata": {"namespace": "shop", "name": "db"}, "spec": {"ports": ports}})
        publish(api, "127.0.1.1")
        entries = {"5432": "shop/db:sql", "5433": "shop/db:5432::PROXY", "5434": "shop/db:5432:PROXY:PROXY"}
        open_ports(api, "tcp", entries)
        open_ports(api, "udp", {"53": "shop/db:names"})
        config = IngressConfig(tmp_path / "envoy")
        controller, tasks = start_controller(config, api, clock)
        try:
            await until_ready(controller, tasks)
            await check_traffic()
            await check_changes(api, entries)
            first = controller.envoy.pid
            await cancel(tasks)
            assert await ask(5432, b"x\n") == b"b:x\n", "Envoy serves without the agent"
            controller, tasks = start_controller(config, api, clock)
            await until_ready(controller, tasks)
            assert controller.envoy.pid == first
            assert await ask(5432, b"x\n") == b"b:x\n", "a new agent leaves the ports open"
        finally:
            await cancel(tasks)
            await controller.envoy.stop()

    in_own_namespaces(main)


async def check_traffic() -> None:
    await until(ask, 5432, b"hello\n", b"a:hello\n")
    await until(send, 53, b"hello", b"a:hello")
    large = b"x" * 9000
    await until(send, 53, large, b"a:" + large)
    header, line = (await ask(5433, b"hello\n")).splitlines()
    assert header.startswith(b"a:PROXY TCP4 127.0.0.1 127.0.0.1 ")
    assert line == b"a:hello"
    given = b"PROXY TCP4 192.0.2.7 192.0.2.8 1111 2222\r\n"
    assert await ask(5434, given + b"hello\n") == b"a:" + given + b"a:hello\n"
    assert await ask(5434, b"hello without a header\n") == b"", "a client must begin with the header"


async def check_changes(api: FixedApi, entries: dict[str, str]) -> None:
    """Ports come and go, and pods too, while a connection stays."""
    reader, writer = await asyncio.open_connection("127.0.0.1", 5432)
    taken = await asyncio.start_server(lambda *_: None, "127.0.0.1", 7000)
    open_ports(api, "tcp", {"5432": entries["5432"], "6000": "shop/db:sql", "7000": "shop/db:sql", "80": "shop/db:sql"})
    await until(ask, 6000, b"x\n", b"a:x\n")
    await until(ask, 5433, b"x\n", b"")
    publish(api, "127.0.1.2")
    await until(ask, 5432, b"x\n", b"b:x\n")
    await until(send, 53, b"x", b"b:x")
    writer.write(b"still here\n")
    assert await asyncio.wait_for(reader.readline(), LIMIT_S) == b"a:still here\n"
    writer.close()

    def reported() -> list[str]:
        return sorted(found["message"] for key, found in api.objects.items() if key[0] == EVENT.plural)

    await eventually(lambda: len(reported()) == 2, "events for the ports that cannot be opened")
    assert [message.partition(":")[0] for message in reported()] == ["port 7000 is not open", "port 80 is not open"]
    taken.close()
