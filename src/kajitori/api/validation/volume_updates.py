"""Checks which fields of persistent volumes and their claims may change."""

from copy import deepcopy

from kajitori.api.field_errors import FieldError, first_errors, forbidden, invalid
from kajitori.api.meta import Object, annotations_of, status_of
from kajitori.api.schema.internal_shapes import as_shown, difference
from kajitori.api.selectors import label_key_errors
from kajitori.api.validation.checks import Errors, must, unsupported
from kajitori.api.validation.immutability import same
from kajitori.api.validation.resources import is_native
from kajitori.api.validation.volumes import validate_volume_of_cluster
from kajitori.api.values.quantity import parse, value
from kajitori.api.well_known import (
    ANNOTATION_STORAGE_CLASS,
    LABEL_ARCH,
    LABEL_BETA_ARCH,
    LABEL_BETA_INSTANCE_TYPE,
    LABEL_BETA_OS,
    LABEL_BETA_REGION,
    LABEL_BETA_ZONE,
    LABEL_INSTANCE_TYPE,
    LABEL_OS,
    LABEL_REGION,
    LABEL_ZONE,
)

_OF_VOLUME = (
    "capacity",
    "accessModes",
    "claimRef",
    "persistentVolumeReclaimPolicy",
    "storageClassName",
    "mountOptions",
    "volumeMode",
    "nodeAffinity",
    "volumeAttributesClassName",
)
"""Fields of a volume's spec that are not its source."""
_CLAIM_IMMUTABLE = (
    "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims\n"
)
_RESIZE_STATES = (
    "ControllerResizeInProgress",
    "ControllerResizeInfeasible",
    "NodeResizeInProgress",
    "NodeResizeInfeasible",
    "NodeResizePending",
)
_ZONES = {
    LABEL_BETA_ZONE: LABEL_ZONE,
    LABEL_BETA_REGION: LABEL_REGION,
    LABEL_BETA_INSTANCE_TYPE: LABEL_INSTANCE_TYPE,
    LABEL_BETA_OS: LABEL_OS,
    LABEL_BETA_ARCH: LABEL_ARCH,
}
"""Node labels whose names became stable. A term may change from the old name to the new one."""


def validate_volume_of_cluster_update(new: Object, old: Object) -> list[FieldError]:
    # The new volume is validated twice, as upstream does, so each error has two causes.
    return [*validate_volume_of_cluster(new), *first_errors(_volume_update(new["spec"], old["spec"]))]


def _volume_update(new: Object, old: Object) -> Errors:
    spec = deepcopy(new)
    expand, had = (((each.get("csi") or {}).get("controllerExpandSecretRef")) for each in (spec, old))
    if expand is not None and had is None and old.get("csi") is not None:
        del spec["csi"]["controllerExpandSecretRef"]
    after, before = ({k: v for k, v in each.items() if k not in _OF_VOLUME} for each in (spec, old))
    if not same(after, before) or set(after) != set(before):
        changed = difference("core.PersistentVolumeSource", before, after)
        detail = f"spec.persistentvolumesource is immutable after creation\n{changed}"
        yield forbidden("spec.persistentvolumesource", detail)
    if spec.get("volumeMode") != old.get("volumeMode"):
        yield invalid("volumeMode", spec.get("volumeMode"), "field is immutable")
    affinity, was = spec.get("nodeAffinity"), old.get("nodeAffinity")
    if was is not None and not same(_stable_labels(affinity, was), was):
        shown = as_shown("core.VolumeNodeAffinity", affinity)
        detail = "field is immutable, except for updating from beta label to GA"
        yield invalid("nodeAffinity", shown, detail)
    if old.get("volumeAttributesClassName") is not None and spec.get("volumeAttributesClassName") is None:
        yield forbidden("spec.volumeAttributesClassName", "update from non-nil value to nil is forbidden")


def _stable_labels(affinity: Object | None, was: Object) -> Object | None:
    """The new affinity with the old names of labels wherever the old affinity had them."""
    masked = deepcopy(affinity)
    terms = ((masked or {}).get("required") or {}).get("nodeSelectorTerms") or ()
    old_terms = (was.get("required") or {}).get("nodeSelectorTerms") or ()
    for term, old_term in zip(terms, old_terms, strict=False):
        pairs = zip(term.get("matchExpressions") or (), old_term.get("matchExpressions") or (), strict=False)
        for requirement, old_requirement in pairs:
            if _ZONES.get(old_requirement.get("key")) == requirement.get("key"):
                requirement["key"] = old_requirement["key"]
    return masked


def validate_claim_update(new: Object, old: Object) -> list[FieldError]:
    return first_errors(_claim_update(new, old))


def _claim_update(new: Object, old: Object) -> Errors:
    status, spec, before = status_of(old), deepcopy(new["spec"]), old["spec"]
    after_class, class_before = ((annotations_of(each).get(ANNOTATION_STORAGE_CLASS)) for each in (new, old))
    if not before.get("volumeName") and spec.get("volumeName"):  # binding a claim is allowed, once
        before = {**before, "volumeName": spec["volumeName"]}
    if before.get("storageClassName") is None and spec.get("storageClassName") is not None:
        named = spec["storageClassName"]
        if class_before is None or named == class_before:
            del spec["storageClassName"]
    elif after_class != class_before:
        path = f"metadata.annotations[{ANNOTATION_STORAGE_CLASS}]"
        yield invalid(path, after_class or "", "field is immutable")
    if status.get("phase") == "Bound":
        requests = (spec.get("resources") or {}).get("requests")
        if requests is not None:
            requests["storage"] = ((before.get("resources") or {}).get("requests") or {}).get("storage")
        spec["volumeAttributesClassName"] = before.get("volumeAttributesClassName")
    if not same(spec, before):
        detail = _CLAIM_IMMUTABLE + difference("core.PersistentVolumeClaimSpec", before, spec)
        yield forbidden("spec", detail)
    yield from _size_update(new["spec"], before, status)
    if new["spec"].get("volumeMode") != before.get("volumeMode"):
        yield invalid("volumeMode", new["spec"].get("volumeMode"), "field is immutable")
    attributes = new["spec"].get("volumeAttributesClassName")
    if status.get("currentVolumeAttributesClassName") is not None and not attributes:
        to = "nil" if attributes is None else "empty string"
        if attributes != before.get("volumeAttributesClassName"):
            detail = f"update to {to} is forbidden when status.currentVolumeAttributesClassName is not nil"
            yield forbidden("spec.volumeAttributesClassName", detail)


def _size_update(new: Object, old: Object, status: Object) -> Errors:
    after, before = (((each.get("resources") or {}).get("requests") or {}).get("storage", "0") for each in (new, old))
    capacity = (status.get("capacity") or {}).get("storage", "0")
    if parse(after).nanos < parse(before).nanos and parse(after).nanos <= parse(capacity).nanos:
        yield forbidden("spec.resources.requests.storage", "field can not be less than status.capacity")


def validate_claim_status(new: Object, _old: Object) -> list[FieldError]:
    return first_errors(_claim_status(status_of(new)))


def _claim_status(status: Object) -> Errors:
    for name, quantity in (status.get("capacity") or {}).items():
        yield from _amount(f"status.capacity[{name}]", quantity)
    for name, state in (status.get("allocatedResourceStatuses") or {}).items():
        yield from _resource_name("status.allocatedResourceStatuses", name)
        if state not in _RESIZE_STATES:  # upstream shows the name instead of the state
            yield unsupported("status.allocatedResourceStatuses", name, _RESIZE_STATES)
    for name, quantity in (status.get("allocatedResources") or {}).items():
        at = "status.allocatedResources"
        yield from _resource_name(at, name) or _amount(f"{at}[{name}]", quantity)


def _resource_name(path: str, name: str) -> list[FieldError]:
    if problems := label_key_errors(name):
        return list(must(path, name, problems))
    return [unsupported(path, name, ("storage",))] if is_native(name) and name != "storage" else []


def _amount(path: str, quantity: str) -> Errors:
    return [invalid(path, value(quantity), "must be a valid resource quantity")] if parse(quantity).nanos < 0 else ()
