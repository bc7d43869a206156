"""The schemas of the snapshot kinds, in the form of CustomResourceDefinitions. The API server uses them while a cluster
has no such CRDs (decision 22)."""

from collections.abc import Iterator

from kajitori.api.kinds.snapshots import SNAPSHOT, SNAPSHOT_CLASS, SNAPSHOT_CONTENT
from kajitori.api.meta import Object
from kajitori.api.shapes import Rule, choice, column, definition, number, struct, table, text, version


def _immutable(field: str) -> Rule:
    unchanged = f"!has(oldSelf.{field}) || (has(self.{field}) && self.{field} == oldSelf.{field})"
    return unchanged, f"{field} is immutable"


def _source(one: str, other: str) -> Object:
    either: Rule = f"has(self.{one}) != has(self.{other})", f"exactly one of {one} and {other} must be set"
    return struct("", either, _immutable(one), _immutable(other), default=None, **{one: text(), other: text()})


_BOOLEAN = {"type": "boolean"}
_POLICY = choice("Delete", "Retain")
_ERROR = struct(message=text(), time=text(format="date-time"))
_REFERENCE = struct(
    "name namespace",
    default=None,
    **dict.fromkeys(("apiVersion", "fieldPath", "kind", "name", "namespace", "resourceVersion", "uid"), text()),
)
_SNAPSHOT = struct(
    "spec",
    spec=struct(
        "source",
        source=_source("volumeSnapshotContentName", "persistentVolumeClaimName"),
        volumeSnapshotClassName=text(253),
    ),
    status=struct(
        boundVolumeSnapshotContentName=text(),
        creationTime=text(format="date-time"),
        error=_ERROR,
        readyToUse=_BOOLEAN,
        restoreSize={"x-kubernetes-int-or-string": True},
        volumeGroupSnapshotName=text(),
    ),
)
_CONTENT = struct(
    "spec",
    spec=struct(
        "deletionPolicy driver source volumeSnapshotRef",
        _immutable("sourceVolumeMode"),
        deletionPolicy=_POLICY,
        driver=text(),
        source=_source("volumeHandle", "snapshotHandle"),
        sourceVolumeMode=text(),
        volumeSnapshotClassName=text(),
        volumeSnapshotRef=_REFERENCE | {"x-kubernetes-map-type": "atomic"},
    ),
    status=struct(
        creationTime=number(size=64),
        error=_ERROR,
        readyToUse=_BOOLEAN,
        restoreSize=number(0, size=64),
        snapshotHandle=text(),
        volumeGroupSnapshotHandle=text(),
    ),
)
_CLASS = struct("deletionPolicy driver", deletionPolicy=_POLICY, driver=text(), parameters=table(text()))

_READY = column("ReadyToUse", ".status.readyToUse", "boolean")
_SNAPSHOT_COLUMNS = (
    _READY,
    column("SourcePVC", ".spec.source.persistentVolumeClaimName"),
    column("SourceSnapshotContent", ".spec.source.volumeSnapshotContentName"),
    column("RestoreSize", ".status.restoreSize"),
    column("SnapshotClass", ".spec.volumeSnapshotClassName"),
    column("SnapshotContent", ".status.boundVolumeSnapshotContentName"),
    column("CreationTime", ".status.creationTime", "date"),
)
_CONTENT_COLUMNS = (
    _READY,
    column("RestoreSize", ".status.restoreSize", "integer"),
    column("DeletionPolicy", ".spec.deletionPolicy"),
    column("Driver", ".spec.driver"),
    column("VolumeSnapshotClass", ".spec.volumeSnapshotClassName"),
    column("VolumeSnapshot", ".spec.volumeSnapshotRef.name"),
    column("VolumeSnapshotNamespace", ".spec.volumeSnapshotRef.namespace"),
)
_CLASS_COLUMNS = (column("Driver", ".driver"), column("DeletionPolicy", ".deletionPolicy"))


def definitions() -> Iterator[Object]:
    for resource, shape, columns, short_names in (
        (SNAPSHOT, _SNAPSHOT, _SNAPSHOT_COLUMNS, ["vs"]),
        (SNAPSHOT_CONTENT, _CONTENT, _CONTENT_COLUMNS, ["vsc", "vscs"]),
        (SNAPSHOT_CLASS, _CLASS, _CLASS_COLUMNS, ["vsclass", "vsclasses"]),
    ):
        yield definition(resource, [version(resource, resource.version, shape, columns)], {}, shortNames=short_names)
