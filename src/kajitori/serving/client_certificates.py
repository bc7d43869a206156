"""Verifies clients' certificates as upstream does, for the API server, the kubelet and the components' ports."""

import logging
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime

from kajitori.client.server_certificates.certificate import Certificate, read_attributes, read_bundle
from kajitori.client.server_certificates.chain import Pool, verify_client
from kajitori.kit import shortcuts
from kajitori.kit.cache import BoundedCache
from kajitori.kit.clock import Clock
from kajitori.serving.handshake import Chain
from kajitori.serving.reviews import Caller

log = logging.getLogger(__name__)

ACCEPTED_MAX = 1024
REJECTED_MAX = 32
REJECTED_S = 1.0
"""How long a rejection is cached. It is short, because a certificate may become valid."""
CREDENTIAL_ID = "authentication.kubernetes.io/credential-id"
_ORGANIZATION = "2.5.4.10"
_UID = "1.3.6.1.4.1.57683.2"
_AUTHENTICATED = "system:authenticated"


@dataclass(frozen=True, slots=True)
class _Verdict[T]:
    """The result for a chain, and the period in which it holds. `identity` is None for a rejection."""

    identity: T | None
    begins_s: float
    ends_s: float


class ClientVerifier[T]:
    """Verifies chains against one bundle of CAs. Verdicts are cached, because every request has the chain again."""

    def __init__(self, clock: Clock, cas: bytes, read_identity: Callable[[Certificate], T]) -> None:
        """`read_identity` gets each verified certificate, and may still reject it with ValueError."""
        self._clock = clock
        self._trusted = Pool(read_bundle(cas))
        self._read_identity = read_identity
        self._accepted: BoundedCache[Chain, _Verdict[T]] = BoundedCache(
            shortcuts.cache_size("credentials", ACCEPTED_MAX)
        )
        # Anyone can send large chains, so rejections have a small cache and never evict a user.
        self._rejected: BoundedCache[Chain, _Verdict[T]] = BoundedCache(
            shortcuts.cache_size("credentials", REJECTED_MAX)
        )

    def identify(self, chain: Chain) -> T | None:
        """Return the identity that the chain proves now, or None."""
        now_s = self._clock.now()
        for cache in (self._accepted, self._rejected):
            verdict = cache.get(chain)
            if verdict is not None and verdict.begins_s <= now_s <= verdict.ends_s:
                return verdict.identity
        try:
            path = verify_client(chain, self._trusted, datetime.fromtimestamp(now_s, UTC))
            identity = self._read_identity(path[0])
        except ValueError as error:
            log.debug("rejected a client certificate: %r", str(error))
            self._rejected[chain] = _Verdict(None, now_s, now_s + REJECTED_S)
            return None
        begin = max(each.not_before for each in path)
        end = min(each.not_after for each in path)
        self._accepted[chain] = _Verdict(identity, begin.timestamp(), end.timestamp())
        return identity


def read_caller(certificate: Certificate) -> Caller:
    """Return the user of a certificate: the Common Name, with each organization as a group. Raises ValueError."""
    name = certificate.common_name
    if not name:
        raise ValueError("the subject has no Common Name")
    uids = read_attributes(certificate.subject, _UID)
    if len(uids) > 1 or "" in uids:
        raise ValueError("the subject has several uids, or an empty one")
    groups = read_attributes(certificate.subject, _ORGANIZATION)
    is_anonymous = name == "system:anonymous" or "system:unauthenticated" in groups
    if not is_anonymous and _AUTHENTICATED not in groups:
        groups.append(_AUTHENTICATED)
    return Caller(name, tuple(groups), uids[0] if uids else "", {CREDENTIAL_ID: [f"X509SHA256={certificate.sha256}"]})
