"""Client certificates, and TLS to backends, on a real Envoy."""

import datetime
import ssl
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from tests.support.network.served import Served, any_server, at_host, secret, site
from tools.harness.echo import echo_server

START, END = (datetime.datetime(year, 1, 1, tzinfo=datetime.UTC) for year in (2020, 2120))


@dataclass
class Pair:
    certificate: x509.Certificate
    key: ec.EllipticCurvePrivateKey
    chain: bytes

    @property
    def key_pem(self) -> bytes:
        return self.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())

    def load(self, context: ssl.SSLContext, folder: Path) -> ssl.SSLContext:
        (folder / "pair").write_bytes(self.chain + self.key_pem)
        context.load_cert_chain(folder / "pair")
        return context


def issue(name: str, issuer: Pair | None = None, *, ca: bool = False, valid: tuple = (START, END)) -> Pair:
    key, subject = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string(f"CN={name}")
    above = issuer.certificate.subject if issuer else subject
    builder = x509.CertificateBuilder(above, subject, key.public_key(), x509.random_serial_number(), *valid)
    builder = builder.add_extension(x509.BasicConstraints(ca, None), critical=True)
    builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(name.partition(",")[0])]), critical=False)
    made = builder.sign(issuer.key if issuer else key, hashes.SHA256())
    between = issuer.chain if issuer and issuer.certificate.issuer != above else b""
    return Pair(made, key, made.public_bytes(Encoding.PEM) + between)


CA, OTHER_CA = issue("ca", ca=True), issue("other-ca", ca=True)
ANNA, BERT, STRANGER = issue("anna", CA), issue("bert", CA), issue("anna", OTHER_CA)
TRUST = secret("ca", {"ca.crt": CA.chain})


def revoking(ca: Pair, client: Pair) -> dict:
    entry = x509.RevokedCertificateBuilder(client.certificate.serial_number, START).build()
    crl = x509.CertificateRevocationListBuilder(ca.certificate.subject, START, END).add_revoked_certificate(entry)
    return secret("ca", {"ca.crt": ca.chain, "ca.crl": crl.sign(ca.key, hashes.SHA256()).public_bytes(Encoding.PEM)})


def status(served: Served, folder: Path, client: Pair | None, path: str = "/", **more: str) -> int:
    return served.ask(path, tls=client.load(any_server(), folder) if client else any_server(), **more).status


@pytest.mark.parametrize(
    ("mode", "expected"),
    [("on", [200, 400, 400]), ("optional", [200, 400, 200]), ("optional_no_ca", [200] * 3), ("off", [200] * 3)],
)
def test_the_mode_decides_which_clients_are_admitted(
    served: Served, tmp_path: Path, mode: str, expected: list[int]
) -> None:
    served.serve(site(auth_tls_secret="shop/ca", auth_tls_verify_client=mode), TRUST)
    assert [status(served, tmp_path, client) for client in (ANNA, STRANGER, None)] == expected
    assert served.ask().status == (308 if mode == "on" else 200)


def test_the_backend_learns_about_the_certificate_from_envoy_alone(served: Served, tmp_path: Path) -> None:
    notes = {"auth_tls_verify_client": "optional", "auth_tls_pass_certificate_to_upstream": "true"}
    served.serve(site(auth_tls_secret="ca", **notes), TRUST)
    names = [f"ssl-client-{name}" for name in ("verify", "subject-dn", "issuer-dn", "cert")]
    forged = dict.fromkeys(names, "SUCCESS")
    seen = served.ask(headers=forged, tls=ANNA.load(any_server(), tmp_path)).seen["headers"]
    assert [unquote(seen[name]) for name in names] == ["SUCCESS", "CN=anna", "CN=ca", ANNA.chain.decode()]
    assert [served.ask(headers=forged).seen["headers"].get(name) for name in names] == ["NONE", None, None, None]


def test_subject_depth_revocation_and_error_page(served: Served, tmp_path: Path) -> None:
    near = issue("near", CA, ca=True)
    clients = (ANNA, BERT, issue("anna", near), issue("anna", issue("far", near, ca=True)))
    served.serve(site(auth_tls_secret="ca", auth_tls_match_cn="CN=(anna|carl)"), TRUST)
    assert [status(served, tmp_path, client) for client in clients] == [200, 403, 200, 400]
    served.serve(site(auth_tls_secret="ca", auth_tls_error_page="https://help.test/"), revoking(CA, BERT))
    assert [status(served, tmp_path, client) for client in (ANNA, BERT, None)] == [200, 302, 302]


def test_optional_no_ca_excuses_only_an_unknown_issuer(served: Served, tmp_path: Path) -> None:
    """The statuses are those of nginx 1.22, without and with a CRL."""
    past, future = (START, START.replace(year=2021)), (END.replace(year=2119), END)
    expected = [
        (ANNA, 200, 200),
        (BERT, 200, 400),
        (STRANGER, 200, 200),
        (issue("self-signed"), 200, 400),
        (issue("x", issue("between", OTHER_CA, ca=True)), 200, 400),
        *((issue("x", ca, valid=time), 400, 400) for ca in (CA, OTHER_CA, None) for time in (past, future)),
    ]
    for column, trust in enumerate((TRUST, revoking(CA, BERT)), 1):
        served.serve(site(auth_tls_secret="ca", auth_tls_verify_client="optional_no_ca"), trust)
        assert [status(served, tmp_path, row[0]) for row in expected] == [row[column] for row in expected]


@pytest.mark.parametrize("name", ["Root,O=Shop\\, Inc.,C=JP", "root,O=舵取り", "root,2.5.4.5=7", "root,O=a+OU=b"])
def test_a_revoked_certificate_is_rejected_whatever_the_name_of_its_ca(
    served: Served, tmp_path: Path, name: str
) -> None:
    ca = issue(name, ca=True)
    good, revoked = issue("anna", ca), issue("bert", ca)
    served.serve(site(auth_tls_secret="ca", auth_tls_verify_client="optional_no_ca"), revoking(ca, revoked))
    assert [status(served, tmp_path, client) for client in (good, revoked)] == [200, 400]


@pytest.mark.parametrize(
    ("notes", "expected"),
    [({"server_snippet": "deny all;"}, 503), ({"auth_tls_secret": "ca"}, 400), ({"auth_tls_secret": "missing"}, 503)],
)
def test_a_host_is_guarded_by_an_ingress_that_serves_no_path(
    served: Served, tmp_path: Path, notes: dict[str, str], expected: int
) -> None:
    without_paths, hidden = site(name="b", **notes), site("/x", name="b", use_regex="true", **notes)
    del without_paths["spec"]["rules"][0]["http"]
    for guard in (without_paths, hidden):
        served.serve(site("/x"), guard, TRUST)
        assert status(served, tmp_path, None, "/x") == expected
        assert status(served, tmp_path, ANNA, "/x") == (200 if expected == 400 else 503)


def test_certificate_from_another_hosts_ca_is_rejected(served: Served, tmp_path: Path) -> None:
    theirs = at_host("evil.test", site(name="b", auth_tls_secret="ca"), "strangers")
    served.serve(site(auth_tls_secret="ca"), theirs, TRUST, secret("ca", {"ca.crt": OTHER_CA.chain}, "strangers"))
    assert status(served, tmp_path, STRANGER, host="evil.test") == 200
    assert [status(served, tmp_path, STRANGER, server_name=name) for name in ("evil.test", "plain.test")] == [421, 421]


def test_client_certificates_guard_every_path_of_the_host(served: Served, tmp_path: Path) -> None:
    challenge = "/.well-known/acme-challenge/x"
    served.serve(site("/a", auth_tls_secret="ca"), site("/b", challenge, name="b"), TRUST)
    assert [status(served, tmp_path, client, "/b") for client in (ANNA, None)] == [200, 400]
    assert served.ask(challenge).status == 200
    served.serve(site("/a", auth_tls_secret="missing"), site("/b", name="b"))
    assert [status(served, tmp_path, ANNA, path) for path in ("/a", "/b")] == [503, 503]


def test_no_path_of_the_host_gets_laxer_settings(served: Served, tmp_path: Path) -> None:
    served.serve(
        site(auth_tls_secret="ca"), site("/b", name="b", auth_tls_secret="ca", auth_tls_verify_client="optional"), TRUST
    )
    assert status(served, tmp_path, None, "/b") == 503
    served.serve(site("/a/(?!x)", use_regex="true", auth_tls_secret="ca"), site(name="b"), TRUST)
    assert [status(served, tmp_path, client) for client in (ANNA, None)] == [200, 400]
    served.serve(site("/a", auth_tls_secret="elsewhere/ca"), site(name="b"))
    assert status(served, tmp_path, None) == 503


def test_newer_ingress_cannot_close_the_host_of_another_namespace(served: Served, tmp_path: Path) -> None:
    for notes in ({"auth_tls_secret": "missing"}, {"server_snippet": "deny all;"}):
        served.serve(site(), at_host("shop.test", site("/x", name="b", **notes), "strangers"))
        assert [status(served, tmp_path, None, path) for path in ("/", "/x")] == [200, 503]


@pytest.fixture
def tls_backend(served: Served, tmp_path: Path) -> Iterator[None]:
    """The Service `secure` speaks only TLS 1.3, and rejects client certificates of other CAs."""
    context = issue("inner.test", CA).load(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), tmp_path)
    context.minimum_version, context.verify_mode = ssl.TLSVersion.TLSv1_3, ssl.CERT_OPTIONAL
    context.load_verify_locations(cadata=CA.chain.decode())
    with echo_server(context) as port:
        served.ports["secure"] = [port]
        yield
        del served.ports["secure"]


@pytest.mark.sweep
@pytest.mark.usefixtures("tls_backend")
@pytest.mark.parametrize(
    ("name", "ca", "client", "expected"),
    [
        ("inner.test", CA, ANNA, 200),
        ("other.test", CA, ANNA, 503),
        ("inner.test", OTHER_CA, ANNA, 503),
        ("inner.test", CA, STRANGER, 503),
    ],
)
def test_a_backend_with_tls_13_is_verified(served: Served, name: str, ca: Pair, client: Pair, expected: int) -> None:
    notes = {"proxy_ssl_secret": "shop/pair", "proxy_ssl_verify": "on", "proxy_ssl_name": name}
    pair = secret("pair", {"ca.crt": ca.chain, "tls.crt": client.chain, "tls.key": client.key_pem})
    https = {"service": "secure", "backend_protocol": "HTTPS"}
    served.serve(site("/verified", **https, **notes), site(name="b", **https), pair)
    assert [served.ask(path).status for path in ("/", "/verified")] == [200, expected]
