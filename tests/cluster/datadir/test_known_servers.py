"""Requests to API servers over TLS, on the loopback: what each kind of response, and none, means."""

import asyncio
import socket
import ssl
import time
from collections.abc import Callable
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import orjson
import pytest

from kajitori.apiserver.authn import pki, pki_files
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.cluster.datadir.known_servers import RESPONSE_S, KnownServers, read_servers, write_servers
from kajitori.kit.clock import SystemClock, VirtualClock

A, B = "192.0.2.1:6443", "192.0.2.2:6443"


@asynccontextmanager
async def serving(folder: Path, reply: Callable[[str], bytes]):
    """Servers whose certificate names 127.0.0.1. A reply of nothing leaves the client waiting."""
    keys = pki_files.ensure(folder, ("127.0.0.1",), SystemClock().now())
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "apiserver.crt", folder / "apiserver.key")

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while line := await reader.readline():
            if line.startswith(b"GET") and (response := reply(line.decode().split()[1])):
                writer.write(response)

    server = await asyncio.start_server(serve, "127.0.0.1", 0, ssl=tls)
    address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
    yield address, ClusterAccess(server="https://unused", certificate_authority=keys.ca.certificate)
    server.close()


def respond(status: int, document: object = None) -> bytes:
    body = orjson.dumps(document)
    return f"HTTP/1.1 {status} X\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


@pytest.mark.parametrize(("status", "ready"), [(200, True), (403, True), (500, False), (503, False)])
async def test_only_a_servers_own_errors_make_it_unready(tmp_path: Path, status: int, ready: bool) -> None:
    async with serving(tmp_path, lambda _: respond(status)) as (server, access):
        assert await KnownServers(access, SystemClock()).is_ready(server) is ready


async def test_a_server_may_be_silent_or_gone(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    clock = VirtualClock()
    asked = asyncio.Event()
    async with serving(tmp_path, lambda _: asked.set() or b"") as (server, access):
        servers = KnownServers(access, clock)
        asking = asyncio.ensure_future(servers.is_ready(server))
        await asked.wait()
        await clock.advance(10)
        assert await asking is False
    assert await servers.is_ready("127.0.0.1:1") is False
    assert not caplog.records


async def test_health_check_timeout_adapts_to_slow_responses(tmp_path: Path) -> None:
    clock = VirtualClock()
    replies: list[asyncio.Future[bytes]] = []

    class Slow(KnownServers):
        """Each response comes when the test says so."""

        def _client(self, server: str) -> Any:
            return self

        async def raw(self, _method: str, _path: str) -> tuple[int, dict[str, str], bytes]:
            replies.append(asyncio.get_running_loop().create_future())
            return 200, {}, await replies[-1]

    servers = Slow(ClusterAccess(server=""), clock)

    async def responded_after(seconds: float) -> bool:
        asking = asyncio.ensure_future(servers.is_ready(A))
        await clock.advance(seconds)
        if not replies[-1].done():
            replies[-1].set_result(b"")
        return await asking

    assert not await responded_after(RESPONSE_S + 0.1)
    assert await responded_after(RESPONSE_S - 0.1)
    assert await responded_after(3 * RESPONSE_S)
    for _ in range(60):
        assert await responded_after(0.01)
    assert not await responded_after(RESPONSE_S + 0.1)


async def test_servers_are_listed_whatever_their_clocks_say(tmp_path: Path) -> None:
    def lease(address: str, renewed: str) -> object:
        metadata = {"name": address, "annotations": {"kajitori.io/server": address}}
        return {"metadata": metadata, "spec": {"renewTime": renewed, "leaseDurationSeconds": 3600}}

    leases = [
        lease(B, "2099-01-01T00:00:00Z"),
        lease(A, "2020-01-01T00:00:00Z"),
        lease("no address", "2099-01-01T00:00:00Z"),
    ]

    async with serving(tmp_path, lambda _: respond(200, {"items": leases})) as (server, access):
        assert await KnownServers(access, SystemClock()).listed(server) == [A, B]


def test_the_file_of_servers_may_be_missing_or_broken(tmp_path: Path) -> None:
    path = tmp_path / "servers.json"
    assert read_servers(path) == ()
    write_servers(path, (A, B))
    assert read_servers(path) == (A, B)
    for text in ("", "{}", "[1, null]", '["no port", "a:99999"]'):
        path.write_text(text)
        assert read_servers(path) == ()


async def test_a_frozen_local_server_does_not_make_the_others_unready(tmp_path: Path) -> None:
    with socket.socket(socket.AF_UNIX) as frozen:
        frozen.bind(str(tmp_path / "s"))
        frozen.listen()
        async with serving(tmp_path, lambda path: respond(200)) as (address, access):
            own = pki.issue_client(pki_files.ensure(tmp_path, ("127.0.0.1",), time.time()).ca, "a", (), time.time())
            beside = replace(
                access, client_certificate=own.certificate, client_key=own.key, socket=frozen.getsockname()
            )
            servers = KnownServers(beside, SystemClock())
            assert await servers.is_ready(address)
            await servers.close()
