"""Decides whether a server's certificates lead to a trusted CA, and are valid for its name. Pure."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import datetime

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, ExtensionOID

from kajitori.client.server_certificates import names
from kajitori.client.server_certificates.certificate import MALFORMED, Untrusted, common_name, extension

SIGNATURES_MAX = 100
"""How many signatures one server may make the client check, as in Go."""
_DIGESTS = ("sha256", "sha384", "sha512")
_CURVES = ("secp224r1", "secp256r1", "secp384r1", "secp521r1")
_RSA_BITS = range(1024, 8193)
_FOR_SERVERS = {ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.ANY_EXTENDED_KEY_USAGE}
_MAY_BE_CRITICAL = {
    ExtensionOID.BASIC_CONSTRAINTS,
    ExtensionOID.CERTIFICATE_POLICIES,
    ExtensionOID.CRL_DISTRIBUTION_POINTS,
    ExtensionOID.EXTENDED_KEY_USAGE,
    ExtensionOID.INHIBIT_ANY_POLICY,
    ExtensionOID.KEY_USAGE,
    ExtensionOID.POLICY_CONSTRAINTS,
    ExtensionOID.POLICY_MAPPINGS,
    ExtensionOID.SUBJECT_ALTERNATIVE_NAME,
}
_UNKNOWN_CA = "certificate signed by unknown authority"
_WRONG_SIGNATURE = "signature verification failure"

Path = tuple[x509.Certificate, ...]
"""The server's certificate, followed by the issuer of each."""


class Pool:
    """Certificates by their subject. Several may have the same, for example while a CA is rotated."""

    def __init__(self, certificates: Iterable[x509.Certificate]) -> None:
        self._by_subject: dict[x509.Name, list[x509.Certificate]] = {}
        for each in dict.fromkeys(certificates):
            with suppress(*MALFORMED):
                self._by_subject.setdefault(each.subject, []).append(each)

    def named(self, subject: x509.Name) -> Sequence[x509.Certificate]:
        return self._by_subject.get(subject, ())

    def __contains__(self, certificate: x509.Certificate) -> bool:
        return certificate in self.named(certificate.subject)


def verify_server(
    sent: Sequence[bytes], host: str, trusted: Pool, now: datetime, *, accepts_common_name: bool = False
) -> x509.Certificate:
    """Returns the server's certificate if it may be trusted for `host`. Raises Untrusted.

    `sent` has the server's certificate first, then possible intermediates in any order, all as DER."""
    try:
        leaf, *intermediates = (_parse(each) for each in sent)
        _check_validity(leaf, now)
        _check_key(leaf)
        matches_by_common_name = accepts_common_name and names.is_only_common_name(leaf, host)
        if not matches_by_common_name:
            names.check_host(leaf, host)
        if leaf in trusted:  # the server's own certificate is in the CA bundle, so it needs no chain
            _check_usage(leaf)
        else:
            _Search(trusted, Pool(intermediates), now).complete((leaf,))
    except Untrusted:
        raise
    except (*MALFORMED, UnsupportedAlgorithm) as error:
        raise Untrusted(f"malformed certificate: {error}") from error
    return leaf


class _Search:
    """Tries every issuer of the right name, depth first, until a path to a trusted certificate is valid."""

    def __init__(self, trusted: Pool, intermediates: Pool, now: datetime) -> None:
        self._trusted = trusted
        self._intermediates = intermediates
        self._now = now
        self._signatures_left = SIGNATURES_MAX

    def complete(self, path: Path) -> None:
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
                self._continue_with(issuer, path)
                return
            except Untrusted as reason:
                reasons.append(reason)
        # A wrong signature usually means only that the candidate is a namesake of the real issuer.
        informative = [reason for reason in reasons if _WRONG_SIGNATURE not in str(reason)]
        if informative:
            raise informative[0]
        raise reasons[0] if reasons else Untrusted(_UNKNOWN_CA)

    def _continue_with(self, issuer: x509.Certificate, path: Path) -> None:
        """Check that `issuer` has signed the last certificate of `path`, and complete the chain from there."""
        is_trusted = issuer in self._trusted
        try:
            _check_may_sign(issuer, is_trusted=is_trusted)
            _check_signature(path[-1], issuer)
            _check_validity(issuer, self._now)
            _check_path_length(issuer, intermediates=len(path) - 1)
        except MALFORMED as reason:  # Untrusted is a ValueError too
            raise Untrusted(
                f'{_UNKNOWN_CA} (possibly because of "{reason}" while trying to verify candidate authority '
                f'certificate "{common_name(issuer)}")'
            ) from None
        if is_trusted:
            _check_whole_path((*path, issuer))
        else:
            self.complete((*path, issuer))


def _parse(der: bytes) -> x509.Certificate:
    certificate = x509.load_der_x509_certificate(der)
    if certificate.serial_number < 0:
        raise Untrusted("negative serial number")
    return certificate


def _check_validity(certificate: x509.Certificate, now: datetime) -> None:
    """Checks the times, and that no critical extension goes unchecked."""
    for each in certificate.extensions:
        if each.critical and each.oid not in _MAY_BE_CRITICAL and not _is_known_constraint(each.value):
            raise Untrusted(f"unhandled critical extension {each.oid.dotted_string}")
    begin, end = certificate.not_valid_before_utc, certificate.not_valid_after_utc
    if not begin <= now <= end:
        limit = f"before {begin:%Y-%m-%dT%H:%M:%SZ}" if now < begin else f"after {end:%Y-%m-%dT%H:%M:%SZ}"
        raise Untrusted(
            f"certificate has expired or is not yet valid: current time {now:%Y-%m-%dT%H:%M:%SZ} is {limit}"
        )


def _is_known_constraint(value: x509.ExtensionType) -> bool:
    """Whether an extension is a name constraint with only those kinds of names that this package can check."""
    if not isinstance(value, x509.NameConstraints):
        return False
    subtrees = (*(value.permitted_subtrees or ()), *(value.excluded_subtrees or ()))
    return all(type(each) in names.CONSTRAINED for each in subtrees)


def _check_key(certificate: x509.Certificate) -> None:
    """Raise Untrusted unless the certificate's public key has a supported algorithm and size."""
    match certificate.public_key():
        case rsa.RSAPublicKey(key_size=bits) if bits not in _RSA_BITS:
            raise Untrusted(f"RSA key of {bits} bits: use {_RSA_BITS[0]} to {_RSA_BITS[-1]}")
        case ec.EllipticCurvePublicKey(curve=curve) if curve.name not in _CURVES:
            raise Untrusted(f"unsupported elliptic curve {curve.name}")
        case rsa.RSAPublicKey() | ec.EllipticCurvePublicKey() | ed25519.Ed25519PublicKey():
            pass
        case _:
            raise Untrusted("cannot verify signature: algorithm unimplemented")


def _check_may_sign(issuer: x509.Certificate, *, is_trusted: bool) -> None:
    """Raise Untrusted unless `issuer` is a CA whose key usage, if it has one, allows signing certificates."""
    constraints, usage = extension(issuer, x509.BasicConstraints), extension(issuer, x509.KeyUsage)
    # Version 1 has no extensions, so such a certificate is a CA only by being in the bundle.
    is_trusted_version_1 = is_trusted and issuer.version is x509.Version.v1
    is_ca = constraints.ca if constraints else is_trusted_version_1
    if not is_ca or (usage is not None and not usage.key_cert_sign):
        raise Untrusted("invalid signature: parent certificate cannot sign this kind of certificate")


def _check_signature(certificate: x509.Certificate, issuer: x509.Certificate) -> None:
    try:
        _check_key(issuer)
        digest = certificate.signature_hash_algorithm  # Ed25519 has none
        if digest is not None and digest.name not in _DIGESTS:
            raise Untrusted(f"cannot verify signature: insecure algorithm {digest.name.upper()}")
        certificate.verify_directly_issued_by(issuer)
    except (InvalidSignature, UnsupportedAlgorithm):
        raise Untrusted(_WRONG_SIGNATURE) from None


def _check_path_length(issuer: x509.Certificate, intermediates: int) -> None:
    constraints = extension(issuer, x509.BasicConstraints)
    if constraints and constraints.path_length is not None and intermediates > constraints.path_length:
        raise Untrusted("too many intermediates for path length constraint")


def _check_whole_path(path: Path) -> None:
    """Checks the limits that each CA puts on all certificates below it."""
    # The path begins at the server's certificate, so each CA comes after the certificates that it limits.
    names_below: list[x509.GeneralName] = []
    for certificate in path:
        _check_usage(certificate)
        if constraints := extension(certificate, x509.NameConstraints):
            names.check_constraints(names_below, constraints)
        names_below += extension(certificate, x509.SubjectAlternativeName) or ()
    for certificate in path[:-1]:
        policy = extension(certificate, x509.PolicyConstraints)
        if policy and policy.require_explicit_policy is not None:
            raise Untrusted("invalid policies: a certificate that requires an explicit policy is not supported")


def _check_usage(certificate: x509.Certificate) -> None:
    usages = extension(certificate, x509.ExtendedKeyUsage)
    if usages is not None and _FOR_SERVERS.isdisjoint(usages):
        raise Untrusted("certificate specifies an incompatible key usage")
