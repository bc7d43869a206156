"""Servers outside the cluster are verified as Go's clients verify them, under every version of Python."""

import datetime
import ssl

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from kajitori.client.trusted_cas import trusting

START, END = (datetime.datetime(year, 1, 1, tzinfo=datetime.UTC) for year in (2020, 2100))
PEM = serialization.Encoding.PEM


def plain(name, issuer=None, *, ca=False):
    """A certificate and its key with hardly an extension, as people make them by hand; signed by `issuer`, or by
    itself."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    signer, signing_key = issuer if issuer else (None, key)
    builder = x509.CertificateBuilder().subject_name(subject).issuer_name(signer.subject if signer else subject)
    builder = builder.public_key(key.public_key()).serial_number(x509.random_serial_number())
    builder = builder.not_valid_before(START).not_valid_after(END)
    if ca:
        builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=False)
    else:
        builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False)
    return builder.sign(signing_key, hashes.SHA256()), key


def pem(pair):
    return pair[0].public_bytes(PEM)


def shake(client, folder, *shown):
    """Make both sides of a handshake in memory. Raises ssl.SSLError."""
    path = folder / "server.pem"
    key = shown[0][1].private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    path.write_bytes(b"".join((*map(pem, shown), key)))
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(path)
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    sides = [
        client.wrap_bio(back, there, server_hostname="hook.team.svc"),
        server.wrap_bio(there, back, server_side=True),
    ]
    while sides:
        for side in tuple(sides):
            try:
                side.do_handshake()
            except ssl.SSLWantReadError:
                continue
            sides.remove(side)


@pytest.fixture(autouse=True)
def defaults_of_python_3_13(monkeypatch):
    usual = ssl.create_default_context

    def strict(*args, **more):
        context = usual(*args, **more)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    monkeypatch.setattr(ssl, "create_default_context", strict)


def test_certificate_needs_only_names_and_an_issuer(tmp_path):
    ca = plain("authority", ca=True)
    shake(trusting(pem(ca)), tmp_path, plain("hook.team.svc", ca))
    by_itself = plain("hook.team.svc")
    shake(trusting(pem(by_itself)), tmp_path, by_itself)


def test_intermediate_ca_can_be_a_trust_anchor(tmp_path):
    between = plain("between", plain("authority", ca=True), ca=True)
    shake(trusting(pem(between)), tmp_path, plain("hook.team.svc", between), between)


def test_bundle_may_have_non_ascii_names(tmp_path):
    ca = plain("authority", ca=True)
    shake(trusting("Főtanúsítvány\n".encode() + pem(ca)), tmp_path, plain("hook.team.svc", ca))


def test_untrusted_certificates_are_rejected(tmp_path):
    ca, namesake = (plain("authority", ca=True) for _ in range(2))
    with pytest.raises(ssl.SSLCertVerificationError, match="verify failed"):
        shake(trusting(pem(ca)), tmp_path, plain("hook.team.svc", namesake))
    with pytest.raises(ssl.SSLCertVerificationError, match=r"not valid for 'hook\.team\.svc'"):
        shake(trusting(pem(ca)), tmp_path, plain("other", ca))


@pytest.mark.parametrize("bundle", [b"no certificate", "Főtanúsítvány".encode(), b"\xff\xfe"])
def test_empty_bundle_does_not_fall_back_to_system_cas(bundle):
    with pytest.raises((ValueError, ssl.SSLError)):
        trusting(bundle)
