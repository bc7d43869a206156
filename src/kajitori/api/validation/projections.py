"""Sources of projected volumes that contain trust bundles and pod certificates."""

from kajitori.api.field_errors import invalid, required
from kajitori.api.meta import Object
from kajitori.api.schema.internal_shapes import as_shown
from kajitori.api.validation.checks import Errors, label_selector, one_of
from kajitori.api.validation.signers import (
    LIFETIME_MIN_S,
    bundle_name_errors,
    lifetime_max_s,
    signer_name,
    user_annotations,
)

CERTIFICATE_PATHS = ("credentialBundlePath", "keyPath", "certificateChainPath")
_KEY_TYPES = ("RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519")


def trust_bundle_source(path: str, source: Object) -> Errors:
    name, signer, selector = source.get("name"), source.get("signerName"), source.get("labelSelector")
    if name is not None and signer is not None:
        shown = as_shown("core.ClusterTrustBundleProjection", source)
        yield invalid(path, shown, "only one of name and signerName may be used")
    elif name is not None:
        if not name:
            yield required(f"{path}.name", "must be a valid object name")
        for problem in bundle_name_errors(name.rpartition(":")[0].replace(":", "/"), name):
            yield invalid(f"{path}.name", name, f"not a valid clustertrustbundlename: {problem}")
        if selector is not None:
            shown = as_shown("meta.LabelSelector", selector)
            yield invalid(f"{path}.labelSelector", shown, "labelSelector must be unset if name is specified")
    elif signer is not None:
        if not signer:
            yield required(f"{path}.signerName", "must be a valid signer name")
        yield from signer_name(f"{path}.signerName", signer)
        yield from label_selector(f"{path}.labelSelector", selector)
    else:
        yield required(path, "either name or signerName must be specified")
    if not source.get("path"):
        yield required(f"{path}.path")


def pod_certificate_source(path: str, source: Object) -> Errors:
    signer, seconds = source.get("signerName") or "", source.get("maxExpirationSeconds")
    yield from signer_name(f"{path}.signerName", signer)
    yield from user_annotations(f"{path}.userAnnotations", source.get("userAnnotations"))
    yield from one_of(f"{path}.keyType", source.get("keyType"), _KEY_TYPES)
    most = lifetime_max_s(signer)
    if seconds is not None and not LIFETIME_MIN_S <= seconds <= most:
        bound = f">= {LIFETIME_MIN_S}" if seconds < LIFETIME_MIN_S else f"<= {most}"
        yield invalid(f"{path}.maxExpirationSeconds", seconds, f"if provided, maxExpirationSeconds must be {bound}")
    if not any(source.get(field) for field in CERTIFICATE_PATHS):
        yield required(path, "specify at least one of credentialBundlePath, keyPath, and certificateChainPath")
