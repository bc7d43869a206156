"""A snapshot of a live cluster as the starting state of an experiment.

It holds only what scheduling depends on: no Secrets, environment variables, commands or annotations of users.
"""

import logging
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from kajitori.api.kinds import core, storage
from kajitori.api.meta import (
    Object,
    condition_is,
    controller_kind_of,
    controller_of,
    is_deleting,
    labels_of,
    name_of,
    namespace_of,
    spec_of,
    status_of,
)
from kajitori.api.objects.gpus import GPU, WHOLE
from kajitori.api.objects.pods import is_terminal, node_name, pod_requests
from kajitori.api.values.quantity import value
from kajitori.api.well_known import ANNOTATION_BIND_COMPLETED, ANNOTATION_BOUND_BY_CONTROLLER
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.terminal import printable
from kajitori.lab.demand import TENANT, request_of
from kajitori.lab.inputs.arrivals import Arrival, Handling, Workload
from kajitori.lab.inputs.objects import checked, read_manifests, resource_of
from kajitori.lab.inputs.pods import SPEC_FIELDS
from kajitori.sim.groups import NodeShape, gpu_capacity

logger = logging.getLogger(__name__)

KINDS = (
    *(core.NAMESPACE, core.NODE, storage.STORAGE_CLASS, core.PERSISTENT_VOLUME, core.PERSISTENT_VOLUME_CLAIM),
    *(core.SERVICE, core.POD),
)
"""In the order of their creation."""
_ANNOTATIONS = (TENANT, ANNOTATION_BIND_COMPLETED, ANNOTATION_BOUND_BY_CONTROLLER)
_POD_FIELDS = (
    *SPEC_FIELDS,
    *("nodeName", "priority", "preemptionPolicy", "resources", "hostNetwork", "schedulingGates", "resourceClaims"),
)
_PINNED_BY = ("DaemonSet", "Node")


def _pick(fields: Mapping[str, Any] | None, *names: str) -> Object:
    return {name: found for name in names if (found := (fields or {}).get(name)) is not None}


def reduced(obj: Object) -> Object | None:
    """The part of an object that a snapshot keeps; None for a pod that has ended or is being deleted."""
    kind, spec, status = obj["kind"], spec_of(obj), status_of(obj)
    metadata = _pick(obj["metadata"], "name", "namespace", "labels", "creationTimestamp")
    if annotations := _pick(obj["metadata"].get("annotations"), *_ANNOTATIONS):
        metadata["annotations"] = annotations
    kept: Object = {"apiVersion": obj["apiVersion"], "kind": kind, "metadata": metadata}
    if kind == "Pod":
        if is_terminal(obj) or is_deleting(obj):
            return None
        if owner := controller_of(obj):
            metadata["ownerReferences"] = [owner]
        return kept | {"spec": _pod_spec(spec, name_of(obj))}
    if kind == "Node":
        ready = [_pick(each, "type", "status") for each in status.get("conditions") or () if each["type"] == "Ready"]
        allocatable = status.get("allocatable") or status.get("capacity") or {}
        return kept | {
            "spec": _pick(spec, "taints", "unschedulable"),
            "status": {"allocatable": allocatable, "conditions": ready},
        }
    if kind == "Service":
        return kept | {"spec": {**_pick(spec, "selector"), "clusterIP": "None"}} if spec.get("selector") else None
    if kind == "StorageClass":
        return kept | _pick(obj, "provisioner", "volumeBindingMode", "allowedTopologies")
    if kind == "PersistentVolume":
        spec = _pick(spec, "capacity", "accessModes", "nodeAffinity", "storageClassName", "volumeMode", "claimRef")
        spec |= {"claimRef": _pick(spec["claimRef"], "namespace", "name")} if "claimRef" in spec else {}
        spec |= {"hostPath": {"path": "/snapshot"}, "persistentVolumeReclaimPolicy": "Retain"}
    elif kind == "PersistentVolumeClaim":
        spec = _pick(spec, "accessModes", "resources", "selector", "storageClassName", "volumeMode", "volumeName")
    return kept if kind == "Namespace" else kept | {"spec": spec, "status": _pick(status, "phase")}


def _pod_spec(spec: Object, name: str) -> Object:
    found = _pick(spec, *_POD_FIELDS)
    for field in ("initContainers", "containers"):
        if spec.get(field):
            found[field] = [_container(each, is_init=field == "initContainers") for each in spec[field]]
    claims = [
        {
            "name": each["name"],
            "persistentVolumeClaim": each.get("persistentVolumeClaim") or {"claimName": f"{name}-{each['name']}"},
        }
        for each in spec.get("volumes") or ()
        if "persistentVolumeClaim" in each or "ephemeral" in each
    ]
    return found | ({"volumes": claims} if claims else {})


def _container(container: Object, *, is_init: bool) -> Object:
    ports = [port for port in container.get("ports") or () if port.get("hostPort")]
    return {
        **_pick(container, "name", "image", *(["restartPolicy"] if is_init else [])),
        "resources": _pick(container.get("resources"), "requests", "limits"),
        **({"ports": ports} if ports else {}),
    }


class Snapshot:
    """Its pods never finish. With `reschedule`, the policy places them again, except those of DaemonSets and nodes."""

    def __init__(self, path: Path, *, reschedule: bool) -> None:
        self._reschedule = reschedule
        self._objects: dict[str, list[Object]] = {resource.kind: [] for resource in KINDS}
        ignored: set[str] = set()
        for obj, error in read_manifests(path):
            resource = resource_of(obj)
            if resource is None or resource not in KINDS:
                ignored.add(obj["kind"])
                continue
            try:
                kept = reduced(obj)
            except AttributeError, KeyError, TypeError:
                raise error("spec", f"this is not a valid {obj['kind']}: take the snapshot again") from None
            if kept is not None:
                if resource.namespaced:
                    kept["metadata"].setdefault("namespace", "default")
                if kept.get("spec", {}).pop("resourceClaims", None):
                    ignored.add("the resource claims of pods")
                self._objects[obj["kind"]].append(checked(resource, kept, error) | _pick(kept, "status"))
        if ignored:
            logger.warning("%s: ignored in a snapshot: %s", path, printable(", ".join(sorted(ignored))))
        self.nodes = [_shape(node) for node in self._objects.pop("Node")]
        if not self.nodes:
            raise BadConfiguration(f"{path}:1: the snapshot has no nodes: take it with `kajitori lab snapshot`")
        names = {"", *(shape.name for shape in self.nodes)}
        pods = sorted(self._objects.pop("Pod"), key=lambda pod: pod["metadata"].get("creationTimestamp") or "")
        self._pods = [pod for pod in pods if node_name(pod) in names]
        if lost := len(pods) - len(self._pods):
            logger.warning("%s: ignored %d pods whose nodes are not in the snapshot", path, lost)

    @property
    def services(self) -> list[Object]:
        """Its Services."""
        return self._objects["Service"]

    def add_to(self, workload: Workload, seed: int) -> None:
        for namespace in self._objects["Namespace"]:
            workload.setup["Namespace", name_of(namespace)] = _new(namespace)
        others = [_new(obj) for kind, found in self._objects.items() if kind != "Namespace" for obj in found]
        others += _selectors(self._pods)
        for obj in (*others, *self._pods):
            if namespace_of(obj):
                workload.need_namespace(namespace_of(obj))
        workload.arrivals.append(Arrival(0.0, partial(list, others)))
        for pod in self._pods:
            pinned = controller_kind_of(pod) in _PINNED_BY
            spec = pod["spec"] | {"automountServiceAccountToken": False}
            preempts = spec.pop("preemptionPolicy", "") != "Never"
            if (priority := spec.pop("priority", 0)) or not preempts:
                spec["priorityClassName"] = workload.priority_class(priority, preempts=preempts)
            if self._reschedule and not pinned:
                spec.pop("nodeName", None)
            workload.mix[request_of(pod_requests(pod))] += 1
            workload.arrivals.append(
                Arrival(0.0, partial(list, [_new(pod) | {"spec": spec}]), Handling(restarts=not pinned))
            )


def _new(obj: Object) -> Object:
    return obj | {"metadata": _pick(obj["metadata"], "name", "namespace", "labels", "annotations")}


def _shape(node: Object) -> NodeShape:
    """A node that is not ready is cordoned. The taints that follow from its conditions are left out."""
    capacity, spec = node["status"]["allocatable"], spec_of(node)
    taints = [_pick(each, "key", "value", "effect") for each in spec.get("taints") or ()]
    pressed = any(each["key"].startswith("node.kubernetes.io/") for each in taints)
    return NodeShape(
        name_of(node),
        gpu_capacity(WHOLE * value(capacity.get(GPU, 0))) | {name: str(amount) for name, amount in capacity.items()},
        dict(labels_of(node)),
        [each for each in taints if not each["key"].startswith("node.kubernetes.io/")],
        bool(spec.get("unschedulable")) or pressed or any(condition_is(node, "Ready", s) for s in ("False", "Unknown")),
    )


def _selectors(pods: Iterable[Object]) -> Iterator[Object]:
    """The scheduler spreads the pods of a controller as it does those of a Service, so a Service stands in for it."""
    common: dict[tuple[str, str], dict[str, str]] = {}
    for pod in pods:
        owner = controller_of(pod) or {}
        if owner.get("kind") in ("ReplicaSet", "StatefulSet", "ReplicationController"):
            key, labels = (namespace_of(pod), owner["name"]), labels_of(pod)
            common[key] = {name: text for name, text in common.get(key, labels).items() if labels.get(name) == text}
    for number, ((namespace, _), selector) in enumerate(common.items()):
        metadata = {"name": f"lab-controller-{number}", "namespace": namespace}
        yield {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": metadata,
            "spec": {"selector": selector, "clusterIP": "None"},
        }
