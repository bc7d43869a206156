"""The description of PersistentVolumes, their claims and their classes."""

from collections.abc import Iterable

from kajitori.api.columns import cells
from kajitori.api.columns.cells import at
from kajitori.api.columns.volumes import access_modes
from kajitori.api.meta import Object, annotations_of, name_of
from kajitori.api.values.durations import time_since
from kajitori.api.well_known import ANNOTATION_DEFAULT_STORAGE_CLASS
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.describe.lines import NONE, UNSET, Lines, conditions, fields, head, listing, section
from kajitori.learn.shell.kubectl.describe.pods import volume_source


def _status(k: Kubectl, obj: Object) -> str:
    deleted = at(obj, "metadata.deletionTimestamp")
    return f"Terminating (lasts {time_since(deleted, k.clock.now())})" if deleted else str(at(obj, "status.phase", ""))


async def claim(k: Kubectl, target: Target) -> Iterable[str]:
    obj = target.obj
    users = [
        name_of(pod)
        for pod in await k.items(f"/api/v1/namespaces/{target.namespace}/pods")
        if any(at(each, "persistentVolumeClaim.claimName") == target.name for each in at(pod, "spec.volumes", ()))
    ]
    state = {
        "StorageClass": at(obj, "spec.storageClassName", ""),
        "Status": _status(k, obj),
        "Volume": at(obj, "spec.volumeName", ""),
    }
    details = {
        "Finalizers": at(obj, "metadata.finalizers", []),
        "Capacity": at(obj, "status.capacity.storage", ""),
        "Access Modes": access_modes(at(obj, "status.accessModes", ())),
        "VolumeMode": at(obj, "spec.volumeMode"),
    }
    source = at(obj, "spec.dataSource", {})
    return (
        *head(obj, state),
        *fields(details),
        *section(
            "DataSource",
            source and {"APIGroup": source.get("apiGroup"), "Kind": source["kind"], "Name": source["name"]},
        ),
        listing("Used By", users),
        *conditions(obj, "type", "status", "lastProbeTime", "lastTransitionTime", "reason", "message", padded=5),
    )


async def volume(k: Kubectl, target: Target) -> Iterable[str]:
    spec = target.obj["spec"]
    details = {
        "Finalizers": at(target.obj, "metadata.finalizers", []),
        "StorageClass": spec.get("storageClassName", ""),
        "Status": _status(k, target.obj),
        "Claim": f"{at(spec, 'claimRef.namespace')}/{at(spec, 'claimRef.name')}" if "claimRef" in spec else "",
        "Reclaim Policy": spec["persistentVolumeReclaimPolicy"],
        "Access Modes": access_modes(spec["accessModes"]),
        "VolumeMode": spec.get("volumeMode"),
        "Capacity": spec["capacity"]["storage"],
    }
    kind = next(
        key for key in spec if isinstance(spec[key], dict) and key not in ("capacity", "claimRef", "nodeAffinity")
    )
    return (
        *head(target.obj),
        *fields(details),
        *_node_affinity(at(spec, "nodeAffinity.required.nodeSelectorTerms", [])),
        f"Message:\t{at(target.obj, 'status.message', '')}\nSource:\n",
        *volume_source(kind, spec[kind]),
    )


def _node_affinity(terms: list[Object]) -> Lines:
    yield "Node Affinity:\t\n  Required Terms:\t\n" if terms else f"Node Affinity:\t{NONE}\n"
    for number, term in enumerate(terms):
        texts = (
            f"{each['key']} {each['operator'].lower()} [{', '.join(each.get('values', ()))}]"
            for each in term.get("matchExpressions", ())
        )
        yield listing(f"    Term {number}", (text.removesuffix(" []") for text in texts))


async def storage_class(_: Kubectl, target: Target) -> Iterable[str]:
    obj = target.obj
    return fields(
        {
            "Name": target.name,
            "IsDefaultClass": "Yes" if annotations_of(obj).get(ANNOTATION_DEFAULT_STORAGE_CLASS) == "true" else "No",
            "Annotations": cells.labels(annotations_of(obj)),
            "Provisioner": obj["provisioner"],
            "Parameters": cells.labels(obj.get("parameters")),
            "AllowVolumeExpansion": str(obj.get("allowVolumeExpansion", UNSET)),
            "MountOptions": cells.joined(obj.get("mountOptions", ())),
            "ReclaimPolicy": obj.get("reclaimPolicy"),
            "VolumeBindingMode": obj.get("volumeBindingMode"),
            "AllowedTopologies": obj.get("allowedTopologies"),
        }
    )
