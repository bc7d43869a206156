"""The API server's Unix socket: only its owner reaches it, and it responds as the port does."""

import asyncio
import stat
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from kajitori.apiserver.authn import pki
from kajitori.apiserver.authn.anchors import Anchors
from kajitori.apiserver.authn.x509 import CertificateAuthenticator
from kajitori.apiserver.http.listener import HttpServer
from kajitori.apiserver.http.tls import KeyPair, ServingTls, TlsSettings
from kajitori.apiserver.requests.response import Response
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.client.transport import Transport, TransportSettings
from kajitori.kit.clock import SystemClock
from kajitori.kit.greeting import Greeting


@pytest.fixture
def anyio_backend():
    return "asyncio", {"use_uvloop": True}  # the event loop of production


async def _site(request):
    assert request.connection is not None
    return Response(200, request.connection.peer.encode(), "text/plain")


async def test_socket_owner_is_served_as_a_local_client(tmp_path):
    server, path = HttpServer(_site, SystemClock()), tmp_path / "api.sock"
    path.write_text("of an earlier process")
    await server.start_locally(path)
    reader, writer = await asyncio.open_unix_connection(path)
    writer.write(b"GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
    response = await reader.read()
    writer.close()
    mode = path.stat().st_mode  # from Python 3.13 on, closing the server deletes the file
    await server.drain(1)
    assert stat.S_IMODE(mode) == 0o600
    assert response.endswith(b"\r\n\r\n127.0.0.1")


NOW_S = SystemClock().now()
CA, OTHER_CA = pki.create_ca("ca", NOW_S), pki.create_ca("ca", NOW_S)
ANNA, BEN = (pki.issue_client(CA, name, ("team",), NOW_S) for name in ("anna", "ben"))
STRANGER = pki.issue_client(OTHER_CA, "anna", (), NOW_S)
GREETING = Greeting("127.0.0.2", ANNA.certificate, ANNA.key)
GET = b"GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"


async def _who(request):
    connection, name = request.connection, "nobody"
    if request.certificate is not None:
        authenticator = CertificateAuthenticator(SystemClock(), Anchors(CA.certificate))
        name = authenticator.authenticate(request.certificate, connection.chain).name
    return Response(
        200, f"{name} {connection.peer} {'socket' if connection.is_local else 'TLS'}".encode(), "text/plain"
    )


@asynccontextmanager
async def _serving(folder):
    serving = pki.issue_serving(CA, "server", ("127.0.0.1",), NOW_S)
    for name, content in (("crt", serving.certificate), ("key", serving.key), ("ca", CA.certificate)):
        (folder / name).write_bytes(content)
    tls = ServingTls(TlsSettings(shown=KeyPair(folder / "crt", folder / "key"), cas=(folder / "ca",)))
    server = HttpServer(_who, SystemClock())
    await server.start_locally(folder / "api.sock", tls.cas)
    try:
        yield await server.start("127.0.0.1", 0, tls.front)
    finally:
        await server.drain(1)


@pytest.mark.parametrize(
    ("issue", "expected"), [(pki.issue_client, b"anna 127.0.0.1 socket"), (pki.issue_person, b"anna 127.0.0.1 TLS")]
)
async def test_certificate_authenticates_on_the_socket_or_falls_back_to_tls(tmp_path, issue, expected):
    async with _serving(tmp_path) as port:
        pair = issue(CA, "anna", (), NOW_S)
        access = ClusterAccess(
            server=f"https://127.0.0.1:{port}",
            certificate_authority=CA.certificate,
            client_certificate=pair.certificate,
            client_key=pair.key,
            socket=str(tmp_path / "api.sock"),
        )
        transport = Transport(access, SystemClock(), "tests", TransportSettings())
        responses = [(await transport.request("GET", "/", b"", {})).body for _ in range(3)]
        await transport.close()

    assert responses == [expected] * 3


async def _send(path, greeting):
    reader, writer = await asyncio.open_unix_connection(path)
    writer.write(greeting)
    head = await reader.readuntil(b"\r\n\r\n") if greeting else b""
    if b" 400 " not in head:
        writer.write(GET)
    response = head + await reader.read()
    writer.close()
    return response


async def test_a_greeting_identifies_only_its_own_connection(tmp_path):
    async with _serving(tmp_path):
        lines = (GREETING.encode(), b"", Greeting("::1", BEN.certificate, BEN.key).encode())
        result = [(await _send(tmp_path / "api.sock", line)).rpartition(b"\n")[2] for line in lines]

    assert result == [b"anna 127.0.0.2 socket", b"nobody 127.0.0.1 socket", b"ben ::1 socket"]


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        (replace(GREETING, key=BEN.key).encode(), b"does not belong"),
        (replace(GREETING, key=b"").encode(), b"not accepted"),
        (Greeting("127.0.0.1", STRANGER.certificate, STRANGER.key).encode(), b"no trusted CA"),
        (replace(GREETING, address="localhost").encode(), b"not one of this machine"),
        (b"\0" + b"A" * 20_000, b"not accepted"),
    ],
    ids=["another key", "no key", "another CA", "no address", "endless"],
)
async def test_a_bad_greeting_ends_the_connection(tmp_path, line, reason):
    async with _serving(tmp_path):
        response = await _send(tmp_path / "api.sock", line)
    assert response.startswith(b"HTTP/1.1 400 ")
    assert reason in response
