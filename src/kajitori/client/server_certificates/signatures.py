"""Checks keys and signatures, with `cryptography`. Pure."""

from collections.abc import Callable

from cryptography.exceptions import InternalError, InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.serialization import load_der_public_key

from kajitori.client.server_certificates.certificate import Certificate, Untrusted
from kajitori.client.server_certificates.der import BIT_STRING, EXPLICIT, OID, Reader

WRONG_SIGNATURE = "signature verification failure"
_UNIMPLEMENTED = "cannot verify signature: algorithm unimplemented"
_CURVES = ("secp224r1", "secp256r1", "secp384r1", "secp521r1")
_RSA_BITS = range(1024, 8193)

_EC_KEY, _ED25519, _RSA_PSS = "1.2.840.10045.2.1", "1.3.101.112", "1.2.840.113549.1.1.10"
_SHA2: tuple[Callable[[], hashes.HashAlgorithm], ...] = (hashes.SHA256, hashes.SHA384, hashes.SHA512)
"""Classes, not instances: the playground imports this module without `cryptography`."""
# Each standard numbers its three variants consecutively.
_DIGESTS = {f"2.16.840.1.101.3.4.2.{number}": digest for number, digest in enumerate(_SHA2, 1)}
_WITH_RSA = {f"1.2.840.113549.1.1.{number}": digest for number, digest in enumerate(_SHA2, 11)}
_WITH_ECDSA = {f"1.2.840.10045.4.3.{number}": digest for number, digest in enumerate(_SHA2, 2)}
_INSECURE = {"1.2.840.113549.1.1.4": "MD5-RSA", "1.2.840.113549.1.1.5": "SHA1-RSA", "1.2.840.10045.4.1": "ECDSA-SHA1"}


def load_key(certificate: Certificate) -> rsa.RSAPublicKey | ec.EllipticCurvePublicKey | ed25519.Ed25519PublicKey:
    """Return the public key. Raises Untrusted for an unsupported algorithm or size, and ValueError."""
    fields = Reader(certificate.public_key).enter()
    algorithm = fields.enter()
    # Go rejects unused bits, and a curve that is given by its parameters. Only some versions of `cryptography` do.
    if not fields.read(BIT_STRING).startswith(b"\0"):
        raise Untrusted("malformed public key")
    if algorithm.read_oid() == _EC_KEY and not algorithm.is_at(OID):
        raise Untrusted("invalid ECDSA parameters")
    try:
        key = load_der_public_key(certificate.public_key)
    except UnsupportedAlgorithm:
        raise Untrusted(_UNIMPLEMENTED) from None
    except ValueError, InternalError:  # `cryptography` 43 raises the latter for a key of the wrong length
        raise Untrusted("malformed public key") from None
    match key:
        case rsa.RSAPublicKey(key_size=bits) if bits not in _RSA_BITS:
            raise Untrusted(f"RSA key of {bits} bits: use {_RSA_BITS[0]} to {_RSA_BITS[-1]}")
        case ec.EllipticCurvePublicKey(curve=curve) if curve.name not in _CURVES:
            raise Untrusted(f"unsupported elliptic curve {curve.name}")
        case rsa.RSAPublicKey() | ec.EllipticCurvePublicKey() | ed25519.Ed25519PublicKey():
            return key
    raise Untrusted(_UNIMPLEMENTED)


def check_signature(certificate: Certificate, issuer: Certificate) -> None:
    """Raise Untrusted, or another ValueError, unless the key of `issuer` has signed the certificate."""
    algorithm = Reader(certificate.signature_algorithm)
    oid = algorithm.read_oid()
    if oid in _INSECURE:
        raise Untrusted(f"cannot verify signature: insecure algorithm {_INSECURE[oid]}")
    if oid not in (*_WITH_RSA, *_WITH_ECDSA, _RSA_PSS, _ED25519):
        raise Untrusted(_UNIMPLEMENTED)
    signature, signed = certificate.signature, certificate.signed
    try:
        match load_key(issuer):
            case rsa.RSAPublicKey() as key if oid in _WITH_RSA:
                key.verify(signature, signed, padding.PKCS1v15(), _WITH_RSA[oid]())
            case rsa.RSAPublicKey() as key if oid == _RSA_PSS:
                digest = _read_pss_digest(algorithm.enter())
                key.verify(signature, signed, padding.PSS(padding.MGF1(digest), padding.PSS.AUTO), digest)
            case ec.EllipticCurvePublicKey() as key if oid in _WITH_ECDSA:
                key.verify(signature, signed, ec.ECDSA(_WITH_ECDSA[oid]()))
            case ed25519.Ed25519PublicKey() as key if oid == _ED25519:
                key.verify(signature, signed)
            case _:
                raise Untrusted(WRONG_SIGNATURE)
    except InvalidSignature:
        raise Untrusted(WRONG_SIGNATURE) from None


def _read_pss_digest(parameters: Reader) -> hashes.HashAlgorithm:
    if parameters.is_at(EXPLICIT) and (digest := _DIGESTS.get(parameters.enter(EXPLICIT).enter().read_oid())):
        return digest()
    raise Untrusted(_UNIMPLEMENTED)
