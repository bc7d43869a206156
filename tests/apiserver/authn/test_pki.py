import ssl
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.x509.oid import NameOID

from kajitori.apiserver.authn import pki, pki_files

NOW = 1_800_000_000.0
SANS = ["kubernetes", "localhost", "10.96.0.1", "127.0.0.1"]


def test_ensure_creates_everything_and_is_idempotent(tmp_path: Path) -> None:
    first = pki_files.ensure(tmp_path / "pki", SANS, NOW)
    assert pki_files.ensure(tmp_path / "pki", SANS, NOW) == first
    assert (tmp_path / "pki/apiserver.crt").read_bytes() == first.serving.certificate
    assert all(p.stat().st_mode & 0o077 == 0 for p in (tmp_path / "pki").glob("*.key"))
    assert not [p for p in (tmp_path / "pki").iterdir() if p.name.startswith(".")]


def test_changed_names_and_near_expiry_reissue_only_the_serving_certificate(tmp_path: Path) -> None:
    first = pki_files.ensure(tmp_path, SANS, NOW)
    renamed = pki_files.ensure(tmp_path, [*SANS, "10.0.0.9"], NOW)
    assert renamed.serving != first.serving
    assert renamed.ca == first.ca
    assert renamed.kubelet_client == first.kubelet_client
    later = pki_files.ensure(tmp_path, [*SANS, "10.0.0.9"], NOW + 350 * 86400)
    assert later.serving != renamed.serving
    assert later.kubelet_client != renamed.kubelet_client
    assert later.ca == first.ca
    assert later.service_account_key == first.service_account_key


def test_api_server_client_certificates_have_no_privileged_group(tmp_path: Path) -> None:
    made = pki_files.ensure(tmp_path, SANS, NOW)
    for pair in (made.kubelet_client, made.front_proxy_client):
        subject = x509.load_pem_x509_certificate(pair.certificate).subject
        assert not subject.get_attributes_for_oid(NameOID.ORGANIZATION_NAME)


def test_client_certificate_has_user_and_groups(tmp_path: Path) -> None:
    ca = pki.create_ca("kubernetes", NOW)
    client = pki.issue_client(ca, "system:node:n1", ("system:nodes",), NOW)
    subject = x509.load_pem_x509_certificate(client.certificate).subject
    assert subject.get_attributes_for_oid(NameOID.COMMON_NAME)[0].value == "system:node:n1"
    assert subject.get_attributes_for_oid(NameOID.ORGANIZATION_NAME)[0].value == "system:nodes"


def test_user_key_type_is_supported_by_all_client_libraries(tmp_path: Path) -> None:
    ca = pki.create_ca("kubernetes", NOW)
    first = pki_files.ensure_person(tmp_path / "admin", ca, "jane", (), NOW)
    assert first.key.startswith(b"-----BEGIN RSA PRIVATE KEY-----")
    assert pki_files.ensure_person(tmp_path / "admin", ca, "jane", (), NOW) == first


def test_ca_with_an_unsupported_key_is_reported(tmp_path: Path) -> None:
    ca = pki.create_ca("kubernetes", NOW)
    pki_files.write_pair(tmp_path / "ca", pki.issue_person(ca, "kubernetes", (), NOW))
    with pytest.raises(pki.PkiError, match="not an EC key"):
        pki_files.ensure(tmp_path, SANS, NOW)


def test_a_lost_ca_key_is_an_error_that_names_it(tmp_path: Path) -> None:
    pki_files.ensure(tmp_path, SANS, NOW)
    (tmp_path / "ca.key").unlink()
    with pytest.raises(pki.PkiError, match=r"ca\.key"):
        pki_files.ensure(tmp_path, SANS, NOW)


def test_tls_accepts_the_pair_and_verifies_names(tmp_path: Path) -> None:
    made = pki_files.ensure(tmp_path, SANS, NOW)
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(tmp_path / "apiserver.crt", tmp_path / "apiserver.key")
    client = ssl.create_default_context(cadata=made.ca.certificate.decode())
    client.verify_flags &= ~ssl.VERIFY_X509_STRICT
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    assert client.wrap_bio(incoming, outgoing, server_hostname="10.96.0.1")
