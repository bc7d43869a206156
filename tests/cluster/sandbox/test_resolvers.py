"""The sandbox's relay to the host's resolvers."""

import asyncio
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import dns.message
import pytest

from kajitori.cluster.sandbox.local_names import respond_locally
from kajitori.cluster.sandbox.relay import Tasks, connected
from kajitori.cluster.sandbox.resolvers import Resolvers


def test_the_file_follows_the_hosts_resolvers_and_search_domains(tmp_path: Path) -> None:
    of_host, own = tmp_path / "host", tmp_path / "own"
    with ThreadPoolExecutor(1) as host:
        resolvers = Resolvers(host, of_host, own)
        resolvers.update()
        assert own.read_text() == "nameserver 10.0.2.3\n"
        of_host.write_text("nameserver ::1\n# nameserver 127.0.0.9\nnameserver 127.0.0.53\n\nsearch corp.test\n")
        resolvers.update()
    assert own.read_text() == "nameserver 10.0.2.3\nnameserver 10.0.2.4\nsearch corp.test\n"


def bound(kind: socket.SocketKind) -> socket.socket:
    found = socket.socket(type=kind)
    found.bind(("127.0.0.1", 0))
    found.setblocking(False)
    if kind == socket.SOCK_STREAM:
        found.listen()
    return found


@pytest.mark.parametrize("kind", [socket.SOCK_DGRAM, socket.SOCK_STREAM])
def test_invalid_and_stopped_resolvers_are_skipped(tmp_path: Path, kind: socket.SocketKind) -> None:
    (tmp_path / "host").write_text("nameserver no..address\nnameserver 127.0.0.55\nnameserver 127.0.0.1\n")

    async def query() -> bytes:
        loop = asyncio.get_running_loop()
        resolvers = Resolvers(host, tmp_path / "host", tmp_path / "own", server.getsockname()[1])
        resolvers.update()
        relay = streams if kind == socket.SOCK_STREAM else datagrams
        with Tasks() as tasks, await connected(socket.socket(type=kind), *relay.getsockname()) as client:
            tasks.start(resolvers.run([(streams, datagrams)]))
            client.send(b"\0\5query")
            if kind == socket.SOCK_STREAM:
                with (await loop.sock_accept(server))[0] as accepted:
                    accepted.send((await loop.sock_recv(accepted, 99)).upper())
            else:
                text, sender = await loop.sock_recvfrom(server, 99)
                server.sendto(text.upper(), sender)
            return await loop.sock_recv(client, 99)

    with (
        ThreadPoolExecutor(1) as host,
        bound(kind) as server,
        bound(socket.SOCK_STREAM) as streams,
        bound(socket.SOCK_DGRAM) as datagrams,
    ):
        assert asyncio.run(query()) == b"\0\5QUERY"


@pytest.mark.parametrize(
    ("name", "address"),
    [("Host.kajitori.internal", "10.0.2.2"), ("registry.localhost", "127.0.0.1"), ("a.kajitori.internal", None)],
)
def test_only_the_sandboxs_own_names_are_resolved_in_it(name: str, address: str | None) -> None:
    response = respond_locally(dns.message.make_query(name, "A").to_wire())
    assert (response and dns.message.from_wire(response).sections[1][0][0].address) == address
