"""Pulls reach servers on the host's loopback. The test's process is the node, and a new namespace the host."""

import asyncio
import socket
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.network.podnet import host_loopback
from kajitori.network.podnet.host_loopback import HostLoopback, unreached_endpoints


@pytest.fixture
async def host(namespace, monkeypatch):
    """It has an echo server on TCP, and a socket on the same UDP port."""

    async def echo(reader, writer):
        writer.write(await reader.read())
        writer.close()

    with socket.create_server(("127.0.0.1", 0)) as free:
        place = free.getsockname()
    monkeypatch.setattr(host_loopback, "join_netns", Path)
    monkeypatch.setattr(host_loopback, "_DNS_PORT", place[1])
    with namespace.socket() as stream, namespace.socket(kind=socket.SOCK_DGRAM) as datagrams:
        stream.bind(place)
        datagrams.bind(place)
        found = SimpleNamespace(place=place, datagrams=datagrams, resolvers=[], mirrors=[])
        found.during = HostLoopback(
            Path("ns"), VirtualClock(), found.resolvers.copy, found.mirrors.copy, namespace.socket
        ).during
        async with await asyncio.start_server(echo, sock=stream) as found.server:
            yield found


def puller(host):
    async def pull():
        try:
            reader, writer = await asyncio.open_connection(*host.place)
        except OSError:
            raise RuntimeError(f"dial tcp 127.0.0.1:{host.place[1]}: connect: connection refused") from None
        with closing(writer):
            writer.write(b"layer")
            writer.write_eof()
            return await reader.read()

    return AsyncMock(side_effect=pull)


@pytest.mark.parametrize(("is_mirror", "attempts"), [(True, 1), (False, 2)])
async def test_a_server_is_relayed_only_during_pulls(host, is_mirror, attempts):
    host.mirrors += [host.place, ("a..b", 1)] * is_mirror
    for _ in range(2):
        pull = puller(host)
        assert (await host.during(pull), pull.call_count) == (b"layer", attempts)
        with pytest.raises(RuntimeError):
            await pull()


async def test_the_end_of_one_pull_does_not_cut_off_another(host):
    async def longer():
        await host.during(puller(host))
        return await puller(host)()

    assert (await host.during(pull := AsyncMock(side_effect=longer)), pull.call_count) == (b"layer", 1)


async def test_a_pull_is_repeated_once_and_only_if_the_host_has_the_server(host):
    for attempts in (2, 1):
        with pytest.raises(RuntimeError):
            await host.during(pull := AsyncMock(side_effect=RuntimeError(f"dial tcp [::1]:{host.place[1]}: socket:")))
        assert pull.call_count == attempts
        host.server.close()


async def test_dns_queries_reach_the_hosts_stub_resolver(host):
    def resolve():
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            for each in (client, host.datagrams):
                each.settimeout(60)
            client.sendto(b"query", host.place)
            host.datagrams.sendto(*host.datagrams.recvfrom(99))
            return client.recv(99)

    host.resolvers += ["no address", "127.0.0.1"]
    assert await host.during(lambda: asyncio.to_thread(resolve)) == b"query"


def test_only_valid_loopback_endpoints_are_taken_from_an_error():
    places = ("127.0.0.2:1", "127.0.0.2:65535", "127.0.0.2:65536", "127.0.0.2:0", "127.0.0.256:1", "192.0.2.1:1")
    assert unreached_endpoints("".join(f"dial tcp {each}: connect:" for each in places)) == {
        ("127.0.0.2", 1),
        ("127.0.0.2", 65535),
    }


async def test_a_pull_that_alternates_between_two_unreachable_servers_ends():
    errors = [RuntimeError(f"dial tcp 127.0.0.1:{port}: connect: connection refused") for port in (1, 2, 1, 2)]
    loopback, pull = HostLoopback(Path("ns"), VirtualClock(), list, list), AsyncMock(side_effect=errors)
    loopback._relay = AsyncMock(return_value=True)
    with pytest.raises(RuntimeError):
        await loopback.during(pull)
    assert pull.call_count == 3


async def test_a_connection_beyond_the_limit_is_closed(monkeypatch):
    monkeypatch.setattr(host_loopback, "RELAYS_MAX", 0)
    HostLoopback(Path("ns"), VirtualClock(), list, list)._accept(("127.0.0.1", 1), None, writer := Mock())
    assert writer.close.called


async def test_only_a_resolver_on_loopback_is_relayed():
    loopback = HostLoopback(Path("ns"), VirtualClock(), lambda: ["192.0.2.53", "127.0.0.53"], list)
    loopback._relay = AsyncMock()
    await loopback.during(AsyncMock())
    loopback._relay.assert_called_once_with(("127.0.0.53", 53), with_udp=True)
