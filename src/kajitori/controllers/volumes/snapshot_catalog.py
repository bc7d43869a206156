"""The cached snapshot objects. Their kinds come from discovery, because an API server may not serve them."""

from collections.abc import Callable, Iterable, Sequence

from kajitori.api.kinds import snapshots
from kajitori.api.kinds.core import PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM
from kajitori.api.kinds.snapshots import SNAPSHOT, SNAPSHOT_CONTENT
from kajitori.api.meta import Object, ObjectKey, is_deleting, key_of, name_of, namespace_of, uid_of
from kajitori.api.objects import local_path
from kajitori.api.resource import Resource
from kajitori.client.informer import Informer
from kajitori.client.interface import WatchEventType
from kajitori.controllers.context import Context
from kajitori.controllers.volumes.local_path_fields import source_of

BY_SOURCE = "directory that is being cloned"
_BY_SNAPSHOT = "snapshot that a pending claim restores"

Index = Callable[[Object], list[str]]


class SnapshotCatalog:
    def __init__(self, context: Context) -> None:
        self._kinds = context.kinds
        self.claims = context.informer(PERSISTENT_VOLUME_CLAIM)
        self.volumes = context.informer(PERSISTENT_VOLUME)
        self.claims.add_index(_BY_SNAPSHOT, _restored_values)
        self.volumes.add_index(BY_SOURCE, local_path.being_cloned)

    def subscribe(self, changed: Callable[[str, Object], None]) -> None:
        """Call `changed` with the kind's name and the object, whenever a snapshot, content or class changes."""

        def handle(resource: Resource, _event: WatchEventType, obj: Object, _old: Object | None) -> None:
            if resource.group == snapshots.GROUP:
                changed(resource.kind, obj)

        self._kinds.subscribe(handle)

    @property
    def is_complete(self) -> bool:
        """Whether all snapshot kinds have been listed, so that an object that is not in the caches does not exist."""
        return all(self._informer(kind) is not None for kind in snapshots.KINDS)

    def _informer(self, kind: Resource) -> Informer | None:
        informer = self._kinds.cached(kind)
        return informer if informer is not None and informer.has_synced else None

    def get(self, kind: Resource, name: str, namespace: str = "") -> Object | None:
        informer = self._informer(kind)
        return None if informer is None else informer.get(ObjectKey(namespace, name))

    def all(self, kind: Resource) -> Sequence[Object]:
        informer = self._informer(kind)
        return () if informer is None else list(informer.list())

    def find(self, kind: Resource, index: Index, value: str) -> Sequence[Object]:
        """Return the objects of a kind for which the function `index` returns `value`; none before it is listed.

        The index is added at its first use, because the kind's informer exists only once discovery has found the kind.
        """
        informer = self._informer(kind)
        if informer is None:
            return ()
        informer.add_index(index.__name__, index)
        return list(informer.by_index(index.__name__, value))

    def volume(self, name: str) -> Object | None:
        return self.volumes.get(ObjectKey("", name))

    def volume_of(self, claim: Object | None) -> Object | None:
        """The volume that is bound to the claim."""
        volume = self.volume(claim["spec"].get("volumeName") or "") if claim else None
        is_bound = claim and volume and (volume["spec"].get("claimRef") or {}).get("uid") == uid_of(claim)
        return volume if is_bound else None

    def restoring(self, snapshot: ObjectKey) -> Iterable[Object]:
        """The claims that wait for a volume with this snapshot's data."""
        return self.claims.by_index(_BY_SNAPSHOT, str(snapshot))

    def is_needed(self, snapshot: Object) -> bool:
        """Whether the snapshot must keep its data: it is not being deleted, or a claim is being restored from it."""
        return not is_deleting(snapshot) or (snapshots.is_ready(snapshot) and any(self.restoring(key_of(snapshot))))

    def is_being_copied(self, volume: Object) -> bool:
        """Whether the volume's directory has yet to be copied into another volume, a clone or a snapshot."""
        return bool(self.volumes.by_index(BY_SOURCE, local_path.path_of(volume)))

    def awaits_snapshot(self, volume: Object) -> bool:
        """Whether a VolumeSnapshotContent of this volume is not ready yet."""
        return bool(self.find(SNAPSHOT_CONTENT, _unfinished_source, name_of(volume)))

    def data_for(self, claim: Object) -> tuple[Object | None, str]:
        """Return the volume with the data of the snapshot that a claim restores, and "".

        If there is none, return None and the reason, worded to follow the snapshot's name in a message.
        """
        snapshot = self.get(SNAPSHOT, source_of(claim)["name"], namespace_of(claim))
        if snapshot is None:
            return None, "must be an existing VolumeSnapshot in the claim's namespace"
        content = self.get(SNAPSHOT_CONTENT, snapshots.content_name(snapshot))
        if content is not None and content["spec"]["driver"] != local_path.PROVISIONER:
            return None, "belongs to another driver: use its StorageClass"
        if content is None or not snapshots.is_bound(snapshot, content) or not snapshots.is_ready(content):
            return None, f"is not ready: see `kubectl describe volumesnapshot {name_of(snapshot)}`"
        data = self.volume(data_name(content))
        return (data, "") if data is not None and local_path.is_snapshot(data) else (None, "has lost its data")


def data_name(content: Object) -> str:
    """The name of the PersistentVolume that holds a content's data. It is also the snapshot handle."""
    return str(content["spec"]["source"].get("snapshotHandle") or f"{local_path.SNAPSHOT_PREFIX}{uid_of(content)}")


def restored_by(claim: Object) -> list[ObjectKey]:
    """The snapshot that a claim still waits for."""
    is_waiting = not claim["spec"].get("volumeName") and not is_deleting(claim)
    source = source_of(claim)
    return [ObjectKey(namespace_of(claim), source["name"])] if is_waiting and snapshots.names_snapshot(source) else []


def _unfinished_source(content: Object) -> list[str]:
    """Return the name of the volume that a content copies, as an index value, until the content is ready."""
    source = content["spec"]["source"].get("volumeHandle")
    return [source] if source and not snapshots.is_ready(content) else []


def _restored_values(claim: Object) -> list[str]:
    return [str(key) for key in restored_by(claim)]
