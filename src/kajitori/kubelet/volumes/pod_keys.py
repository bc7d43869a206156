"""Generates the private key of a pod certificate."""

import base64

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from kajitori.upstream import features

_Key = rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey | ed25519.Ed25519PrivateKey
_RSA_BITS = {"RSA3072": 3072, "RSA4096": 4096}
_CURVES = {"ECDSAP256": ec.SECP256R1(), "ECDSAP384": ec.SECP384R1(), "ECDSAP521": ec.SECP521R1()}
_STUB_SINCE = 36
"""The minor version from which the proof is an empty PKCS #10 request. Before, it is a signature of the pod's UID."""


def new_key(key_type: str, pod_uid: str) -> tuple[bytes, dict[str, str]]:
    """The key as PKCS #8 in PEM, and the fields of a request that prove its possession."""
    key: _Key
    if key_type == "ED25519":
        key = ed25519.Ed25519PrivateKey.generate()
    elif key_type in _RSA_BITS:
        key = rsa.generate_private_key(65537, _RSA_BITS[key_type])
    else:
        key = ec.generate_private_key(_CURVES[key_type])
    if features.active().minor >= _STUB_SINCE:
        builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([]))
        request = builder.sign(key, None if key_type == "ED25519" else hashes.SHA256())
        proof = {"stubPKCS10Request": request.public_bytes(Encoding.DER)}
    else:
        public = key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        proof = {"pkixPublicKey": public, "proofOfPossession": _signature(key, pod_uid.encode())}
    fields = {name: base64.b64encode(value).decode() for name, value in proof.items()}
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()), fields


def _signature(key: _Key, message: bytes) -> bytes:
    digest = hashes.SHA256()
    if isinstance(key, rsa.RSAPrivateKey):
        return key.sign(message, padding.PSS(padding.MGF1(digest), padding.PSS.MAX_LENGTH), digest)
    return key.sign(message, ec.ECDSA(digest)) if isinstance(key, ec.EllipticCurvePrivateKey) else key.sign(message)
