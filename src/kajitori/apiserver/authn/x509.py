"""Client certificates: the common name is the user, each organization a group.

The TLS layer has verified the chain. This module checks the CA, purpose, validity and names.
"""

import hashlib

from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID, ObjectIdentifier

from kajitori.api.errors import Unauthorized
from kajitori.apiserver.authn.anchors import Anchors
from kajitori.apiserver.requests.interfaces import User
from kajitori.kit import shortcuts
from kajitori.kit.cache import BoundedCache
from kajitori.kit.clock import Clock

# The attribute with the user's uid (KEP-4633).
_UID = "1.3.6.1.4.1.57683.2"
CREDENTIAL_ID = "authentication.kubernetes.io/credential-id"
REMEMBERED_MAX = 1024


class Unacceptable(Exception):
    """The certificate has no user name or is not for clients."""


class CertificateAuthenticator:
    """Authenticates client certificates. The last 1024 are cached, because a connection sends the same one with every
    request."""

    def __init__(self, clock: Clock, anchors: Anchors) -> None:
        self._clock = clock
        self._anchors = anchors
        self._cached: BoundedCache[bytes, tuple[User, float, float]] = BoundedCache(
            shortcuts.cache_size("credentials", REMEMBERED_MAX)
        )

    def trust(self, anchors: Anchors) -> None:
        """Replaces the trusted CAs."""
        self._anchors = anchors
        self._cached.clear()

    def authenticate(self, certificate: bytes, chain: tuple[bytes, ...] = ()) -> User:
        """The user of a client's certificate in DER. `chain` is the chain that TLS verified; empty if it could not.
        Raises Unauthorized."""
        found = self._cached.get(certificate)
        if found is None:
            try:
                found = self._verify(certificate, chain)
            except Exception as error:  # the parser raises many kinds of errors for malformed fields
                raise Unauthorized() from error
            self._cached[certificate] = found
        user, begins_s, ends_s = found
        if not begins_s <= self._clock.now() <= ends_s:
            raise Unauthorized()
        return user

    def _verify(self, certificate: bytes, chain: tuple[bytes, ...]) -> tuple[User, float, float]:
        user, period = _read(certificate), self._anchors.period_of(chain)
        if period is None or chain[0] != certificate:
            raise Unacceptable("signed by another CA")
        return user, *period


def client_name(der: bytes) -> str:
    """The common name of a client's certificate. Raises Unacceptable, or any error of the parser."""
    return _names_client(x509.load_der_x509_certificate(der))


def _names_client(certificate: x509.Certificate) -> str:
    usage = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    if ExtendedKeyUsageOID.CLIENT_AUTH not in usage and ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE not in usage:
        raise Unacceptable("not valid for client authentication")
    names = _texts(certificate.subject, NameOID.COMMON_NAME)
    if not names or not names[-1]:
        raise Unacceptable("no common name")
    return names[-1]  # as in upstream, where each one replaces the one before


def _read(der: bytes) -> User:
    certificate = x509.load_der_x509_certificate(der)
    return User(
        name=_names_client(certificate),
        groups=(*_texts(certificate.subject, NameOID.ORGANIZATION_NAME), "system:authenticated"),
        uid=next(iter(_texts(certificate.subject, ObjectIdentifier(_UID))), ""),
        extra={CREDENTIAL_ID: (f"X509SHA256={hashlib.sha256(der).hexdigest()}",)},
    )


def _texts(subject: x509.Name, oid: ObjectIdentifier) -> tuple[str, ...]:
    return tuple(str(attribute.value) for attribute in subject.get_attributes_for_oid(oid))
