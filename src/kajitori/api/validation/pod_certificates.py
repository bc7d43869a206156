"""Validates PodCertificateRequests (KEP-4317): the request with its key, and the signer's response."""

import base64
import re

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.asymmetric.types import PublicKeyTypes

from kajitori.api.field_errors import OMITTED, FieldError, first_errors, invalid, required, too_long
from kajitori.api.formats import subdomain_errors
from kajitori.api.meta import Object, spec_of, status_of
from kajitori.api.schema.internal_shapes import as_shown
from kajitori.api.times import parse_timestamp
from kajitori.api.validation.checks import IMMUTABLE, Errors, must, one_of
from kajitori.api.validation.immutability import same
from kajitori.api.validation.signers import LIFETIME_MIN_S, lifetime_max_s, signer_name, user_annotations
from kajitori.api.validation.statuses import conditions
from kajitori.api.values import pem

_DECISIONS = ("Issued", "Denied", "Failed")
_UID_BYTES_MAX, _KEY_BYTES_MAX, _CHAIN_BYTES_MAX = 128, 10 * 1024, 100 * 1024
_REFRESH_MARGIN_S = 600
_STUB, _KEY, _PROOF = "stubPKCS10Request", "pkixPublicKey", "proofOfPossession"
_CHAIN = "status.certificateChain"
_UNREADABLE = (ValueError, TypeError, UnsupportedAlgorithm, x509.InvalidVersion)
_ATOM = r"[^\s\x00-\x1f\x7f()<>\[\]:;@\\,.\"]+"
_MAILBOX = rf'(?:{_ATOM}(?:\.{_ATOM})*|"(?:[^"\\]|\\.)+")@(?:{_ATOM}(?:\.{_ATOM})*|\[[0-9a-fA-F:.]+\])'
_EMAIL = re.compile(rf"{_MAILBOX}|[^<>@]*<{_MAILBOX}>")
"""RFC 5322's address, without comments."""


def validate_request(request: Object) -> list[FieldError]:
    return first_errors(_spec(spec_of(request)))


def revalidate_request(new: Object, old: Object) -> list[FieldError]:
    if same(new.get("spec"), old["spec"]):
        return []
    return [invalid("spec", as_shown("certificates.PodCertificateRequestSpec", spec_of(new)), IMMUTABLE)]


def _spec(spec: Object) -> Errors:
    signer = spec.get("signerName") or ""
    yield from signer_name("spec.signerName", signer)
    yield from user_annotations("spec.unverifiedUserAnnotations", spec.get("unverifiedUserAnnotations"))
    for owner in ("pod", "serviceAccount", "node"):
        name, uid = spec.get(f"{owner}Name") or "", spec.get(f"{owner}UID") or ""
        yield from must(f"spec.{owner}Name", name, subdomain_errors(name))
        if not uid:
            yield invalid(f"spec.{owner}UID", uid, "must not be empty")
        elif len(uid.encode()) > _UID_BYTES_MAX:
            yield too_long(f"spec.{owner}UID", uid, _UID_BYTES_MAX)
    seconds, most = spec["maxExpirationSeconds"], lifetime_max_s(signer)
    if not LIFETIME_MIN_S <= seconds <= most:
        yield invalid("spec.maxExpirationSeconds", seconds, f"must be in the range [{LIFETIME_MIN_S}, {most}]")
    given = {field: base64.b64decode(spec[field]) for field in (_STUB, _KEY, _PROOF) if spec.get(field)}
    if list(given) not in ([_STUB], [_KEY, _PROOF]):
        yield invalid("spec", OMITTED, f"exactly one of ({_STUB}) or ({_KEY}, {_PROOF}) must be set")
    elif large := next((field for field, value in given.items() if len(value) > _KEY_BYTES_MAX), ""):
        yield too_long(f"spec.{large}", "", _KEY_BYTES_MAX)
    elif error := _stub_error(given[_STUB]) if _STUB in given else _proof_error(spec, given[_KEY], given[_PROOF]):
        yield error


def _stub_error(der: bytes) -> FieldError | None:
    path = f"spec.{_STUB}"
    try:
        request = x509.load_der_x509_csr(der)
        if error := _key_error(path, request.public_key(), OMITTED, "P256, P384, or P521"):
            return error
        return None if request.is_signature_valid else invalid(path, OMITTED, "invalid signature")
    except _UNREADABLE:
        return invalid(path, OMITTED, "must be a valid PKCS#10 CSR")


def _proof_error(spec: Object, der: bytes, proof: bytes) -> FieldError | None:
    """The deprecated form of a request: a key, and its signature of the pod's UID."""
    path, uid, sha256 = f"spec.{_KEY}", (spec.get("podUID") or "").encode(), hashes.SHA256()
    try:
        key = serialization.load_der_public_key(der)
    except _UNREADABLE:
        return invalid(path, spec[_KEY], "must be a valid PKIX-serialized public key")
    if error := _key_error(path, key, spec[_KEY], "P256 or P384"):
        return error
    try:
        if isinstance(key, rsa.RSAPublicKey):
            key.verify(proof, uid, padding.PSS(padding.MGF1(sha256), padding.PSS.AUTO), sha256)
        elif isinstance(key, ec.EllipticCurvePublicKey):
            key.verify(proof, uid, ec.ECDSA(sha256))
        elif isinstance(key, ed25519.Ed25519PublicKey):
            key.verify(proof, uid)
    except InvalidSignature:
        return invalid(f"spec.{_PROOF}", OMITTED, "could not verify proof-of-possession signature")
    return None


def _key_error(path: str, key: PublicKeyTypes, shown: str, curves: str) -> FieldError | None:
    if isinstance(key, rsa.RSAPublicKey):
        if (bits := (key.key_size + 7) // 8 * 8) not in (3072, 4096):
            return invalid(path, f"{bits}-bit modulus", "RSA keys must have modulus size 3072 or 4096")
    elif isinstance(key, ec.EllipticCurvePublicKey):
        if not isinstance(key.curve, ec.SECP256R1 | ec.SECP384R1 | ec.SECP521R1):
            name = "P-224" if isinstance(key.curve, ec.SECP224R1) else key.curve.name
            return invalid(path, f"curve {name}", f"elliptic public keys must use curve {curves}")
    elif not isinstance(key, ed25519.Ed25519PublicKey):
        return invalid(path, shown, "unknown public key type; supported types are Ed25519, ECDSA, and RSA")
    return None


def validate_request_status(new: Object, old: Object) -> list[FieldError]:
    """The API server also checks the time and the signer's permission; see `apiserver.certificates.pod_requests`."""
    status, before = ({k: v for k, v in status_of(each).items() if v} for each in (new, old))
    if errors := first_errors(_conditions(status)):
        return errors
    if before.get("conditions"):
        allowed, detail = before, "immutable after PodCertificateRequest is issued, denied, or failed"
    elif not status.get("conditions"):
        allowed, detail = before, 'status is immutable unless transitioning to "Issued", "Denied", or "Failed"'
    elif status["conditions"][0]["type"] != "Issued":
        allowed = {"conditions": status["conditions"]}
        detail = "non-condition status fields must be empty when denying or failing the PodCertificateRequest"
    else:
        return first_errors(_issued(old["spec"], status))
    return [] if status == allowed else [invalid("status", OMITTED, detail)]


def _conditions(status: Object) -> Errors:
    decisions = 0
    for index, condition in enumerate(status.get("conditions") or ()):
        kind, at = condition.get("type") or "", f"status.conditions.[{index}]"
        yield from one_of(f"{at}.type", kind, _DECISIONS)
        if kind in _DECISIONS:
            if (decisions := decisions + 1) > 1:
                detail = 'There may be at most one condition with type "Issued", "Denied", or "Failed"'
                yield invalid(f"{at}.type", kind, detail)
            yield from one_of(f"{at}.status", condition.get("status"), ("True",))
    yield from conditions(status)


def _issued(spec: Object, status: Object) -> Errors:
    text = status.get("certificateChain") or ""
    if len(text.encode()) > _CHAIN_BYTES_MAX:
        return [too_long(_CHAIN, "", _CHAIN_BYTES_MAX)]
    blocks = list(pem.blocks(text.encode()))
    if not blocks:
        return [invalid(_CHAIN, text, "issued certificate chain must contain at least one certificate")]
    if blocks[0].type != "CERTIFICATE":
        return [invalid(_CHAIN, text, "issued certificate chain must consist entirely of CERTIFICATE PEM blocks")]
    if (leaf := pem.certificate(blocks[0].der)) is None:
        return [invalid(_CHAIN, text, "leaf certificate does not parse as valid X.509")]
    errors = list(_alternative_names(leaf))
    if not _is_for_key(leaf, spec):
        return [*errors, invalid(_CHAIN, text, "leaf certificate was not issued to the requested public key")]
    for field in ("notBefore", "notAfter", "beginRefreshAt"):
        if field not in status:
            rule = "consistent with the issued certificate"
            rule = "in the range [notbefore+10min, notafter-10min]" if field == "beginRefreshAt" else rule
            errors.append(required(f"status.{field}", f"must be present and {rule}"))
    return errors or [*_times(leaf, spec, status), *_intermediates(blocks[1:], text)][:1]


def _alternative_names(leaf: x509.Certificate) -> Errors:
    for names in (each.value for each in leaf.extensions if isinstance(each.value, x509.SubjectAlternativeName)):
        for name in names.get_values_for_type(x509.DNSName):
            if not name:
                yield invalid(_CHAIN, name, "leaf certificate should not contain empty DNSName")
            if ".." in name:
                yield invalid(_CHAIN, name, "leaf certificate's DNSName should not contain '..'")
            if name.startswith(".") or name.endswith("."):
                yield invalid(_CHAIN, name, "leaf certificate's DNSName should not start or end with '.'")
        for address in names.get_values_for_type(x509.RFC822Name):
            if not _EMAIL.fullmatch(address):
                yield invalid(_CHAIN, address, "leaf certificate should not contain invalid EmailAddress")


def _is_for_key(leaf: x509.Certificate, spec: Object) -> bool:
    try:
        if spec.get(_STUB):
            return leaf.public_key() == x509.load_der_x509_csr(base64.b64decode(spec[_STUB])).public_key()
        return leaf.public_key() == serialization.load_der_public_key(base64.b64decode(spec[_KEY]))
    except _UNREADABLE:
        return False


def _times(leaf: x509.Certificate, spec: Object, status: Object) -> Errors:
    begin_s, end_s = leaf.not_valid_before_utc.timestamp(), leaf.not_valid_after_utc.timestamp()
    for field, name, at_s in (("notBefore", "NotBefore", begin_s), ("notAfter", "NotAfter", end_s)):
        if parse_timestamp(status[field]) != at_s:
            detail = f"must be set to the {name} time encoded in the leaf certificate"
            yield invalid(f"status.{field}", status[field], detail)
    lifetime_s, most, refresh = int(end_s - begin_s), spec["maxExpirationSeconds"], status["beginRefreshAt"]
    if lifetime_s < LIFETIME_MIN_S:
        yield invalid(_CHAIN, lifetime_s * 10**9, "leaf certificate lifetime must be >= 1 hour")
    if lifetime_s > most:
        detail = f"leaf certificate lifetime must be <= spec.maxExpirationSeconds ({most})"
        yield invalid(_CHAIN, lifetime_s * 10**9, detail)
    if parse_timestamp(refresh) < begin_s + _REFRESH_MARGIN_S:
        yield invalid("status.beginRefreshAt", refresh, "must be at least 10 minutes after status.notBefore")
    if parse_timestamp(refresh) > end_s - _REFRESH_MARGIN_S:
        yield invalid("status.beginRefreshAt", refresh, "must be at least 10 minutes before status.notAfter")


def _intermediates(blocks: list[pem.Block], text: str) -> Errors:
    for block in blocks:
        if block.type != "CERTIFICATE":  # the misspelling is upstream's
            yield invalid(_CHAIN, text, "issued certificate chain must consist entirely of CERTFICATE PEM blocks")
        elif pem.certificate(block.der) is None:
            yield invalid(_CHAIN, text, "intermediate certificate does not parse as valid X.509")
