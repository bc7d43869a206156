"""A client whose kubeconfig gets new certificates while it runs."""

import asyncio
import ssl
from pathlib import Path

import orjson
import pytest

from kajitori.api.kinds.core import POD
from kajitori.client.connection import Address
from kajitori.client.http import HttpClient
from kajitori.client.kubeconfig import ClusterAccess, read_kubeconfig, write_kubeconfig
from kajitori.client.renewed_tls import CHECK_INTERVAL_S, RenewedAddress
from kajitori.kit.clock import VirtualClock
from tests.support.handshakes import connect
from tools.harness.certificate_forms import ca, signed_by

POD_A = orjson.dumps({"metadata": {"name": "a", "namespace": "web"}})
RESPONSE = f"HTTP/1.1 200 OK\r\nContent-Length: {len(POD_A)}\r\n\r\n".encode() + POD_A


class Server:
    """Notes whose certificate each request came with."""

    def __init__(self) -> None:
        self.callers: list[str] = []

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while await reader.readuntil(b"\r\n\r\n"):
                self.callers.append(writer.get_extra_info("peercert")["subject"][0][0][1])
                writer.write(RESPONSE)
        except asyncio.IncompleteReadError:
            pass
        finally:
            writer.close()


async def test_renewed_certificates_apply_to_the_next_connection(tmp_path: Path, make_ca) -> None:
    kubeconfig, ca = tmp_path / "kubeconfig", make_ca()
    certificate, key = ca.issue("server", ("127.0.0.1",))
    (tmp_path / "server.pem").write_bytes(certificate + key)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "server.pem")
    tls.load_verify_locations(cadata=ca.certificate.decode())
    tls.verify_mode = ssl.CERT_REQUIRED

    def write(name: str, port: int) -> None:
        certificate, key = ca.issue(name)
        write_kubeconfig(
            kubeconfig,
            ClusterAccess(
                server=f"https://127.0.0.1:{port}",
                certificate_authority=ca.certificate,
                client_certificate=certificate,
                client_key=key,
            ),
        )

    server, clock = Server(), VirtualClock()
    async with await asyncio.start_server(server.serve, "127.0.0.1", 0, ssl=tls) as listening:
        port = listening.sockets[0].getsockname()[1]
        write("first", port)
        client = HttpClient(read_kubeconfig(kubeconfig), clock)
        await client.get(POD, "a", "web")
        write("second", port)
        await client.get(POD, "a", "web")
        await clock.advance(CHECK_INTERVAL_S)
        await client.get(POD, "a", "web")
        kubeconfig.write_text("half a fi")
        await clock.advance(CHECK_INTERVAL_S)
        await client.get(POD, "a", "web")
        await client.close()
    assert server.callers == ["first", "first", "second", "second"]


@pytest.mark.parametrize("has_certificate", [True, False])
async def test_after_a_rotation_only_the_new_ca_is_trusted(tmp_path: Path, make_ca, has_certificate) -> None:
    def rotate() -> ssl.SSLContext:
        server = signed_by(ca())
        certificate, key = make_ca().issue("client")
        credentials = {"client_certificate": certificate, "client_key": key} if has_certificate else {"token": "secret"}
        write_kubeconfig(
            kubeconfig, ClusterAccess(server="https://127.0.0.1:1", certificate_authority=server.bundle, **credentials)
        )
        return server.server_context()

    kubeconfig, clock = tmp_path / "kubeconfig", VirtualClock()
    old_server = rotate()
    address = RenewedAddress(Address("127.0.0.1", 1, None), read_kubeconfig(kubeconfig), clock)
    new_server = rotate()
    await clock.advance(CHECK_INTERVAL_S)
    connect(address.current().tls, new_server)
    with pytest.raises(ssl.SSLCertVerificationError):
        connect(address.current().tls, old_server)
