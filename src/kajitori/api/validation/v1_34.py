"""How v1.34 reports the same faults. Upstream has since generated many checks from the types, in other words.

The rules only rewrite errors, so they never change whether a request is accepted.
"""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from kajitori.api.field_errors import FieldError, InOrder, forbidden, invalid, required
from kajitori.api.formats import LABEL_RULE, SUBDOMAIN_RULE
from kajitori.api.meta import Object
from kajitori.api.resource import Resource

MINOR = 34
OWN, CHANGES, AS_NEW = "own", "changes", "as new"
"""The checks of an update: of the object, of its changes, and those of a create, where they differ from the first."""
_TWICE = (OWN, OWN, CHANGES)
UPDATE_CHECKS = {
    **dict.fromkeys(("ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding", "NetworkPolicy"), _TWICE),
    **dict.fromkeys(("CSINode", "DeviceClass", "PersistentVolumeClaim", "ReplicationController"), _TWICE),
    "ResourceClaim": (AS_NEW, OWN, AS_NEW),
    "ResourceClaimTemplate": (OWN, CHANGES, OWN),
    "VolumeAttachment": _TWICE,
    "VolumeAttributesClass": (OWN, CHANGES, OWN),
}
"""The order of the checks, for the kinds that repeat one."""

_Rewrite = Callable[[FieldError], Iterable[FieldError]]


@dataclass(frozen=True, slots=True)
class _Rule:
    kinds: str
    """A regular expression, like `pattern`."""
    pattern: str
    """Found in `FIELD: MESSAGE`."""
    rewrite: _Rewrite


def _words(old: str, new: str) -> _Rewrite:
    return lambda error: [replace(error, detail=error.detail.replace(old, new))]


def _field(old: str, new: str) -> _Rewrite:
    return lambda error: [replace(error, field=re.sub(old, new, error.field, count=1))]


_NOT_POSITIVE = "must be greater than 0"
_ATTACHMENT_NAMES = r"spec\.(attacher|source\.persistentVolumeName): (Invalid|Too long)"
_CLAIMS = "ResourceClaim|ResourceClaimTemplate"
_RULES = (
    _Rule(".*", r"(: |part )must be no more than \d+ bytes$", _words("bytes", "characters")),
    _Rule(".*", ": a valid label key must", _words("a valid label key", "a qualified name")),
    _Rule(".*", 'supported values: "Equal", "Exists", "Lt", "Gt"$', _words(', "Lt", "Gt"', "")),
    _Rule(".*", "when pod `restartPolicy` is", _words("when pod ", "when ")),
    _Rule(
        f"{_CLAIMS}|CSINode|DeviceClass|ResourceSlice|VolumeAttachment",
        r"(\.driver|drivers\[\d+\]\.name|\.attacher): Required value$",
        lambda error: [error, invalid(error.field, "", SUBDOMAIN_RULE)],
    ),
    _Rule(
        "HorizontalPodAutoscaler",
        r"maxReplicas: (Required|.*equal to 1$)",
        lambda error: [invalid(error.field, error.value or 0, _NOT_POSITIVE)],
    ),
    _Rule(_CLAIMS, "a fully qualified name must be", lambda error: [replace(error, detail="must include a domain")]),
    _Rule(_CLAIMS, 'Invalid value: "": the domain must not', lambda error: [required(error.field, error.detail)]),
    _Rule(
        "ResourceClaim",
        "must be an allocated device",
        lambda error: [replace(error, value=InOrder.fromkeys(error.value, {}))],
    ),
    _Rule("ResourceClaim", r"reservedFor\[\d+\]: Duplicate", _field("$", ".uid")),
    _Rule("ResourceSlice", '"": exactly one value must be', lambda error: [required(error.field, error.detail)]),
    _Rule("RuntimeClass", "^handler: Required", lambda error: [invalid(error.field, "", LABEL_RULE)]),
    _Rule("RuntimeClass", r"^scheduling\.tolerations\[.*Invalid value", _field(r"\[", ".tolerations[")),
    _Rule(
        "StorageClass",
        "^(parameters|provisioner|reclaimPolicy): .*field is immutable$",
        lambda error: [forbidden(error.field, f"updates to {error.field} are forbidden.")],
    ),
)


def update_errors(
    resource: Resource, new: Object, own: list[FieldError], changes: list[FieldError]
) -> list[FieldError]:
    """The errors of the object and those of its changes, for a kind in UPDATE_CHECKS."""
    order = UPDATE_CHECKS[resource.kind]
    if resource.kind == "VolumeAttachment" and changes:  # only a create checked the form of these names
        own = [error for error in own if not re.match(_ATTACHMENT_NAMES, str(error))]
    as_new = resource.validate(new) if AS_NEW in order and resource.validate else []
    checks = {OWN: own, CHANGES: changes, AS_NEW: as_new}
    return [error for check in order for error in checks[check]]


def reworded(kind: str, errors: list[FieldError]) -> list[FieldError]:
    rules = [rule for rule in _RULES if re.fullmatch(rule.kinds, kind)]
    found: list[FieldError] = []
    for error in errors:
        text = str(error)
        found += next((rule.rewrite(error) for rule in rules if re.search(rule.pattern, text)), [error])
    return found
