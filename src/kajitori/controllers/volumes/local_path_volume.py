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
    """Whether the nodes named `one` and `other` are on the same machine, and so see the same directories.

    Only the cluster's first machine can have several nodes. `chosen_names` are the names that `up --node-name` gave to
    them.
    """
    return one == other or all(is_of_first_machine(name, chosen_names) for name in (one, other))


def volume_name(claim: Object) -> str:
    return f"pvc-{uid_of(claim)}"


def make_volume(
    claim: Object,
    storage_class: Object,
    node: Object,
    volumes_dir: str,
    nodes: Iterable[Object] = (),
    source: Object | None = None,
    chosen_names: Collection[str] = (),
    name: str = "",
) -> Object:
    """Return the PersistentVolume for a claim: a directory on `node`, reserved for that claim.

    The directory is in `volumes_dir`, unless the node names another place. `source` is the volume to clone, if any.
    `nodes` are all nodes of the cluster and `chosen_names` those of `up --node-name`; they tell which other nodes share
    the machine.
    """
    name = name or volume_name(claim)
    size = requested(claim)
    annotations = _annotations(node, source)
    if local_path.enforces_size(storage_class):
        annotations[local_path.SIZED_ANNOTATION] = "true"
        size = max(size, SIZED_MIN, key=quantity.value)
    path = local_path.directory(_directory_of(node) or volumes_dir, name)
    node_requirement = _node_requirement(claim, node, nodes, chosen_names)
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
            **_volume_source(storage_class, node, path),
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [node_requirement]}]}},
            "claimRef": {
                "apiVersion": "v1",
                "kind": "PersistentVolumeClaim",
                "namespace": namespace_of(claim),
                "name": name_of(claim),
                "uid": uid_of(claim),
            },
        },
    }


def _volume_source(storage_class: Object, node: Object, path: str) -> Object:
    """Return the field `local` or `hostPath` of the volume's spec, which points to the directory `path`.

    A class can ask for `local`, but gets it only on Kajitori's nodes. Another kubelet would not create the directory,
    except for a hostPath of the type DirectoryOrCreate.
    """
    is_our_node = bool(_directory_of(node)) or SIMULATED in labels_of(node)
    if local_path.volume_type(storage_class) == local_path.LOCAL and is_our_node:
        return {local_path.LOCAL: {"path": path}}
    return {local_path.HOST_PATH: {"path": path, "type": "DirectoryOrCreate"}}


def _directory_of(node: Object) -> str:
    """Return the directory for volumes that the node names in an annotation.

    The result is empty if the path is relative or contains "..", or if the node names none.
    """
    path = annotations_of(node).get(VOLUMES_DIR, "")
    return path if path.startswith("/") and ".." not in path.split("/") else ""


def snapshot_volume(name: str, source: Object, node: Object, snapshot: ObjectKey, *, is_consistent: bool) -> Object:
    """The volume that holds a snapshot of `source`, as a plain directory beside it."""
    consistency = local_path.CONSISTENT if is_consistent else "unchecked"
    volumes_dir = local_path.path_of(source).rpartition("/")[0]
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
            "hostPath": {"path": local_path.directory(volumes_dir, name)},
            "nodeAffinity": source["spec"].get("nodeAffinity"),
            # No claim can have a name with a colon, so none can bind this volume.
            "claimRef": {"namespace": snapshot.namespace, "name": f"snapshot:{snapshot.name}"},
        },
    }


def _annotations(node: Object, source: Object | None) -> dict[str, str]:
    """Return the annotations that tell `node` to create a volume's directory, as a copy of `source` if given."""
    annotations = {
        local_path.PROVISIONED_BY_ANNOTATION: local_path.PROVISIONER,
        local_path.NODE_ANNOTATION: name_of(node),
    }
    if SIMULATED not in labels_of(node):  # a simulated node creates no directories
        annotations[local_path.NEW_ANNOTATION] = "true"
    if source is not None:
        annotations[local_path.SOURCE_ANNOTATION] = local_path.path_of(source)
        if local_path.is_sized(source):
            annotations[local_path.SIZED_SOURCE_ANNOTATION] = "true"
    return annotations


def _node_requirement(claim: Object, node: Object, nodes: Iterable[Object], chosen_names: Collection[str]) -> Object:
    """Return the node affinity requirement that selects the nodes whose pods can use a volume on `node`.

    That is `node` alone, unless the claim is ReadWriteMany or ReadOnlyMany. Then it is all `nodes` on the same machine,
    because they see the same directory.
    """
    allowed = [node]
    is_shared = not local_path.SHARED_MODES.isdisjoint(modes_of(claim))
    if is_shared:
        if SIMULATED in labels_of(node):
            # All simulated nodes count as one machine.
            return {"key": SIMULATED, "operator": "Exists"}
        allowed += [each for each in nodes if share_machine(name_of(each), name_of(node), chosen_names)]
    hostnames = {labels_of(each).get(LABEL_HOSTNAME, name_of(each)) for each in allowed}
    return {"key": LABEL_HOSTNAME, "operator": "In", "values": sorted(hostnames)}
