"""Creates certificates and keys in PEM: EC P-256, and RSA for users' client certificates. Pure: times are in seconds
since the epoch.

`pki_files.py` keeps them.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

CA_DAYS = 3650
CERTIFICATE_DAYS = 365
RENEWED_AFTER = 0.7
"""The share of a certificate's life after which it is renewed."""
# How far certificates are backdated. A machine whose hardware clock is in local time is hours ahead until NTP corrects
# it; certificates made before that must be valid right after the correction.
BACKDATE = timedelta(days=1)
Key = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey
_SERVER, _CLIENT = (ExtendedKeyUsageOID.SERVER_AUTH,), (ExtendedKeyUsageOID.CLIENT_AUTH,)


class PkiError(Exception):
    """A file of the PKI is unusable. The message names the file and the remedy."""


@dataclass(frozen=True, slots=True)
class Pair:
    """A certificate and its private key, both PEM."""

    certificate: bytes
    key: bytes


def create_ca(common_name: str, now_s: float) -> Pair:
    """A self-signed CA."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])
    builder = (
        _builder(name, name, key.public_key(), now_s, _after(now_s, CA_DAYS))
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .add_extension(_usage(signs_certificates=True), critical=True)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(common_name)]), critical=False)
    )
    return _signed(builder, key, key)


def cross_signed(ca: Pair, other: bytes, now_s: float) -> bytes:
    """A certificate by which `ca` vouches for the key and the name of another one, PEM."""
    issuer, found = x509.load_pem_x509_certificate(ca.certificate), x509.load_pem_x509_certificate(other)
    issuer_key, key = private_key(ca.key), found.public_key()
    assert isinstance(key, ec.EllipticCurvePublicKey)
    builder = (
        _builder(found.subject, issuer.subject, key, now_s, min(issuer.not_valid_after_utc, found.not_valid_after_utc))
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .add_extension(_usage(signs_certificates=True), critical=True)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()), critical=False)
    )
    return builder.sign(issuer_key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


def issue_serving(ca: Pair, common_name: str, sans: Iterable[str], now_s: float, group: str = "") -> Pair:
    """Issues a server certificate for these DNS names and IP addresses."""
    names = [_general_name(san) for san in sans]
    groups = (group,) if group else ()
    # RFC 5280, 4.2.1.6: the extension must not be empty, so it is left out.
    extension = x509.SubjectAlternativeName(names) if names else None
    return _issue(ca, common_name, groups, _SERVER, now_s, extension)


def issue_peer(ca: Pair, common_name: str, sans: Iterable[str], now_s: float) -> Pair:
    """Issues a certificate for a server that is also a client of its equals."""
    names = x509.SubjectAlternativeName([_general_name(san) for san in sans])
    return _issue(ca, common_name, (), (*_SERVER, *_CLIENT), now_s, names)


def issue_client(ca: Pair, user: str, groups: Sequence[str], now_s: float) -> Pair:
    """Issues a client certificate: CN is the user, each O a group."""
    return _issue(ca, user, groups, _CLIENT, now_s)


NewKey = Callable[[], rsa.RSAPrivateKey]


def new_person_key() -> rsa.RSAPrivateKey:
    """RSA, as kubeadm's: fabric8's client for Java takes no other key by itself. Takes 20 to 200 ms."""
    return rsa.generate_private_key(65537, 2048)


def issue_person(ca: Pair, user: str, groups: Sequence[str], now_s: float, new_key: NewKey = new_person_key) -> Pair:
    """Issues a client certificate for a kubeconfig that any client library may read."""
    return _issue(ca, user, groups, _CLIENT, now_s, key=new_key())


def create_signing_key() -> bytes:
    """Creates a private key for service account tokens (ES256)."""
    return key_pem(ec.generate_private_key(ec.SECP256R1()))


def public_key(private_key: bytes) -> bytes:
    """The public half of a private key, both PEM."""
    key = serialization.load_pem_private_key(private_key, password=None)
    return key.public_key().public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)


def names_of(found: x509.Certificate | x509.CertificateSigningRequest) -> list[x509.GeneralName]:
    """The subject alternative names; none if the extension is missing, empty or unreadable."""
    try:
        return list(found.extensions.get_extension_for_class(x509.SubjectAlternativeName).value)
    except x509.ExtensionNotFound, ValueError:
        return []


def needs_reissue(
    certificate: bytes, ca: bytes, sans: Iterable[str], now_s: float, subject: x509.Name | None = None
) -> bool:
    """Whether a certificate is unreadable, due for renewal, not valid yet, of another CA, for other names or of
    another subject."""
    try:
        found, issuer = x509.load_pem_x509_certificate(certificate), x509.load_pem_x509_certificate(ca)
        found.verify_directly_issued_by(issuer)
    except Exception:
        return True
    wanted = {_general_name(san) for san in sans}
    is_other = set(names_of(found)) != wanted or (subject is not None and found.subject != subject)
    renewal_s = renewal_time_s(found, issuer)
    is_due = renewal_s is not None and renewal_s <= now_s
    return is_other or is_due or found.not_valid_before_utc.timestamp() > now_s


def renewal_time_s(found: x509.Certificate, issuer: x509.Certificate, share: float = RENEWED_AFTER) -> float | None:
    """When a certificate is to be renewed, after this share of its life. None if it ends with its CA: then no
    renewed one would last longer."""
    if found.not_valid_after_utc >= issuer.not_valid_after_utc:
        return None
    begins_s, ends_s = found.not_valid_before_utc.timestamp(), found.not_valid_after_utc.timestamp()
    return begins_s + (ends_s - begins_s) * share


def common_name(found: x509.Certificate) -> str:
    """The common name of the subject; empty without one."""
    names = found.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(names[0].value) if names else ""


def subject_of(common_name: str, groups: Sequence[str]) -> x509.Name:
    attributes = [x509.NameAttribute(NameOID.ORGANIZATION_NAME, group) for group in groups]
    return x509.Name([*attributes, x509.NameAttribute(NameOID.COMMON_NAME, common_name)])


def _issue(
    ca: Pair,
    common_name: str,
    groups: Sequence[str],
    purposes: Sequence[x509.ObjectIdentifier],
    now_s: float,
    names: x509.SubjectAlternativeName | None = None,
    key: Key | None = None,
) -> Pair:
    issuer = x509.load_pem_x509_certificate(ca.certificate)
    issuer_key = private_key(ca.key)
    ends = min(_after(now_s, CERTIFICATE_DAYS), issuer.not_valid_after_utc)
    key = key or ec.generate_private_key(ec.SECP256R1())
    builder = (
        _builder(subject_of(common_name, groups), issuer.subject, key.public_key(), now_s, ends)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(signs_certificates=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()), critical=False)
    )
    if names is not None:
        builder = builder.add_extension(names, critical=False)
    return _signed(builder, issuer_key, key)


def _builder(
    subject: x509.Name,
    issuer: x509.Name,
    key: ec.EllipticCurvePublicKey | rsa.RSAPublicKey,
    now_s: float,
    ends: datetime,
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(_after(now_s, 0) - BACKDATE)
        .not_valid_after(ends)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
    )


def _after(now_s: float, days: int) -> datetime:
    return datetime.fromtimestamp(int(now_s), UTC) + timedelta(days=days)


def _usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=True,
        key_encipherment=not signs_certificates,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        content_commitment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def _signed(builder: x509.CertificateBuilder, issuer_key: ec.EllipticCurvePrivateKey, key: Key) -> Pair:
    certificate = builder.sign(issuer_key, hashes.SHA256())
    return Pair(certificate.public_bytes(serialization.Encoding.PEM), key_pem(key))


def key_pem(key: Key) -> bytes:
    """The key as `EC PRIVATE KEY` (RFC 5915) or `RSA PRIVATE KEY`, as kubeadm writes it. Java's clients take
    `PRIVATE KEY` for RSA."""
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
    )


def private_key(pem: bytes) -> ec.EllipticCurvePrivateKey:
    key = serialization.load_pem_private_key(pem, password=None)
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise PkiError("the CA key is not an EC key; use a P-256 key")
    return key


def _general_name(san: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ip_address(san))
    except ValueError:
        return x509.DNSName(san)
