"""Authenticates users by their client certificates."""

from kajitori.api.errors import Unauthorized
from kajitori.apiserver.authn.anchors import Anchors
from kajitori.apiserver.requests.interfaces import User
from kajitori.client.server_certificates.certificate import Certificate
from kajitori.kit.clock import Clock
from kajitori.serving.client_certificates import ClientVerifier, read_caller
from kajitori.serving.handshake import Chain


class CertificateAuthenticator:
    def __init__(self, clock: Clock, anchors: Anchors) -> None:
        self._clock = clock
        self.trust(anchors)

    def trust(self, anchors: Anchors) -> None:
        """Replaces the trusted CAs."""
        self._verifier = ClientVerifier(self._clock, anchors.pem, _read_user)

    def authenticate(self, certificate: bytes, chain: Chain = ()) -> User:
        """Return the user of a certificate in DER, which `chain` begins with. Raises Unauthorized."""
        user = self._verifier.identify(chain)
        if user is None or chain[0] != certificate:
            raise Unauthorized()
        return user


def _read_user(certificate: Certificate) -> User:
    caller = read_caller(certificate)
    extra = {key: tuple(values) for key, values in caller.extra.items()}
    return User(name=caller.name, groups=caller.groups, uid=caller.uid, extra=extra)
