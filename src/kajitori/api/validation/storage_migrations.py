"""Validates StorageVersionMigrations."""

import re

from kajitori.api.field_errors import FieldError, first_errors, invalid, required
from kajitori.api.formats import dns_1035_errors, subdomain_errors
from kajitori.api.meta import Object, condition_is, spec_of, status_of
from kajitori.api.schema.internal_shapes import as_shown, list_as_shown
from kajitori.api.validation.checks import IMMUTABLE, Errors
from kajitori.api.validation.statuses import conditions

_RESOURCE_VERSION = re.compile("[1-9][0-9]*")


def validate_migration(migration: Object) -> list[FieldError]:
    wanted = spec_of(migration).get("resource") or {}
    errors = [] if wanted.get("resource") else [required("spec.resource.resource", "resource is required to be set")]
    for field, form in (("resource", dns_1035_errors), ("group", subdomain_errors)):
        if wanted.get(field) and (problems := form(wanted[field])):
            errors.append(invalid(f"spec.resource.{field}", wanted[field], ",".join(problems)))
    return errors


def validate_migration_update(new: Object, old: Object) -> list[FieldError]:
    after, before = (as_shown("storagemigration.StorageVersionMigrationSpec", spec_of(o)) for o in (new, old))
    return [] if after == before else [invalid("spec", after, IMMUTABLE)]


def validate_migration_status(new: Object, old: Object) -> list[FieldError]:
    return first_errors(_status(new, old))


def _status(new: Object, old: Object) -> Errors:
    status = status_of(new)
    version, before = status.get("resourceVersion") or "", status_of(old).get("resourceVersion")
    if version and not _RESOURCE_VERSION.fullmatch(version):
        yield invalid("status.resourceVersion", version, f"resource version is not well formed: {version}")
    yield from conditions(status)
    if before and before != version:
        yield invalid("status.resourceVersion", version, IMMUTABLE)
    shown = list_as_shown("meta.Condition", status.get("conditions"))
    if condition_is(new, "Succeeded") and condition_is(new, "Failed"):
        yield invalid("status.conditions", shown, "Both success and failed conditions cannot be true at the same time")
    for kind, word in (("Succeeded", "Success"), ("Failed", "Failed")):
        if condition_is(old, kind) and not condition_is(new, kind):
            yield invalid("status.conditions", shown, f"{word} condition cannot be set to false once it is true")
