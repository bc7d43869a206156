"""The PersistentVolume that the local-path provisioner creates for a claim. Pure."""

from collections.abc import Collection, Iterable

from kajitori.api.meta import Object, ObjectKey, annotations_of, labels_of, name_of, namespace_of, uid_of
from kajitori.api.objects import local_path
from kajitori.api.objects.machines import SIMULATED, VOLUMES_DIR, is_of_first_machine
from kajitori.api.values import quantity
from kajitori.api.well_known import FINALIZER_PV_PROTECTION, LABEL_HOSTNAME
from kajitori.controllers.volumes.matching import modes_of, requested

SIZED_MIN = "16Mi"
"""The smallest file system that is useful beside its journal."""


def share_machine(one: str, other: str, chosen_names: Collection[str]) -> bool:
    """Whether two nodes, by name, see the same directories. Only the first machine has several nodes."""
    return one == other or all(is_of_first_machine(name, chosen_names) for name in (one, other))


def make_volume(
    claim: Object,
    storage_class: Object,
    node: Object,
    volumes_dir: str,
    nodes: Iterable[Object] = (),
    source: Object | None = None,
    chosen_names: Collection[str] = (),
) -> Object:
    """`nodes` are all nodes of the cluster; `source` is the volume to clone."""
    name, size = f"pvc-{uid_of(claim)}", requested(claim)
    annotations = _annotations(node, source)
    if local_path.enforces_size(storage_class):
        annotations[local_path.SIZED_ANNOTATION] = "true"
        size = max(size, SIZED_MIN, key=quantity.value)
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {
            "name": name,
            "annotations": annotations,
            "finalizers": [FINALIZER_PV_PROTECTION, local_path.CLEANUP_FINALIZER],
        },
        "spec": {
            "capacity": {"storage": size},
            "accessModes": list(claim["spec"].get("accessModes") or ()),
            "persistentVolumeReclaimPolicy": storage_class.get("reclaimPolicy") or "Delete",
            "storageClassName": name_of(storage_class),
            "volumeMode": "Filesystem",
            **_source(storage_class, node, local_path.directory(_directory_of(node) or volumes_dir, name)),
            "nodeAffinity": {
                "required": {"nodeSelectorTerms": [{"matchExpressions": [_nodes(claim, node, nodes, chosen_names)]}]}
            },
            "claimRef": {
                "apiVersion": "v1",
                "kind": "PersistentVolumeClaim",
                "namespace": namespace_of(claim),
                "name": name_of(claim),
                "uid": uid_of(claim),
            },
        },
    }


def _source(storage_class: Object, node: Object, path: str) -> Object:
    """The field that names the directory. Other kubelets do not know our annotations, and create only a hostPath."""
    is_our_node = bool(_directory_of(node)) or SIMULATED in labels_of(node)
    if local_path.volume_type(storage_class) == local_path.LOCAL and is_our_node:
        return {local_path.LOCAL: {"path": path}}
    return {local_path.HOST_PATH: {"path": path, "type": "DirectoryOrCreate"}}


def _directory_of(node: Object) -> str:
    """Nodes of earlier releases name none."""
    path = annotations_of(node).get(VOLUMES_DIR, "")
    return path if path.startswith("/") and ".." not in path.split("/") else ""


def snapshot_volume(name: str, source: Object, node: Object, snapshot: ObjectKey, *, is_consistent: bool) -> Object:
    """The volume that holds a snapshot of `source`, as a plain directory beside it."""
    consistency = local_path.CONSISTENT if is_consistent else "unchecked"
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {
            "name": name,
            "annotations": _annotations(node, source) | {local_path.SNAPSHOT_ANNOTATION: consistency},
            "finalizers": [FINALIZER_PV_PROTECTION, local_path.CLEANUP_FINALIZER],
        },
        "spec": {
            "capacity": source["spec"]["capacity"],
            "accessModes": ["ReadOnlyMany"],
            "persistentVolumeReclaimPolicy": "Delete",
            "hostPath": {"path": local_path.directory(local_path.path_of(source).rpartition("/")[0], name)},
            "nodeAffinity": source["spec"].get("nodeAffinity"),
            "claimRef": {"namespace": snapshot.namespace, "name": f"snapshot:{snapshot.name}"},
        },
    }


def _annotations(node: Object, source: Object | None) -> dict[str, str]:
    """A simulated node has no directories to create."""
    found = {local_path.PROVISIONED_BY_ANNOTATION: local_path.PROVISIONER, local_path.NODE_ANNOTATION: name_of(node)}
    if SIMULATED not in labels_of(node):
        found[local_path.NEW_ANNOTATION] = "true"
    if source is not None:
        found[local_path.SOURCE_ANNOTATION] = local_path.path_of(source)
        if local_path.is_sized(source):
            found[local_path.SIZED_SOURCE_ANNOTATION] = "true"
    return found


def _nodes(claim: Object, node: Object, nodes: Iterable[Object], chosen_names: Collection[str]) -> Object:
    """The requirement for the nodes that can use the volume. Simulated nodes count as one machine."""
    is_shared = not local_path.SHARED_MODES.isdisjoint(modes_of(claim))
    if is_shared and SIMULATED in labels_of(node):
        return {"key": SIMULATED, "operator": "Exists"}
    peers = [each for each in nodes if share_machine(name_of(each), name_of(node), chosen_names)] if is_shared else []
    hostnames = {labels_of(each).get(LABEL_HOSTNAME, name_of(each)) for each in (node, *peers)}
    return {"key": LABEL_HOSTNAME, "operator": "In", "values": sorted(hostnames)}
