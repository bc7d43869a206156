"""The local-path provisioner: a directory on the pod's node serves as a volume. Contract: `api.local_path`."""

from collections.abc import Iterable

from kajitori.api import local_path
from kajitori.api.core import NODE, PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM
from kajitori.api.meta import Object, ObjectKey, is_deleting, key_of, labels_of, name_of, namespace_of, uid_of
from kajitori.api.storage import STORAGE_CLASS
from kajitori.controllers.context import Context
from kajitori.controllers.controller import Controller, Source, mapped
from kajitori.controllers.volumes.claims import BY_CLASS, REMINDED_S, looking_in
from kajitori.controllers.volumes.local_path_fields import ignored, unsupported
from kajitori.controllers.volumes.matching import class_of, requested, selected_node, waits_for_consumer
from kajitori.controllers.volumes.protection import VOLUME_FINALIZER

HOSTNAME_LABEL = "kubernetes.io/hostname"
# The keys of this loop: a claim has its own key, a volume one in a namespace that no claim can have.
VOLUMES = "//volumes"
BY_HOST = "node that has the directory"


def make_volume(claim: Object, storage_class: Object, node: Object, volumes_dir: str) -> Object:
    name = f"pvc-{uid_of(claim)}"
    hostname = labels_of(node).get(HOSTNAME_LABEL, name_of(node))
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {
            "name": name,
            "annotations": {
                local_path.PROVISIONED_BY_ANNOTATION: local_path.PROVISIONER,
                local_path.NODE_ANNOTATION: name_of(node),
                local_path.NEW_ANNOTATION: "true",
            },
            "finalizers": [VOLUME_FINALIZER, local_path.CLEANUP_FINALIZER],
        },
        "spec": {
            "capacity": {"storage": requested(claim)},
            "accessModes": list(claim["spec"].get("accessModes") or ()),
            "persistentVolumeReclaimPolicy": storage_class.get("reclaimPolicy") or "Delete",
            "storageClassName": name_of(storage_class),
            "volumeMode": "Filesystem",
            # The type is for other kubelets, which do not know the annotation.
            "hostPath": {"path": local_path.directory(volumes_dir, name), "type": "DirectoryOrCreate"},
            "nodeAffinity": {
                "required": {
                    "nodeSelectorTerms": [
                        {"matchExpressions": [{"key": HOSTNAME_LABEL, "operator": "In", "values": [hostname]}]}
                    ]
                }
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


class LocalPathProvisioner(Controller):
    name = local_path.PROVISIONER

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.claims = context.informer(PERSISTENT_VOLUME_CLAIM)
        self.volumes = context.informer(PERSISTENT_VOLUME)
        self.classes = context.informer(STORAGE_CLASS)
        self.nodes = context.informer(NODE)
        self.events = context.recorder(self.name)
        self.claims.add_index(BY_CLASS, looking_in)
        self.volumes.add_index(BY_HOST, _host_of)

    def sources(self) -> Iterable[Source]:
        return (
            mapped(PERSISTENT_VOLUME_CLAIM, _claim_key),
            mapped(STORAGE_CLASS, self._waiting),
            mapped(PERSISTENT_VOLUME, _volume_key),
            # The directories of a node that left the cluster are unreachable, and so are claims that chose the node.
            mapped(NODE, self._on_node, changed=lambda new, old: labels_of(new) != labels_of(old)),
        )

    def _waiting(self, storage_class: Object) -> list[ObjectKey]:
        return [key_of(claim) for claim in self.claims.by_index(BY_CLASS, name_of(storage_class))]

    def _on_node(self, node: Object) -> list[ObjectKey]:
        kept = [ObjectKey(VOLUMES, name_of(v)) for v in self.volumes.by_index(BY_HOST, name_of(node))]
        classes = [c for c in self.classes.list() if c.get("provisioner") == local_path.PROVISIONER]
        return kept + [key for storage_class in classes for key in self._waiting(storage_class)]

    async def reconcile(self, key: ObjectKey) -> float | None:
        if key.namespace == VOLUMES:
            volume = self.volumes.get(ObjectKey("", key.name))
            if volume is not None:
                await self._reclaim(volume)
            return None
        claim = self.claims.get(key)
        if claim is None or is_deleting(claim):
            return None
        if not claim["spec"].get("volumeName"):
            return await self._provision(claim)
        volume = self.volumes.get(ObjectKey("", claim["spec"]["volumeName"]))
        for reason, message in ignored(claim) if volume and local_path.is_local_path(volume) else ():
            self.events.event(claim, "Warning", reason, message)
        return None

    async def _provision(self, claim: Object) -> float | None:
        storage_class = self.classes.get(ObjectKey("", class_of(claim)))
        if storage_class is None and class_of(claim) == local_path.FORMER_CLASS:
            await self.writes.create(STORAGE_CLASS, local_path.storage_class(local_path.FORMER_CLASS, is_default=False))
            return None
        if storage_class is None or storage_class.get("provisioner") != local_path.PROVISIONER:
            return None
        why, node = unsupported(claim, storage_class), self._node_for(claim, storage_class)
        if (
            not why
            and node is None
            and not waits_for_consumer(storage_class)
            and storage_class.get("allowedTopologies")
        ):
            why = "no node matches its allowedTopologies"
        if why:
            message = f'failed to provision volume with StorageClass "{name_of(storage_class)}": {why}'
            self.events.event(claim, "Warning", "ProvisioningFailed", message)
            return REMINDED_S
        if node is not None:
            await self._create(claim, storage_class, node)
        return None

    async def _create(self, claim: Object, storage_class: Object, node: Object) -> None:
        volume = make_volume(claim, storage_class, node, self.context.settings.volumes_dir)
        if self.volumes.get(key_of(volume)) is not None:
            return
        await self.writes.create(PERSISTENT_VOLUME, volume)
        message = f"Successfully provisioned volume {name_of(volume)}"
        self.events.event(claim, "Normal", "ProvisioningSucceeded", message)

    def _node_for(self, claim: Object, storage_class: Object) -> Object | None:
        chosen = selected_node(claim)
        if chosen:
            return self.nodes.get(ObjectKey("", chosen))
        if waits_for_consumer(storage_class):
            return None
        return min((node for node in self.nodes.list() if _is_allowed(node, storage_class)), key=name_of, default=None)

    async def _reclaim(self, volume: Object) -> None:
        if not local_path.is_local_path(volume):
            return
        released = (volume.get("status") or {}).get("phase") == "Released"
        if released and not is_deleting(volume) and local_path.removes_data(volume):
            await self.writes.delete(PERSISTENT_VOLUME, volume)
        elif local_path.awaits_cleanup(volume, local_path.node_of(volume)) and not self._node_exists(volume):
            meta = {"finalizers": None, "resourceVersion": volume["metadata"]["resourceVersion"]}
            await self.writes.patch(PERSISTENT_VOLUME, volume, {"metadata": meta})

    def _node_exists(self, volume: Object) -> bool:
        return self.nodes.get(ObjectKey("", local_path.node_of(volume))) is not None


def _is_allowed(node: Object, storage_class: Object) -> bool:
    """The scheduler checks the topologies itself for a class that waits for its consumer."""
    terms = [term.get("matchLabelExpressions") or () for term in storage_class.get("allowedTopologies") or ()]
    labels = labels_of(node)
    return not terms or any(term and all(labels.get(each["key"]) in each["values"] for each in term) for term in terms)


def _claim_key(claim: Object) -> list[ObjectKey]:
    return [key_of(claim)] if not claim["spec"].get("volumeName") or any(ignored(claim)) else []


def _host_of(volume: Object) -> list[str]:
    return [local_path.node_of(volume)] if local_path.is_local_path(volume) else []


def _volume_key(volume: Object) -> list[ObjectKey]:
    return [ObjectKey(VOLUMES, name_of(volume))] if local_path.is_local_path(volume) else []
