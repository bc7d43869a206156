"""Columns of the kinds that a feature gate turns on."""

from kajitori.api.columns.cells import AGE, NAME, NONE, at, column, labels, since
from kajitori.api.meta import Object


def _last_true(obj: Object, types: tuple[str, ...], default: str) -> str:
    found = [each["type"] for each in at(obj, "status.conditions", ()) if each.get("status") == "True"]
    return next((each for each in reversed(found) if each in types), default)


def _migrated_resource(migration: Object) -> str:
    return ".".join(filter(None, (at(migration, "spec.resource.resource"), at(migration, "spec.resource.group"))))


CLUSTER_TRUST_BUNDLE = (NAME, column("SignerName", "spec.signerName", default=NONE))
POD_CERTIFICATE_REQUEST = (
    NAME,
    column("PodName", "spec.podName"),
    column("ServiceAccountName", "spec.serviceAccountName"),
    column("NodeName", "spec.nodeName"),
    column("SignerName", "spec.signerName"),
    column("State", lambda request: _last_true(request, ("Issued", "Denied", "Failed"), "Pending")),
    column("UnverifiedUserAnnotations", lambda request: labels(at(request, "spec.unverifiedUserAnnotations"))),
)
DEVICE_TAINT_RULE = (
    NAME,
    column("Key", "spec.taint.key"),
    column("Value", "spec.taint.value"),
    column("Effect", "spec.taint.effect"),
    since("TimeAdded", "spec.taint.timeAdded", absent=""),
    AGE,
)
STORAGE_VERSION_MIGRATION = (
    column("Name", "metadata.name"),
    column("Resource", _migrated_resource),
    column("Status", lambda migration: _last_true(migration, ("Running", "Failed", "Succeeded"), "Unknown")),
)
