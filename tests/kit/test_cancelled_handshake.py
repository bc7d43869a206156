"""A connection attempt that times out just as its TLS handshake ends."""

import asyncio
import socket
import ssl
import time
from contextlib import suppress

import pytest

from kajitori.apiserver.authn import pki, pki_files
from kajitori.kit.system.event_loop import run

pytest.importorskip("uvloop")


class LateClient(ssl.SSLContext):
    """Acts like a process that gets no CPU after its first message, until both the response and the timeout are due."""

    def wrap_bio(self, incoming, outgoing, **options):
        connection = super().wrap_bio(incoming, outgoing, **options)
        with suppress(ssl.SSLWantReadError):
            connection.do_handshake()
        self.own_end.sendall(outgoing.read())
        with suppress(ssl.SSLWantReadError):
            self.server.do_handshake()
        self.attempt.cancel()
        return connection


def test_only_real_errors_of_the_tls_layer_are_logged(tmp_path, caplog):
    ca = pki_files.ensure(tmp_path, [], time.time()).ca
    names = ["127.0.0.1"]
    pki_files.ensure_pair(
        tmp_path / "pod", ca, names, time.time(), lambda: pki.issue_serving(ca, "pod", names, time.time())
    )
    serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    serving.load_cert_chain(tmp_path / "pod.crt", tmp_path / "pod.key")
    client = LateClient(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname, client.verify_mode = False, ssl.CERT_NONE
    client.own_end, other_end = socket.socketpair()
    other_end.setblocking(False)

    async def probe():
        dial = asyncio.open_connection(sock=client.own_end, ssl=client, server_hostname="pod")
        client.attempt = asyncio.create_task(dial)
        with pytest.raises(asyncio.CancelledError):
            await client.attempt
        real = {"message": "Fatal error on SSL protocol", "exception": RuntimeError("a bug")}
        asyncio.get_running_loop().call_exception_handler(real)

    with serving.wrap_socket(other_end, server_side=True, do_handshake_on_connect=False) as client.server:
        run(probe())
    assert [str(record.exc_info[1]) for record in caplog.records] == ["a bug"]
