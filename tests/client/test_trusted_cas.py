"""Servers are verified as Go's clients verify them, and nothing is sent to one that is rejected."""

import asyncio
import os
import re
import socket
import ssl
import subprocess
import sys
from datetime import UTC, datetime

import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from kajitori.client import trusted_cas
from kajitori.client.server_certificates import context as verifying
from kajitori.client.server_certificates import host_cas
from kajitori.client.server_certificates.certificate import Untrusted, read_bundle
from kajitori.client.server_certificates.chain import SIGNATURES_MAX, Pool, verify_server
from kajitori.client.trusted_cas import trusting
from kajitori.kit.system import event_loop
from tests.support.handshakes import connect
from tools.harness.awkward_peers import Peer
from tools.harness.certificate_forms import FORMS, HOST, Setup, ca, server, signed_by
from tools.harness.openssl_forms import OPENSSL_FORMS, make

needs_openssl = pytest.mark.needs("openssl")


@pytest.mark.sweep
@pytest.mark.parametrize(
    "form", [*FORMS, *(pytest.param(each, marks=needs_openssl) for each in OPENSSL_FORMS)], ids=lambda form: form.name
)
def test_a_certificate_gets_the_verdict_of_kube_apiserver(form):
    setup = form.make()
    if form.rejection:
        with pytest.raises(Untrusted, match=f"^x509: .*{re.escape(form.rejection)}"):
            connect(trusting(setup.bundle), setup.server_context(), setup.host)
    else:
        connect(trusting(setup.bundle), setup.server_context(), setup.host)


@pytest.mark.parametrize("step", ["write", "read"])
def test_a_stream_is_verified_even_if_its_user_skips_the_handshake(step):
    with pytest.raises(Untrusted):
        connect(trusting(ca().pem), signed_by(ca()).server_context(), step=step)


def test_a_connection_without_a_name_is_rejected():
    setup = signed_by(ca())
    with pytest.raises(Untrusted, match="no name"):
        connect(trusting(setup.bundle), setup.server_context(), host=None)


def test_a_socket_cannot_skip_the_handshake():
    with socket.socket() as plain, pytest.raises(ValueError, match="do_handshake_on_connect"):
        trusting(ca().pem).wrap_socket(plain, server_hostname=HOST, do_handshake_on_connect=False)


def test_a_resumed_session_does_not_bypass_the_check():
    setup = signed_by(ca())
    client, far = trusting(setup.bundle), setup.server_context()
    far.maximum_version = ssl.TLSVersion.TLSv1_2
    session = connect(client, far).session
    with pytest.raises(Untrusted):
        connect(client, far, "other", session)


def send_blocking(context, port):
    with context.wrap_socket(socket.create_connection(("127.0.0.1", port)), server_hostname=HOST) as connection:
        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
        connection.recv(1)


async def send(context, port):
    reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context, server_hostname=HOST)
    writer.write(b"GET / HTTP/1.0\r\n\r\n")
    await reader.read(1)
    writer.close()


CLIENTS = {
    "socket": send_blocking,
    "asyncio": lambda *to: asyncio.run(send(*to)),
    "uvloop": lambda *to: event_loop.run(send(*to)),
}


@pytest.mark.parametrize("client", CLIENTS)
def test_a_request_is_sent_only_after_the_certificate_was_accepted(client, monkeypatch):
    setup = signed_by(ca())
    with Peer(lambda _: {}, setup) as peer:
        with pytest.raises(Untrusted):
            CLIENTS[client](trusting(ca().pem), peer.port)
        with monkeypatch.context() as patch, pytest.raises(ZeroDivisionError):
            patch.setattr(verifying, "verify_server", lambda *_, **__: 1 / 0)
            CLIENTS[client](trusting(setup.bundle), peer.port)
        assert peer.requests == []
        CLIENTS[client](trusting(setup.bundle), peer.port)
        assert len(peer.requests) == 1


@pytest.mark.parametrize("bundle", [b"no certificate", "Főtanúsítvány".encode(), b"\xff\xfe"])
def test_a_bundle_without_certificates_does_not_fall_back_to_the_hosts_cas(bundle):
    with pytest.raises(ValueError, match="unable to load root certificates"):
        trusting(bundle)


@pytest.mark.parametrize(("variable", "path"), [("SSL_CERT_FILE", "company.crt"), ("SSL_CERT_DIR", ".")])
def test_the_hosts_cas_count_only_without_a_bundle(tmp_path, monkeypatch, variable, path):
    setup = signed_by(ca())
    (tmp_path / "company.crt").write_bytes(setup.bundle)
    monkeypatch.setenv(variable, str(tmp_path / path))
    connect(trusting(b""), setup.server_context())
    connect(trusting(ca().pem, with_host_cas=True), setup.server_context())
    with pytest.raises(Untrusted):
        connect(trusting(ca().pem), setup.server_context())


@pytest.mark.parametrize(
    ("variables", "trusted"),
    [
        ({}, {"first", "system"}),
        ({"SSL_CERT_FILE": "a/ca"}, {"a", "system"}),
        ({"SSL_CERT_FILE": "missing"}, {"system"}),
        ({"SSL_CERT_DIR": os.pathsep.join(["a", "missing", "", "b"])}, {"first", "a", "b"}),
    ],
)
def test_the_hosts_cas_are_those_that_go_finds(tmp_path, monkeypatch, variables, trusted):
    monkeypatch.chdir(tmp_path)
    for name in (".", "first", "second", "system", "a", "a/retired", "b"):
        (tmp_path / name).mkdir(exist_ok=True)
        (tmp_path / name / "ca").write_bytes(ca(name=name).pem.strip())
    monkeypatch.setattr(host_cas, "BUNDLES", [tmp_path / name / "ca" for name in ("missing", "first", "second")])
    monkeypatch.setattr(host_cas, "DIRECTORIES", [tmp_path / "system"])
    monkeypatch.setattr(host_cas, "_read", host_cas._read.__wrapped__)
    for name in ("SSL_CERT_FILE", "SSL_CERT_DIR"):
        monkeypatch.setenv(name, variables.get(name, ""))
    assert {each.common_name for each in host_cas.read_host_cas()} == trusted


@needs_openssl
@pytest.mark.parametrize("constraint", ["DNS:localhost.", "IP:10.0.0.0/255.0.255.0"])
def test_a_ca_with_a_malformed_constraint_is_not_trusted_and_logged_once(constraint, caplog):
    setup = make(ca=f"nameConstraints=excluded;{constraint}")
    for _ in range(2):
        with pytest.raises(Untrusted, match="unknown authority"):
            connect(trusting(ca(name="other").pem + setup.bundle), setup.server_context())
    (warning,) = caplog.messages
    assert warning.startswith("certificate 2 of a CA bundle is not trusted: invalid extension 2.5.29.30")


def test_a_certificate_that_is_cut_or_changed_anywhere_is_untrusted():
    root = ca()
    der, trusted = server(root).certificate.public_bytes(Encoding.DER), Pool(read_bundle(root.pem))
    verify_server([der], HOST, trusted, datetime.now(UTC))
    for at, byte in enumerate(der):
        for damaged in (der[:at], *(der[:at] + bytes([byte ^ bit]) + der[at + 1 :] for bit in (0x01, 0x80))):
            with pytest.raises(Untrusted):
                verify_server([damaged], HOST, trusted, datetime.now(UTC))


WITH_TRUSTSTORE = """
import asyncio, sys, truststore
truststore.inject_into_ssl()
from kajitori.client.trusted_cas import trusting

async def connect(bundle):
    _, writer = await asyncio.open_connection("127.0.0.1", sys.argv[1])
    try:
        await writer.start_tls(trusting(bundle.encode()), server_hostname="localhost")
    except OSError as error:
        return error

for bundle in sys.argv[2:]:
    print(asyncio.run(connect(bundle)))
assert "cryptography.x509" not in sys.modules, "the verdicts would depend on that parser's version"
"""


def test_servers_are_verified_in_a_program_that_has_injected_truststore():
    pytest.importorskip("truststore")
    setup = signed_by(ca())
    with Peer(lambda _: {}, setup) as peer:
        bundles = setup.bundle.decode(), ca(name="other").pem.decode(), ""
        output = subprocess.check_output([sys.executable, "-c", WITH_TRUSTSTORE, str(peer.port), *bundles], text=True)
    assert output.splitlines() == ["None", *["x509: certificate signed by unknown authority"] * 2]


def test_an_upgraded_cluster_accepts_a_common_name_with_one_warning_and_nothing_else(monkeypatch, caplog):
    monkeypatch.setattr(trusted_cas, "_accepts_common_name", False)  # restores it afterwards
    trusted_cas.accept_common_names()
    root = ca()
    for hosts in ([], ["192.0.2.1"]):
        legacy = signed_by(root, name=HOST, hosts=hosts).server_context()
        caplog.clear()
        connect(trusting(root.pem), legacy)
        connect(trusting(root.pem), legacy)
        (warning,) = caplog.messages
        assert f"subjectAltName=DNS:{HOST}" in warning
    for rejected in (
        signed_by(root, name="other", hosts=[]),
        signed_by(root, name=HOST, hosts=["other"]),
        Setup(root.pem, [server(ca(), name=HOST, hosts=[])]),
    ):
        with pytest.raises(Untrusted):
            connect(trusting(root.pem), rejected.server_context())


def test_a_server_cannot_make_the_client_check_signatures_without_end(monkeypatch):
    first = ca(name="loop")
    chain = [server(first), *(ca(name="loop", key=first.key) for _ in range(30))]
    checked = []
    monkeypatch.setattr("kajitori.client.server_certificates.chain.check_signature", lambda *pair: checked.append(pair))
    sent = [each.certificate.public_bytes(Encoding.DER) for each in chain]
    with pytest.raises(Untrusted):
        verify_server(sent, HOST, Pool(read_bundle(ca().pem)), datetime.now(UTC))
    assert len(checked) == SIGNATURES_MAX
