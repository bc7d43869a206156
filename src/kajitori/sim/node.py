"""The Node and the Lease of a simulated node. Pure: time comes in as seconds since the epoch."""

import hashlib
from collections.abc import Mapping

import orjson

from kajitori.api.meta import Object, annotations_of, condition_of, name_of, owner_reference, status_of
from kajitori.api.objects.components import KUBELET_STOPPED, NODE_STOPPED
from kajitori.api.objects.csi import MANAGED_ANNOTATION
from kajitori.api.objects.machines import SIMULATED, SIMULATED_FAILURE
from kajitori.api.objects.node_fit import declared_features
from kajitori.api.times import micro_timestamp, timestamp
from kajitori.api.well_known import LABEL_ARCH, LABEL_HOSTNAME, LABEL_INSTANCE_TYPE, LABEL_OS
from kajitori.kit.version import served_version
from kajitori.sim.groups import CAPACITY as CAPACITY
from kajitori.sim.groups import NAME_PREFIX as NAME_PREFIX
from kajitori.sim.groups import NodeShape

SHAPE = "kajitori.dev/simulated-shape"
"""The annotation with a digest of a node's declaration. A node whose declaration has changed is replaced."""
LEASE_NAMESPACE = "kube-node-lease"
LEASE_DURATION_S = 40
FAILURE = SIMULATED_FAILURE
"""The annotation that makes a node fail until it is removed. Its value is one of FAILURES, in any case."""
UNREACHABLE, NOT_READY = FAILURES = ("Unreachable", "NotReady")
_SPELLINGS = {each.lower(): each for each in FAILURES} | {"not-ready": NOT_READY}
_SPELLINGS |= {each.lower(): UNREACHABLE for each in (KUBELET_STOPPED, NODE_STOPPED)}
"""The names of the taints are accepted too."""


def lease_every_s(nodes: int) -> float:
    """The interval between renewals of a lease: that of kubelets, and longer from a hundred nodes on, so that a
    thousand nodes make only fifty writes per second."""
    return min(20.0, max(10.0, nodes / 10))


_QUIET = {
    "MemoryPressure": ("KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
    "DiskPressure": ("KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
    "PIDPressure": ("KubeletHasSufficientPID", "kubelet has sufficient PID available"),
}


def node_name(number: int) -> str:
    return f"{NAME_PREFIX}{number}"


def node_address(number: int) -> str:
    """An address in 239.254.0.0/15: multicast, like the pods' addresses, so that nobody connects to a real host
    there."""
    return f"239.{254 + (number >> 16)}.{number >> 8 & 255}.{number & 255}"


def new_node(number: int, *, tainted: bool, shape: NodeShape | None = None) -> Object:
    shape = shape or NodeShape(node_name(number))
    name = shape.name
    labels = {
        LABEL_HOSTNAME: name,
        LABEL_OS: "linux",
        LABEL_ARCH: "amd64",
        LABEL_INSTANCE_TYPE: "simulated",
        **shape.labels,
        SIMULATED: "true",
    }
    taints = [{"key": SIMULATED, "value": "true", "effect": "NoSchedule"}] if tainted else []
    spec = {"taints": [*taints, *shape.taints], "unschedulable": shape.unschedulable}
    metadata: Object = {"name": name, "labels": labels, "annotations": {MANAGED_ANNOTATION: "true"}}
    if shape != NodeShape(name):
        digest = hashlib.sha256(orjson.dumps(shape, option=orjson.OPT_SORT_KEYS)).hexdigest()
        metadata["annotations"][SHAPE] = digest[:16]
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": metadata,
        "spec": {field: given for field, given in spec.items() if given},
    }


def failure_of(node: Object) -> str:
    """One of FAILURES, or "" for a healthy node."""
    return _SPELLINGS.get(annotations_of(node).get(FAILURE, "").lower(), "")


def failure_patch(failure: str | None) -> Object:
    """The merge patch that makes a node fail, or with None return. Raises ValueError."""
    if failure not in (None, *FAILURES):
        raise ValueError(f"failure {failure!r}: choose {' or '.join(FAILURES)}")
    return {"metadata": {"annotations": {FAILURE: failure}}}


def node_conditions(failure: str, now_s: float) -> list[Object]:
    """An unreachable node gets at once what the node controller would write after its grace period."""
    states = {kind: ("False", *words) for kind, words in _QUIET.items()}
    states["Ready"] = ("True", "KubeletReady", "kubelet is posting ready status")
    if failure == NOT_READY:
        states["Ready"] = ("False", "KubeletNotReady", "container runtime is down")
    elif failure == UNREACHABLE:
        states = dict.fromkeys(states, ("Unknown", "NodeStatusUnknown", "Kubelet stopped posting node status."))
    times = dict.fromkeys(("lastHeartbeatTime", "lastTransitionTime"), timestamp(now_s))
    return [
        {"type": kind, "status": status, "reason": reason, "message": message, **times}
        for kind, (status, reason, message) in states.items()
    ]


def changed_conditions(node: Object, now_s: float) -> list[Object]:
    """The conditions to report; none while Ready agrees with the node's failure."""
    *_, ready = wanted = node_conditions(failure_of(node), now_s)
    return [] if (condition_of(node, "Ready") or {}).get("status") == ready["status"] else wanted


def changed_allocatable(node: Object, before: Mapping[str, str]) -> dict[str, str | None]:
    """A merge patch that makes the capacity allocatable, as a kubelet does for extended resources. `before` is the
    capacity that was seen last; an allocatable amount that differs from it was set by a user, and stays."""
    status = status_of(node)
    capacity, allocatable = status.get("capacity") or {}, status.get("allocatable") or {}
    return {
        name: capacity.get(name)
        for name in sorted({*capacity, *before})
        if allocatable.get(name) in (None, before.get(name)) and allocatable.get(name) != capacity.get(name)
    }


def node_status(number: int, now_s: float, failure: str = "", shape: NodeShape | None = None) -> Object:
    shape = shape or NodeShape(node_name(number))
    return {
        "capacity": dict(shape.capacity),
        "allocatable": dict(shape.capacity),
        "conditions": node_conditions(failure, now_s),
        "addresses": [
            {"type": "InternalIP", "address": node_address(number)},
            {"type": "Hostname", "address": shape.name},
        ],
        **declared_features(),
        "nodeInfo": {
            "machineID": f"{number:032x}",
            "systemUUID": f"{number:032x}",
            "bootID": f"{number:032x}",
            "kernelVersion": "simulated",
            "osImage": "simulated",
            "containerRuntimeVersion": "simulated://1",
            "kubeletVersion": served_version(),
            "kubeProxyVersion": "",
            "operatingSystem": "linux",
            "architecture": "amd64",
        },
    }


def new_lease(node: Object, now_s: float) -> Object:
    """The node's lease, which is deleted with the node."""
    return {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {
            "name": name_of(node),
            "namespace": LEASE_NAMESPACE,
            "ownerReferences": [owner_reference(node, controller=False)],
        },
        "spec": {
            "holderIdentity": name_of(node),
            "leaseDurationSeconds": LEASE_DURATION_S,
            "renewTime": micro_timestamp(now_s),
        },
    }
