"""Decides whether a peer's certificates lead to a trusted CA, and are valid for its name and purpose. Pure."""

from collections.abc import Iterable, Sequence
from datetime import datetime

from kajitori.client.server_certificates import names
from kajitori.client.server_certificates.certificate import Certificate, Untrusted, parse_certificate
from kajitori.client.server_certificates.extensions import Name, Usage
from kajitori.client.server_certificates.signatures import WRONG_SIGNATURE, check_signature, load_key

SIGNATURES_MAX = 100
"""How many signatures are checked for one peer, as in Go."""
_UNKNOWN_CA = "certificate signed by unknown authority"
_ANY_POLICY = "2.5.29.32.0"

Path = tuple[Certificate, ...]
"""The peer's certificate, followed by the issuer of each."""


class Pool:
    """Certificates by their subject. Several may have the same, for example while a CA is rotated."""

    def __init__(self, certificates: Iterable[Certificate]) -> None:
        self._by_subject: dict[bytes, list[Certificate]] = {}
        for each in dict.fromkeys(certificates):
            self._by_subject.setdefault(each.subject, []).append(each)

    def named(self, subject: bytes) -> Sequence[Certificate]:
        return self._by_subject.get(subject, ())

    def __contains__(self, certificate: Certificate) -> bool:
        return certificate in self.named(certificate.subject)


def verify_server(
    sent: Sequence[bytes], host: str, trusted: Pool, now: datetime, *, accepts_common_name: bool = False
) -> Certificate:
    """Returns the server's certificate if it may be trusted for `host`. Raises Untrusted.

    `sent` has the server's certificate first, then possible intermediates in any order, all as DER."""
    try:
        leaf, *intermediates = map(parse_certificate, sent)
        _check_validity(leaf, now)
        load_key(leaf)  # OpenSSL has used it already, but accepts weaker keys
        matches_by_common_name = accepts_common_name and names.is_only_common_name(leaf, host)
        if not matches_by_common_name:
            names.check_host(leaf, host)
        _Search(trusted, Pool(intermediates), now, Usage.SERVER).find_path(leaf)
    except Untrusted:
        raise
    except ValueError as error:
        raise Untrusted(f"malformed certificate: {error}") from error
    return leaf


def verify_client(sent: Sequence[bytes], trusted: Pool, now: datetime) -> Path:
    """Return a path from the client's certificate, the first of `sent`, to a trusted one. Raises ValueError."""
    leaf, *intermediates = map(parse_certificate, sent)
    _check_validity(leaf, now)
    load_key(leaf)
    return _Search(trusted, Pool(intermediates), now, Usage.CLIENT).find_path(leaf)


class _Search:
    """Tries every issuer of the right name, depth first, until a path to a trusted certificate is valid."""

    def __init__(self, trusted: Pool, intermediates: Pool, now: datetime, usage: Usage) -> None:
        self._trusted = trusted
        self._intermediates = intermediates
        self._now = now
        self._usage = usage
        self._signatures_left = SIGNATURES_MAX

    def find_path(self, leaf: Certificate) -> Path:
        """Return a valid path from `leaf` to a trusted certificate. Raises Untrusted."""
        if leaf in self._trusted:  # the peer's own certificate is in the CA bundle, so it needs no chain
            _check_usage(leaf, self._usage)
            return (leaf,)
        return self._complete((leaf,))

    def _complete(self, path: Path) -> Path:
        """Extend `path` with issuers until it is a valid chain to a trusted CA.

        If no issuer leads to one, raise Untrusted with the most informative of their errors.
        """
        name = path[-1].issuer
        reasons: list[Untrusted] = []
        for issuer in (*self._trusted.named(name), *self._intermediates.named(name)):
            # CAs that have signed each other would otherwise form an endless path.
            if issuer in path:
                continue
            if self._signatures_left == 0:
                raise Untrusted("signature check attempts limit reached while verifying certificate chain")
            self._signatures_left -= 1
            try:
                return self._continue_with(issuer, path)
            except Untrusted as reason:
                reasons.append(reason)
        # A wrong signature usually means only that the candidate is a namesake of the real issuer.
        informative = [reason for reason in reasons if WRONG_SIGNATURE not in str(reason)]
        if informative:
            raise informative[0]
        raise reasons[0] if reasons else Untrusted(_UNKNOWN_CA)

    def _continue_with(self, issuer: Certificate, path: Path) -> Path:
        """Check that `issuer` has signed the last certificate of `path`, and complete the chain from there."""
        is_trusted = issuer in self._trusted
        try:
            _check_may_sign(issuer, is_trusted=is_trusted)
            check_signature(path[-1], issuer)
            _check_validity(issuer, self._now)
            _check_path_length(issuer, intermediates=len(path) - 1)
        except ValueError as reason:  # Untrusted is a ValueError too
            raise Untrusted(
                f'{_UNKNOWN_CA} (possibly because of "{reason}" while trying to verify candidate authority '
                f'certificate "{issuer.common_name}")'
            ) from None
        longer = (*path, issuer)
        if not is_trusted:
            return self._complete(longer)
        _check_whole_path(longer, self._usage)
        return longer


def _check_validity(certificate: Certificate, now: datetime) -> None:
    """Checks the times, and that no critical extension goes unchecked."""
    if unhandled := certificate.extensions.unhandled_critical:
        raise Untrusted(f"unhandled critical extension {unhandled[0]}")
    begin, end = certificate.not_before, certificate.not_after
    if not begin <= now <= end:
        limit = f"before {begin:%Y-%m-%dT%H:%M:%SZ}" if now < begin else f"after {end:%Y-%m-%dT%H:%M:%SZ}"
        raise Untrusted(
            f"certificate has expired or is not yet valid: current time {now:%Y-%m-%dT%H:%M:%SZ} is {limit}"
        )


def _check_may_sign(issuer: Certificate, *, is_trusted: bool) -> None:
    """Raise Untrusted unless `issuer` is a CA whose key usage, if it has one, allows signing certificates."""
    # Only version 3 has extensions, so an older certificate is a CA only by being in the bundle.
    is_ca = issuer.extensions.is_ca or (is_trusted and issuer.version < 3)
    if not is_ca or not issuer.extensions.may_sign:
        raise Untrusted("invalid signature: parent certificate cannot sign this kind of certificate")


def _check_path_length(issuer: Certificate, intermediates: int) -> None:
    limit = issuer.extensions.path_length
    if limit is not None and intermediates > limit:
        raise Untrusted("too many intermediates for path length constraint")


def _check_whole_path(path: Path, usage: Usage) -> None:
    """Checks the limits that each CA puts on all certificates below it."""
    # The path begins at the peer's certificate, so each CA comes after the certificates that it limits.
    names_below: list[Name] = []
    for certificate in path:
        _check_usage(certificate, usage)
        extensions = certificate.extensions
        if extensions.permitted or extensions.excluded:
            names.check_constraints(names_below, extensions.permitted, extensions.excluded)
        names_below += extensions.names or ()
    _check_policies(path)


def _check_policies(path: Path) -> None:
    """Check `requireExplicitPolicy`. Unlike in Go, `anyPolicy` and mapped policies do not satisfy it."""
    below_root = [certificate.extensions for certificate in path[:-1]]
    is_required = any(
        each.policy_required_from is not None and count_below >= each.policy_required_from
        for count_below, each in enumerate(below_root)
    )
    if not is_required:
        return
    shared = set.intersection(*(each.policies for each in below_root)) - {_ANY_POLICY}
    if not shared or any(each.maps_policies for each in below_root):
        raise Untrusted("invalid policies: each certificate below the root must name the same policy, and map none")


def _check_usage(certificate: Certificate, usage: Usage) -> None:
    if usage not in certificate.extensions.usages:
        raise Untrusted("certificate specifies an incompatible key usage")
