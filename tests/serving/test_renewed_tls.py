"""A port whose certificate is renewed while it serves."""

import asyncio
import ssl
from pathlib import Path

from kajitori.apiserver.authn import pki
from kajitori.kubelet.server.access import server_context

NOW_S = 1_800_000_000.0


async def test_new_handshakes_see_the_renewed_certificate_and_open_connections_go_on(tmp_path: Path) -> None:
    issuer = pki.create_ca("test", NOW_S)
    certificate, key, ca = (tmp_path / name for name in ("node.crt", "node.key", "ca.crt"))
    ca.write_bytes(issuer.certificate)

    def write(name: str) -> None:
        pair = pki.issue_serving(issuer, name, ("127.0.0.1",), NOW_S)
        key.write_bytes(pair.key)
        certificate.write_bytes(pair.certificate)

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while line := await reader.readline():
            writer.write(line)
        writer.close()

    write("first")
    tls = server_context(certificate, key, ca)
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname, client.verify_mode = False, ssl.CERT_NONE
    async with await asyncio.start_server(echo, "127.0.0.1", 0, ssl=tls) as server:
        port = server.sockets[0].getsockname()[1]

        async def connect() -> tuple[asyncio.StreamReader, asyncio.StreamWriter, bytes]:
            reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=client)
            return reader, writer, writer.get_extra_info("ssl_object").getpeercert(binary_form=True)

        reader, writer, first = await connect()
        key.write_text("of another pair")
        _, second_writer, second = await connect()
        write("third")
        _, third_writer, third = await connect()
        assert first == second != third
        writer.write(b"still here\n")
        assert await reader.readline() == b"still here\n"
        for open_ in (writer, second_writer, third_writer):
            open_.close()
