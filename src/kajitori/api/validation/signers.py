"""Rules that certificate requests, trust bundles and their projected volumes share."""

from collections.abc import Mapping

from kajitori.api.field_errors import invalid, required, too_long
from kajitori.api.formats import label_errors, subdomain_errors
from kajitori.api.selectors import label_key_errors
from kajitori.api.validation import names
from kajitori.api.validation.checks import Errors, must
from kajitori.api.values.go_text import quoted

LIFETIME_MIN_S = 3600
_DOMAIN_MAX, _NAME_MAX = 253, 253 + 1 + 253 + 1 + 63
_ANNOTATIONS_BYTES_MAX = 256 * 1024


def signer_name(path: str, name: str) -> Errors:
    if not name:
        yield required(path)
        return
    parts = name.split("/")
    if len(parts) != 2:
        yield invalid(path, name, "must be a fully qualified domain and path of the form 'example.com/signer-name'")
        return
    domain, rest = parts
    if len(domain) > _DOMAIN_MAX:
        yield too_long(path, "", _DOMAIN_MAX)
    labels = domain.split(".")
    for label in labels:
        if problems := label_errors(label):
            yield from (invalid(path, domain, f"validating label {quoted(label)}: {why}") for why in problems)
            break
    if len(labels) < 2:
        yield invalid(path, domain, "should be a domain with at least two segments separated by dots")
    for label in rest.split("."):
        if wrong := subdomain_errors(label):
            yield from (invalid(path, rest, f"validating label {quoted(label)}: {why}") for why in wrong)
            break
    if len(name) > _NAME_MAX:
        yield too_long(path, "", _NAME_MAX)


def lifetime_max_s(signer: str) -> int:
    """The longest lifetime of a pod certificate: a day for the signers of Kubernetes, and 91 days for others."""
    return 86400 * (1 if f".{signer.partition('/')[0]}".endswith(".kubernetes.io") else 91)


def bundle_name_errors(signer: str, name: str, *, prefix: bool = False) -> list[str]:
    """`prefix`: this is a generateName."""
    if not signer:
        if ":" in name:
            return ['ClusterTrustBundle without signer name must not have ":" in its name']
        return names.subdomain_errors(name, prefix)
    start = signer.replace("/", ":") + ":"
    if not name.startswith(start):
        return [f"ClusterTrustBundle for signerName {signer} must be named with prefix {start}"]
    return names.subdomain_errors(name.removeprefix(start), prefix)


def user_annotations(path: str, found: Mapping[str, str] | None) -> Errors:
    for key in sorted(each.lower() for each in found or ()):
        if not key:
            yield required(path)
        elif problems := label_key_errors(key):
            yield from must(path, key, problems)
        elif "/" not in key:
            yield invalid(path, key, 'must be a domain-prefixed key (such as "acme.io/foo")')
    if sum(len(key.encode()) + len(value.encode()) for key, value in (found or {}).items()) > _ANNOTATIONS_BYTES_MAX:
        yield too_long(path, "", _ANNOTATIONS_BYTES_MAX)
