"""How the local-path provisioner treats each field of a claim and of its StorageClass. A test keeps this complete."""

from collections.abc import Iterator, Mapping

from kajitori.api import quantity
from kajitori.api.meta import Object
from kajitori.controllers.volumes.matching import mode_of, modes_of, requested

CLAIM_IMPLEMENTED = frozenset({"accessModes", "resources", "storageClassName", "volumeMode", "volumeName"})
"""Some of their values are rejected or reported below."""
CLAIM_REJECTED = {
    "dataSource": "a directory cannot start as a copy of a data source: remove it, and copy the data with a Job",
    "dataSourceRef": "a directory cannot start as a copy of a data source: remove it, and copy the data with a Job",
    "selector": "remove it, or make the volume by hand",
    "volumeAttributesClassName": "a directory has no attributes to choose: remove it",
}
CLASS_IMPLEMENTED = frozenset({"allowedTopologies", "provisioner", "reclaimPolicy", "volumeBindingMode"})
CLASS_REJECTED = {
    "mountOptions": "a directory is not mounted with options of its own: use a class without them",
    "parameters": "this provisioner has none: use a class without them",
}
CLASS_REPORTED = frozenset({"allowVolumeExpansion"})


def unsupported(claim: Object, storage_class: Object | None = None) -> str:
    """The reason why a directory cannot serve this claim; empty when it can."""
    if mode_of(claim) == "Block":
        return "a directory cannot be a block device: use volumeMode Filesystem"
    if shared := {"ReadWriteMany", "ReadOnlyMany"} & modes_of(claim):
        return f"a directory belongs to one node, so {', '.join(sorted(shared))} cannot be had: use ReadWriteOnce"
    of_claim = _rejected("claim.spec.", claim["spec"], CLAIM_REJECTED)
    return of_claim or _rejected("StorageClass field ", storage_class or {}, CLASS_REJECTED)


def _rejected(place: str, fields: Object, table: Mapping[str, str]) -> str:
    return next((f"{place}{name} is not supported: {why}" for name, why in table.items() if fields.get(name)), "")


def ignored(claim: Object) -> Iterator[tuple[str, str]]:
    """The reason and message of an event for each wish of a claim that has no effect."""
    no_limit = "a local-path volume has no size limit and may use its whole disk"
    if (claim["spec"].get("resources") or {}).get("limits"):
        yield "LimitIgnored", f"claim.spec.resources.limits is ignored: {no_limit}"
    size = ((claim.get("status") or {}).get("capacity") or {}).get("storage")
    if size and quantity.compare(requested(claim), size) > 0:
        yield "ExpansionIgnored", f"the claim's capacity stays {size}: {no_limit}"
    if claim["spec"].get("volumeName") and claim["spec"].get("volumeAttributesClassName"):
        yield "AttributesIgnored", "claim.spec.volumeAttributesClassName is ignored: a directory has no attributes"
