"""ObjectMeta: the server's own fields, and the errors of all others (upstream's ValidateObjectMeta)."""

import random

from kajitori.api.field_errors import ERRORS_MAX, FieldError, forbidden, invalid, required, too_long
from kajitori.api.meta import Object
from kajitori.api.metadata import (
    field_manager_errors,
    validate_annotations,
    validate_finalizers,
    validate_labels,
    validate_owners,
)
from kajitori.api.resource import Resource
from kajitori.api.validation.names import label_errors, name_errors
from kajitori.api.well_known import NAME_ALPHABET

_SUFFIX_LENGTH = 5
_GENERATED_MAX = 63
SYSTEM_FIELDS = ("uid", "creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "selfLink")
"""Fields that only the server sets. A create drops them before anything else looks."""

_SERVER_FIELDS = (*SYSTEM_FIELDS, "generation")
_ALWAYS_VALIDATED = ("name", "namespace")
_GRACE = "deletionGracePeriodSeconds"
_OF_DELETION = ("deletionTimestamp", _GRACE)
_SUBRESOURCE_BYTES_MAX = 256


def generated_name(base: str, rng: random.Random) -> str:
    """The name for a `generateName`: the base, shortened if necessary, and five random characters."""
    suffix = [NAME_ALPHABET[byte % len(NAME_ALPHABET)] for byte in rng.randbytes(_SUFFIX_LENGTH)]
    return base[: _GENERATED_MAX - _SUFFIX_LENGTH] + "".join(suffix)


def fill_in(metadata: Object, namespace: str, uid: str, now: str) -> Object:
    """Return a new object's metadata with the namespace, uid and creation time, and without empty values.

    Values that the client sent for the server's fields are dropped. The keys are in their stored order, with the name
    first.
    """
    name = metadata.pop("name", "")
    for field in (*_SERVER_FIELDS, "namespace", "resourceVersion", "managedFields"):
        metadata.pop(field, None)
    generate = metadata.pop("generateName", None)
    filled: Object = {"name": name}
    if generate:
        filled["generateName"] = generate
    if namespace:
        filled["namespace"] = namespace
    filled["uid"] = uid
    filled["creationTimestamp"] = now
    for key, value in metadata.items():
        if value or value == 0:  # null and empty strings, lists and maps are dropped, but zero is a value
            filled[key] = value
    return filled


def keep_server_fields(new: Object, old: Object) -> None:
    """Copy the fields that only the server sets from the old object. An update is not rejected for them."""
    new_metadata, old_metadata = new["metadata"], old["metadata"]
    for field in _SERVER_FIELDS:
        if field in old_metadata:
            # A grace period that the client sent stays, so that validation can reject a changed one.
            is_left_to_validation = field == _GRACE and new_metadata.get(field) is not None
            if not is_left_to_validation:
                new_metadata[field] = old_metadata[field]
        elif field not in _OF_DELETION:  # validation rejects a deletionTimestamp that the client made up
            new_metadata.pop(field, None)
    if not new_metadata.get("generateName"):
        new_metadata.pop("generateName", None)


def validate(resource: Resource, metadata: Object, stored: Object | None = None) -> list[FieldError]:
    """Validate an object's metadata, and return the errors in upstream's order.

    For an update, `stored` is the old metadata. Unchanged fields are then skipped, because they were validated when
    they were written.
    """
    if stored is not None:
        metadata = {
            key: value for key, value in metadata.items() if key in _ALWAYS_VALIDATED or value != stored.get(key)
        }
    errors = _identity_errors(resource, metadata, stored)
    if labels := metadata.get("labels"):
        errors += validate_labels(labels, "metadata.labels")
    if annotations := metadata.get("annotations"):
        errors += validate_annotations(annotations, "metadata.annotations")
    if owners := metadata.get("ownerReferences"):
        errors += validate_owners(owners, "metadata.ownerReferences")
    if finalizers := metadata.get("finalizers"):
        errors += validate_finalizers(finalizers, "metadata.finalizers", not resource.writes.any_finalizer)
    for index, entry in enumerate(metadata.get("managedFields") or ()):
        if len(errors) >= ERRORS_MAX:
            break
        path = f"metadata.managedFields[{index}]"
        errors += field_manager_errors(entry.get("manager") or "", f"{path}.manager")
        if len((entry.get("subresource") or "").encode()) > _SUBRESOURCE_BYTES_MAX:
            errors.append(too_long(f"{path}.subresource", "", _SUBRESOURCE_BYTES_MAX))
    return errors


def _identity_errors(resource: Resource, metadata: Object, stored: Object | None) -> list[FieldError]:
    """Validate generateName, name and namespace. A name that equals the `stored` one is not checked again."""
    errors: list[FieldError] = []
    if generate := metadata.get("generateName"):
        errors += [invalid("metadata.generateName", generate, e) for e in name_errors(resource, generate, prefix=True)]
    name = metadata.get("name")
    if not name:
        errors.append(required("metadata.name", "name or generateName is required"))
    elif stored is None or name != stored.get("name"):
        errors += [invalid("metadata.name", name, e) for e in name_errors(resource, name)]
    namespace = metadata.get("namespace") or ""
    if resource.namespaced:
        if not namespace:
            errors.append(required("metadata.namespace"))
        else:
            errors += [invalid("metadata.namespace", namespace, e) for e in label_errors(namespace, False)]
    elif namespace:
        errors.append(forbidden("metadata.namespace", "not allowed on this type"))
    return errors


def validate_update(resource: Resource, new: Object, old: Object) -> list[FieldError]:
    """Errors of changes that an update may not make."""
    errors: list[FieldError] = []
    if old.get("deletionTimestamp"):
        old_finalizers = set(old.get("finalizers") or ())
        added = sorted(set(new.get("finalizers") or ()) - old_finalizers)
        if added:
            listed = ", ".join(f'"{name}"' for name in added)
            detail = "no new finalizers can be added if the object is being deleted, found new finalizers "
            errors.append(forbidden("metadata.finalizers", f"{detail}[]string{{{listed}}}"))
    for field in ("name", "namespace"):
        before, after = old.get(field) or "", new.get(field) or ""
        if before != after:
            errors.append(invalid(f"metadata.{field}", after, "field is immutable"))
    for field in _OF_DELETION:
        if new.get(field) != old.get(field):
            errors.append(invalid(f"metadata.{field}", new.get(field), "field is immutable"))
    return errors
