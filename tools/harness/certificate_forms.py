"""Forms of a server's certificate, each with the verdict of kube-apiserver, which `./run compare peers` checks."""

import ssl
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import cache
from ipaddress import ip_address, ip_network
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, padding, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID as Usage

from kajitori.kit.files import private_copy

HOST = "localhost"
UNKNOWN_EXTENSION = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.32473.1"), b"\x05\x00")
_SHA256_WITH_RSA, _SHA1_WITH_RSA = bytes.fromhex("2a864886f70d01010b"), bytes.fromhex("2a864886f70d010105")


@dataclass(frozen=True)
class Issued:
    pem: bytes
    key: Any = field(repr=False)

    @property
    def certificate(self) -> x509.Certificate:
        return x509.load_pem_x509_certificate(self.pem)


@dataclass(frozen=True)
class Setup:
    """The client trusts `bundle` and connects to `host`. The server sends `chain`, its own certificate first."""

    bundle: bytes
    chain: Sequence[Issued]
    host: str = HOST

    def server_context(self) -> ssl.SSLContext:
        return self._present(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))

    def client_context(self) -> ssl.SSLContext:
        """A client that sends `chain`, and trusts any server."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        return self._present(context)

    def _present(self, context: ssl.SSLContext) -> ssl.SSLContext:
        context.set_ciphers("DEFAULT:@SECLEVEL=0")  # the peer is to judge weak certificates
        plain = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        with private_copy(b"".join(each.pem for each in self.chain) + self.chain[0].key.private_bytes(*plain)) as file:
            context.load_cert_chain(file)
        return context


@dataclass(frozen=True)
class Form:
    """`rejection` is part of upstream's error, and empty if it accepts the certificate."""

    name: str
    make: Callable[[], Setup]
    rejection: str = ""


def issue(
    name: str | x509.Name,
    issuer: Issued | None,
    *extensions: x509.ExtensionType,
    critical: Sequence[x509.ExtensionType] = (),
    key: Any = None,
    days: tuple[int, int] = (-1, 30),
    serial: int = 0,
    digest: hashes.HashAlgorithm | None = None,
    rsa_padding: padding.PSS | None = None,
) -> Issued:
    """A certificate with only these extensions, which signs itself if it has no issuer."""
    key = key or ec.generate_private_key(ec.SECP256R1())
    if isinstance(name, x509.Name):
        subject = name
    else:
        subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)] if name else [])
    begin, end = (datetime.now(UTC) + timedelta(days=each) for each in days)
    issuer_name, signer = (issuer.certificate.subject, issuer.key) if issuer else (subject, key)
    builder = x509.CertificateBuilder(
        issuer_name, subject, key.public_key(), serial or x509.random_serial_number(), begin, end
    )
    for extension in (*extensions, *critical):
        builder = builder.add_extension(extension, critical=extension in critical)
    has_no_digest = isinstance(signer, ed25519.Ed25519PrivateKey | ed448.Ed448PrivateKey)
    algorithm: Any = None if has_no_digest else digest or hashes.SHA256()
    return Issued(
        builder.sign(signer, algorithm, rsa_padding=rsa_padding).public_bytes(serialization.Encoding.PEM), key
    )


def ca(
    *extensions: x509.ExtensionType, name: str = "ca", by: Issued | None = None, depth: int | None = None, **more: Any
) -> Issued:
    return issue(name, by, x509.BasicConstraints(True, depth), *extensions, **more)


def server(
    by: Issued | None,
    *extensions: x509.ExtensionType,
    name: str = "server",
    hosts: Sequence[str] = (HOST,),
    **more: Any,
) -> Issued:
    names = [x509.IPAddress(ip_address(each)) if each[0].isdigit() else x509.DNSName(each) for each in hosts]
    return issue(name, by, *([x509.SubjectAlternativeName(names)] if names else []), *extensions, **more)


def signed_by(root: Issued, *extensions: x509.ExtensionType, host: str = HOST, **more: Any) -> Setup:
    """A server's certificate that the trusted CA has signed."""
    return Setup(root.pem, [server(root, *extensions, **more)], host)


def _through(root: Issued, *extensions: x509.ExtensionType, sends: bool = True, **more: Any) -> Setup:
    """The same through an intermediate CA with these properties."""
    middle = ca(*extensions, name="intermediate", by=root, **more)
    return Setup(root.pem, [server(middle), *([middle] if sends else [])])


def pinned(issued: Issued) -> Setup:
    return Setup(issued.pem, [issued])


def _beside(others: bytes, root: Issued, **more: Any) -> Setup:
    return Setup(others + root.pem, [server(root, **more)])


def _signed_by_a_server() -> Setup:
    root = ca()
    other = server(root, x509.BasicConstraints(False, None), name="other")
    return Setup(root.pem, [server(other), other])


def _intermediate_without_constraints() -> Setup:
    root = ca()
    middle = issue("intermediate", root)
    return Setup(root.pem, [server(middle), middle])


def _sends_its_own_root() -> Setup:
    other = ca()
    return Setup(ca().pem, [server(other), other])


def _out_of_order() -> Setup:
    root = ca()
    upper = ca(name="upper", by=root)
    lower = ca(name="lower", by=upper)
    return Setup(root.pem, [server(lower), root, ca(name="unrelated"), upper, lower])


def _expired_and_renewed_ca() -> Setup:
    old = ca(days=(-9, -1))
    return _beside(old.pem, ca(key=old.key))


def _cross_signed_loop() -> Setup:
    first, second = ca(name="first"), ca(name="second")
    crossed = [ca(name="first", by=second, key=first.key), ca(name="second", by=first, key=second.key)]
    return Setup(ca().pem, [server(first), *crossed])


def _wrong_key_identifier() -> Setup:
    return signed_by(ca(x509.SubjectKeyIdentifier(b"one")), x509.AuthorityKeyIdentifier(b"two", None, None))


def _der(tag: int, content: bytes) -> bytes:
    return bytes([tag, 0x82]) + len(content).to_bytes(2) + content


def _signed_again(issued: Issued, signer: Issued, change: Callable[[bytes], bytes], *, sha1: bool = False) -> Issued:
    """Makes what `cryptography` does not: `change` edits the fields of a certificate that an RSA 2048 key signs."""
    signed = _der(0x30, change(issued.certificate.tbs_certificate_bytes[4:]))
    signature = signer.key.sign(signed, padding.PKCS1v15(), hashes.SHA1() if sha1 else hashes.SHA256())
    algorithm = b"\x30\x0d\x06\x09" + (_SHA1_WITH_RSA if sha1 else _SHA256_WITH_RSA) + b"\x05\x00"
    whole = _der(0x30, signed + algorithm + _der(0x03, b"\0" + signature))
    return Issued(ssl.DER_cert_to_PEM_cert(whole).encode(), issued.key)


def with_sha1(issued: Issued, signer: Issued) -> Issued:
    return _signed_again(issued, signer, lambda fields: fields.replace(_SHA256_WITH_RSA, _SHA1_WITH_RSA), sha1=True)


def as_version(number: int, issued: Issued, signer: Issued) -> Issued:
    version = b"" if number == 1 else b"\xa0\x03\x02\x01" + bytes([number - 1])
    return _signed_again(issued, signer, lambda fields: version + fields.removeprefix(b"\xa0\x03\x02\x01\x02"))


def _old_ca(version: int) -> Setup:
    root = issue("ca", None, key=rsa_key())
    return Setup(as_version(version, root, root).pem, [server(root)])


def _old_intermediate(version: int, *extensions: x509.ExtensionType) -> Setup:
    """`openssl x509 -req` gives a certificate of version 1 to any client. Its owner signs one for the server."""
    root = ca(key=rsa_key())
    client = issue("client", root, *extensions, key=rsa_key(number=1))
    return Setup(root.pem, [server(client), as_version(version, client, root)])


def _forged(key: Any, other_key: Any, **more: Any) -> Setup:
    return Setup(ca(key=key).pem, [server(ca(key=other_key), **more)])


def _laid_out(old: bytes, new: bytes) -> Setup:
    """The server's CA follows another one in the bundle, and has this replacement in its text."""
    root = ca()
    return Setup(ca(name="other").pem + root.pem.replace(old, new), [server(root)])


def _sha1_ca() -> Setup:
    root = ca(key=rsa_key())
    return signed_by(with_sha1(root, root))


def _sha1_server() -> Setup:
    root = ca(key=rsa_key())
    return Setup(root.pem, [with_sha1(server(root, key=rsa_key(number=1)), root)])


def _serial_number(first_byte: bytes) -> Setup:
    root = ca(key=rsa_key())
    usual = server(root, key=rsa_key(number=1), serial=1)
    version = b"\xa0\x03\x02\x01\x02\x02\x01"
    return Setup(
        root.pem, [_signed_again(usual, root, lambda fields: version + first_byte + fields[len(version) + 1 :])]
    )


@cache
def rsa_key(bits: int = 2048, number: int = 0) -> rsa.RSAPrivateKey:
    """Making one is slow, so forms share them. Each `number` has its own."""
    return rsa.generate_private_key(65537, bits)


def key_usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(True, False, False, False, False, signs_certificates, False, False, False)


def only_for(*usages: x509.ObjectIdentifier) -> x509.ExtendedKeyUsage:
    return x509.ExtendedKeyUsage(usages)


def name_constraints(*, only: str = "", never: str = "") -> x509.NameConstraints:
    def subtree(text: str) -> list[x509.GeneralName] | None:
        return [x509.IPAddress(ip_network(text)) if "/" in text else x509.DNSName(text)] if text else None

    return x509.NameConstraints(subtree(only), subtree(never))


_IP = "127.0.0.1"
SERVICE = "hook.default.svc"
PSS = padding.PSS(padding.MGF1(hashes.SHA256()), padding.PSS.DIGEST_LENGTH)
_BEGIN = b"-----BEGIN CERTIFICATE-----\n"
_DAMAGED = _BEGIN + b"AAAA\n-----END CERTIFICATE-----\n"
SUBJECT_CONSTRAINT = x509.NameConstraints([x509.DirectoryName(x509.Name.from_rfc4514_string("O=other"))], None)
_NO_CA = x509.BasicConstraints(False, None)
_UNKNOWN_CA = "certificate signed by unknown authority"
_NOT_FOR_NAME = "not authorized to sign for this name"
_EXPIRED = "certificate has expired or is not yet valid"
_USAGE = "certificate specifies an incompatible key usage"
_CRITICAL = "unhandled critical extension"

ACCEPTED: dict[str, Callable[[], Setup]] = {
    "no extension but the name": lambda: signed_by(ca()),
    "the subject of its CA": lambda: signed_by(ca(name=HOST), name=HOST),
    "the subject of its CA, and a CA itself": lambda: signed_by(ca(), x509.BasicConstraints(True, None), name="ca"),
    "two CAs of one name": lambda: _beside(ca().pem, ca()),
    "an expired CA beside its renewal": _expired_and_renewed_ca,
    "a damaged block and text in the bundle": lambda: _beside("Főtanúsítvány\n".encode() + _DAMAGED, ca()),
    "a key identifier that is not its CA's": _wrong_key_identifier,
    "pinned, self-signed": lambda: pinned(server(None)),
    "pinned, self-signed, a CA": lambda: pinned(server(None, x509.BasicConstraints(True, None))),
    "pinned, without its CA": lambda: pinned(server(ca(), _NO_CA)),
    "an intermediate": lambda: _through(ca()),
    "only the intermediate is trusted": lambda: signed_by(ca(name="intermediate", by=ca())),
    "a chain out of order": _out_of_order,
    "path length 0, no intermediate": lambda: signed_by(ca(depth=0)),
    "path length 1, one intermediate": lambda: _through(ca(depth=1), depth=0),
    "RSA 2048": lambda: signed_by(ca(key=rsa_key()), key=rsa_key(number=1)),
    "RSA 1024": lambda: signed_by(ca(key=rsa_key(1024)), key=rsa_key(1024, 1)),
    "RSA-PSS": lambda: signed_by(ca(key=rsa_key()), rsa_padding=PSS),
    "P-521 with SHA-512": lambda: signed_by(ca(key=ec.generate_private_key(ec.SECP521R1())), digest=hashes.SHA512()),
    "a CA with P-224": lambda: signed_by(ca(key=ec.generate_private_key(ec.SECP224R1()))),
    "Ed25519": lambda: signed_by(
        ca(key=ed25519.Ed25519PrivateKey.generate()), key=ed25519.Ed25519PrivateKey.generate()
    ),
    "a CA of version 1": lambda: _old_ca(1),
    "a CA of version 2": lambda: _old_ca(2),
    "a bundle with blank lines": lambda: _laid_out(b"\n", b"\n\n"),
    "a bundle with spaces and CRLF": lambda: _laid_out(b"\n", b" \r\n"),
    "a bundle with an unfinished block": lambda: _laid_out(_BEGIN, _BEGIN + b"AAAA\n" + _BEGIN),
    "a CA that signed itself with SHA-1": _sha1_ca,
    "serial number 0": lambda: _serial_number(b"\x00"),
    "an empty subject": lambda: signed_by(ca(), name=""),
    "an IP address": lambda: signed_by(ca(), host=_IP, hosts=[_IP]),
    "a name in capitals": lambda: signed_by(ca(), hosts=["LocalHost"]),
    "a wildcard": lambda: signed_by(ca(), host=SERVICE, hosts=["*.default.svc"]),
    "an invalid name beside the right one": lambda: signed_by(ca(), hosts=["a b", "*", HOST]),
    "for any usage": lambda: signed_by(ca(), only_for(Usage.ANY_EXTENDED_KEY_USAGE)),
    "for clients and servers": lambda: signed_by(
        ca(only_for(Usage.SERVER_AUTH)), only_for(Usage.CLIENT_AUTH, Usage.SERVER_AUTH)
    ),
    "a server that may sign certificates": lambda: signed_by(ca(), key_usage(signs_certificates=True)),
    "an unknown extension": lambda: signed_by(ca(UNKNOWN_EXTENSION), UNKNOWN_EXTENSION),
    "a permitted name": lambda: signed_by(ca(name_constraints(only="svc")), host=SERVICE, hosts=[SERVICE]),
    "a permitted subdomain": lambda: signed_by(
        ca(name_constraints(only=".default.svc")), host=SERVICE, hosts=[SERVICE]
    ),
    "a permitted address": lambda: signed_by(ca(name_constraints(only="127.0.0.0/8")), host=_IP, hosts=[_IP, HOST]),
    "a constraint on subjects": lambda: signed_by(ca(SUBJECT_CONSTRAINT)),
}
REJECTED: dict[str, tuple[Callable[[], Setup], str]] = {
    "another CA": (lambda: Setup(ca(name="other").pem, [server(ca())]), _UNKNOWN_CA),
    "another CA of the same name": (lambda: Setup(ca().pem, [server(ca())]), _UNKNOWN_CA),
    "another CA, which the server sends": (_sends_its_own_root, _UNKNOWN_CA),
    "self-signed, with the CA's name": (lambda: Setup(ca().pem, [server(None, name="ca")]), _UNKNOWN_CA),
    "another pinned certificate": (lambda: Setup(server(None).pem, [server(None)]), _UNKNOWN_CA),
    "pinned, for another name": (lambda: pinned(server(None, hosts=["other"])), "is valid for other, not localhost"),
    "pinned, expired": (lambda: pinned(server(None, days=(-9, -1))), _EXPIRED),
    "pinned, only for clients": (lambda: pinned(server(None, only_for(Usage.CLIENT_AUTH))), _USAGE),
    "signed by a pinned server": (lambda: signed_by(server(None, name="pinned")), _UNKNOWN_CA),
    "signed by another server": (_signed_by_a_server, _UNKNOWN_CA),
    "an intermediate that is no CA": (_intermediate_without_constraints, _UNKNOWN_CA),
    "an intermediate of version 1": (lambda: _old_intermediate(1), _UNKNOWN_CA),
    "an intermediate of version 2": (lambda: _old_intermediate(2), _UNKNOWN_CA),
    "version 1, with a CA's extension": (lambda: _old_intermediate(1, x509.BasicConstraints(True, None)), _UNKNOWN_CA),
    "an intermediate that may not sign": (lambda: _through(ca(), key_usage(signs_certificates=False)), _UNKNOWN_CA),
    "signed by another RSA key": (lambda: _forged(rsa_key(), rsa_key(number=1)), _UNKNOWN_CA),
    "signed by another RSA key, with PSS": (
        lambda: _forged(rsa_key(), rsa_key(number=1), rsa_padding=PSS),
        _UNKNOWN_CA,
    ),
    "signed by another Ed25519 key": (
        lambda: _forged(ed25519.Ed25519PrivateKey.generate(), ed25519.Ed25519PrivateKey.generate()),
        _UNKNOWN_CA,
    ),
    "signed by another kind of key": (lambda: _forged(ed25519.Ed25519PrivateKey.generate(), rsa_key()), _UNKNOWN_CA),
    "a CA that is commented out": (lambda: _laid_out(_BEGIN, b"# " + _BEGIN), _UNKNOWN_CA),
    "a CA that is indented": (lambda: _laid_out(_BEGIN, b" " + _BEGIN), _UNKNOWN_CA),
    "a CA with a PEM header": (lambda: _laid_out(_BEGIN, _BEGIN + b"Retired: yes\n"), _UNKNOWN_CA),
    "a CA in another kind of block": (lambda: _laid_out(b"CERTIFICATE", b"OLD CERTIFICATE"), _UNKNOWN_CA),
    "a missing intermediate": (lambda: _through(ca(), sends=False), _UNKNOWN_CA),
    "intermediates in a loop": (_cross_signed_loop, _UNKNOWN_CA),
    "a CA that may not sign": (lambda: signed_by(ca(key_usage(signs_certificates=False))), _UNKNOWN_CA),
    "path length 0, one intermediate": (lambda: _through(ca(depth=0)), "too many intermediates"),
    "path length 0, an intermediate of the same name": (
        lambda: _through(ca(name="intermediate", depth=0)),
        "too many intermediates",
    ),
    "expired": (lambda: signed_by(ca(), days=(-9, -1)), _EXPIRED),
    "not yet valid": (lambda: signed_by(ca(), days=(1, 9)), _EXPIRED),
    "an expired CA": (lambda: signed_by(ca(days=(-9, -1))), _EXPIRED),
    "an expired intermediate": (lambda: _through(ca(), days=(-9, -1)), _EXPIRED),
    "only a Common Name": (lambda: signed_by(ca(), name=HOST, hosts=[]), "relies on legacy Common Name field"),
    "no name": (lambda: signed_by(ca(), hosts=[]), "is not valid for any names"),
    "another name": (lambda: signed_by(ca(), name=HOST, hosts=["other"]), "is valid for other, not localhost"),
    "a name, for an address": (lambda: signed_by(ca(), host=_IP), "doesn't contain any IP SANs"),
    "another address": (lambda: signed_by(ca(), host=_IP, hosts=["127.0.0.2"]), "is valid for 127.0.0.2, not"),
    "only a wildcard": (lambda: signed_by(ca(), hosts=["*"]), "is valid for *, not"),
    "a wildcard for two labels": (lambda: signed_by(ca(), host=SERVICE, hosts=["*.svc"]), "is valid for *.svc, not"),
    "a partial wildcard": (lambda: signed_by(ca(), host=SERVICE, hosts=["h*.default.svc"]), "is valid for h*."),
    "only for clients": (lambda: signed_by(ca(), only_for(Usage.CLIENT_AUTH)), _USAGE),
    "a CA only for clients": (lambda: signed_by(ca(only_for(Usage.CLIENT_AUTH)), only_for(Usage.SERVER_AUTH)), _USAGE),
    "an intermediate only for mail": (lambda: _through(ca(), only_for(Usage.EMAIL_PROTECTION)), _USAGE),
    "an unknown critical extension": (lambda: signed_by(ca(), critical=[UNKNOWN_EXTENSION]), _CRITICAL),
    "a CA with an unknown critical extension": (lambda: signed_by(ca(critical=[UNKNOWN_EXTENSION])), _CRITICAL),
    "a critical constraint on subjects": (lambda: signed_by(ca(critical=[SUBJECT_CONSTRAINT])), _CRITICAL),
    "a name that is not permitted": (lambda: signed_by(ca(name_constraints(only="host"))), _NOT_FOR_NAME),
    "a second name that is not permitted": (
        lambda: signed_by(ca(name_constraints(only=HOST)), hosts=[HOST, "b"]),
        _NOT_FOR_NAME,
    ),
    "a name that an intermediate excludes": (lambda: _through(ca(), name_constraints(never=HOST)), _NOT_FOR_NAME),
    "an excluded name with a trailing dot": (
        lambda: signed_by(ca(name_constraints(never="b")), hosts=[HOST, "b."]),
        _NOT_FOR_NAME,
    ),
    "a wildcard over an excluded name": (
        lambda: signed_by(ca(name_constraints(never=SERVICE)), host=SERVICE, hosts=["*.default.svc"]),
        _NOT_FOR_NAME,
    ),
    "an excluded address": (
        lambda: signed_by(ca(name_constraints(never="127.0.0.0/8")), host=_IP, hosts=[_IP]),
        _NOT_FOR_NAME,
    ),
    "a required policy that is missing": (lambda: _through(ca(), x509.PolicyConstraints(0, None)), "invalid policies"),
    "SHA-1": (_sha1_server, "insecure algorithm"),
    "SHA-224": (lambda: signed_by(ca(key=rsa_key()), digest=hashes.SHA224()), _UNKNOWN_CA),
    "a CA with Ed448": (lambda: signed_by(ca(key=ed448.Ed448PrivateKey.generate())), _UNKNOWN_CA),
    "a negative serial number": (lambda: _serial_number(b"\xff"), "negative serial number"),
}
FORMS = (
    *(Form(name, make) for name, make in ACCEPTED.items()),
    *(Form(name, make, rejection) for name, (make, rejection) in REJECTED.items()),
)
