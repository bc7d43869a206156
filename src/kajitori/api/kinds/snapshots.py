"""The kinds of snapshot.storage.k8s.io/v1, and how their objects refer to each other.

Source: the "Volume Snapshots" page and the API reference of kubernetes-csi/external-snapshotter.
"""

from kajitori.api.meta import Object, ObjectKey, key_of, status_of, uid_of
from kajitori.api.resource import Resource

GROUP = "snapshot.storage.k8s.io"
SNAPSHOT = Resource(group=GROUP, version="v1", kind="VolumeSnapshot", plural="volumesnapshots", namespaced=True)
SNAPSHOT_CONTENT = Resource(
    group=GROUP, version="v1", kind="VolumeSnapshotContent", plural="volumesnapshotcontents", namespaced=False
)
SNAPSHOT_CLASS = Resource(
    group=GROUP, version="v1", kind="VolumeSnapshotClass", plural="volumesnapshotclasses", namespaced=False
)
KINDS = (SNAPSHOT, SNAPSHOT_CONTENT, SNAPSHOT_CLASS)

DEFAULT_CLASS_ANNOTATION = "snapshot.storage.kubernetes.io/is-default-class"


def content_name(snapshot: Object) -> str:
    """The content that a snapshot imports, or that is created for it. The status is not trusted for this."""
    return str(snapshot["spec"]["source"].get("volumeSnapshotContentName") or f"snapcontent-{uid_of(snapshot)}")


def snapshot_key(content: Object) -> ObjectKey:
    reference = content["spec"]["volumeSnapshotRef"]
    return ObjectKey(reference.get("namespace", ""), reference.get("name", ""))


def is_bound(snapshot: Object, content: Object) -> bool:
    """Whether the content names this snapshot. Only administrators write contents, so this is what grants access."""
    is_same = content["spec"]["volumeSnapshotRef"].get("uid") == uid_of(snapshot)
    return is_same and snapshot_key(content) == key_of(snapshot)


def is_ready(snapshot_or_content: Object) -> bool:
    return bool(status_of(snapshot_or_content).get("readyToUse"))


def names_snapshot(data_source: Object) -> bool:
    return (data_source.get("apiGroup"), data_source.get("kind")) == (GROUP, SNAPSHOT.kind)
