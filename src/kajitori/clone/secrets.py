"""Replaces the values of Secrets. Whatever is not known to be harmless is dropped."""

import base64

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from kajitori.api.kinds.core import SECRET
from kajitori.api.meta import Object
from kajitori.api.well_known import (
    ANNOTATION_HELM_NAMESPACE,
    ANNOTATION_HELM_RELEASE,
    ANNOTATION_SERVICE_ACCOUNT_NAME,
    ANNOTATION_SERVICE_ACCOUNT_UID,
    SECRET_BOOTSTRAP_TOKEN,
    SECRET_SERVICE_ACCOUNT_TOKEN,
)
from kajitori.clone.inventory import Inventory

PLACEHOLDER = "redacted"
_BY_KEY = {".dockerconfigjson": '{"auths":{}}', ".dockercfg": "{}"}
"""The API server requires JSON under these keys."""
_HARMLESS = frozenset(
    {
        *(ANNOTATION_HELM_RELEASE, ANNOTATION_HELM_NAMESPACE, "helm.sh/resource-policy"),
        *("helm.sh/hook", "helm.sh/hook-delete-policy", "helm.sh/hook-weight"),
        *(ANNOTATION_SERVICE_ACCOUNT_NAME, ANNOTATION_SERVICE_ACCOUNT_UID),
    }
)
"""The annotations that stay. kubectl and many other tools keep a copy of the whole Secret in one of their own."""


def encoded(text: str | bytes) -> str:
    return base64.b64encode(text.encode() if isinstance(text, str) else text).decode()


def redact(inventory: Inventory) -> None:
    for secret in inventory.of(SECRET):
        if secret.get("type") == SECRET_BOOTSTRAP_TOKEN:
            inventory.leave_out(SECRET, secret, "bootstrap tokens")
            continue
        data = (secret.pop("data", None) or {}) | dict.fromkeys(secret.pop("stringData", None) or (), "")
        if secret.get("type") == SECRET_SERVICE_ACCOUNT_TOKEN:
            data = {}  # the API server fills in a token of its own
        if data:
            replacements = _BY_KEY | _key_pair(data.get("tls.crt", ""))
            secret["data"] = {key: encoded(replacements.get(key, PLACEHOLDER)) for key in data}
        secret.pop("immutable", None)  # or applying the real values again would fail
        drop_annotations(secret)
        inventory.changed(secret, "values of Secrets are replaced, and their annotations removed")


def drop_annotations(obj: Object) -> None:
    annotations = obj["metadata"].pop("annotations", None) or {}
    if kept := {name: text for name, text in annotations.items() if name in _HARMLESS}:
        obj["metadata"]["annotations"] = kept


def _key_pair(certificate: str) -> dict[str, str]:
    try:
        return _look_alike(certificate) if certificate else {}
    except ValueError, x509.DuplicateExtension, x509.InvalidVersion, x509.UnsupportedGeneralNameType:
        return {}


def _look_alike(value: str) -> dict[str, str]:
    """A new key, and a self-signed certificate with the same DNS names and lifetime: `why` checks those of
    Ingresses."""
    real, key = x509.load_pem_x509_certificates(base64.b64decode(value))[0], Ed25519PrivateKey.generate()
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, PLACEHOLDER)])
    builder = x509.CertificateBuilder(
        name, name, key.public_key(), 1, real.not_valid_before_utc, real.not_valid_after_utc
    )
    for extension in real.extensions:
        if isinstance(extension.value, x509.SubjectAlternativeName):
            hosts = map(x509.DNSName, extension.value.get_values_for_type(x509.DNSName))
            builder = builder.add_extension(x509.SubjectAlternativeName(hosts), critical=False)
    return {
        "tls.crt": builder.sign(key, None).public_bytes(Encoding.PEM).decode(),
        "tls.key": key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode(),
    }
