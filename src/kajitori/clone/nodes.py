"""Hands the nodes and their pods to the simulator, in the state in which they were read."""

from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import Object, condition_is, condition_of, is_deleting
from kajitori.api.objects.components import STOPPED
from kajitori.api.objects.csi import MANAGED_ANNOTATION
from kajitori.api.objects.forwarded_ports import FORWARDED_PORTS, INGRESS_PORTS
from kajitori.api.objects.machines import ADOPT, FAKE, MACHINE_IP, SIMULATED
from kajitori.api.objects.node_fit import taints_of
from kajitori.api.objects.pods import containers_of, is_ready, is_terminal, node_name, phase
from kajitori.api.well_known import TAINT_NOT_READY, TAINT_UNREACHABLE
from kajitori.clone.inventory import Inventory
from kajitori.controllers.nodes.eviction import pod_toleration_s
from kajitori.sim.node import FAILURE, NOT_READY, UNREACHABLE, failure_of
from kajitori.sim.pods import HELD, held_version

_FAILURES = {"False": NOT_READY, "Unknown": UNREACHABLE}
_TAINTS = {NOT_READY: TAINT_NOT_READY, UNREACHABLE: TAINT_UNREACHABLE}
_STATUSES = ("containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses")


def simulate_nodes(inventory: Inventory) -> None:
    for node in inventory.of(NODE):
        metadata = node["metadata"]
        metadata.setdefault("labels", {})[SIMULATED] = "true"
        annotations = metadata.setdefault("annotations", {})
        annotations |= {ADOPT: FAKE, MANAGED_ANNOTATION: "true"}
        annotations.pop(MACHINE_IP, None)
        annotations.pop(FORWARDED_PORTS, None)
        annotations.pop(INGRESS_PORTS, None)
        annotations.pop(STOPPED, None)
        if failure := _FAILURES.get((condition_of(node, "Ready") or {}).get("status", "")):
            annotations[FAILURE] = failure
            inventory.changed(node, f"nodes that are not ready stay so until you remove the annotation {FAILURE}")


def hold_pods(inventory: Inventory) -> None:
    """A crashing pod keeps crashing, and that of a Job keeps running."""
    for pod in inventory.of(POD):
        node = inventory.get(NODE, node_name(pod))
        if node is None or is_terminal(pod) or is_deleting(pod):
            continue
        _keep_on_node(inventory, pod, node)
        status = pod["status"]
        if phase(pod) == "Pending" and not any(status.get(field) for field in _STATUSES):
            continue  # its kubelet has not seen it yet
        pod["metadata"].setdefault("annotations", {})[HELD] = held_version(pod)
        if condition_of(pod, "ContainersReady") is None:
            status.setdefault("conditions", []).append({"type": "ContainersReady", "status": str(is_ready(pod))})
        # A runtime reports an image under its full name, which the simulator would take for a change.
        images = {each["name"]: each.get("image", "") for each in containers_of(pod["spec"])}
        for reported in (each for field in _STATUSES for each in status.get(field) or ()):
            reported["image"] = images.get(reported["name"], reported.get("image", ""))


def _keep_on_node(inventory: Inventory, pod: Object, node: Object) -> None:
    """The source may evict the pod soon, or be limited by its eviction rate. The copy waits for the user."""
    keys = {taint["key"] for taint in taints_of(node) if taint["effect"] == "NoExecute"}
    keys |= {_TAINTS[failure]} if (failure := failure_of(node)) and not condition_is(node, "Ready") else set()
    evicting = [key for key in sorted(keys) if pod_toleration_s(pod, _taints(node, key)) is not None]
    if evicting:
        lasting = [{"key": key, "operator": "Exists", "effect": "NoExecute"} for key in evicting]
        pod["spec"]["tolerations"] = [*lasting, *(pod["spec"].get("tolerations") or ())]
        inventory.changed(pod, "pods on failed or tainted nodes tolerate that without a time limit")


def _taints(node: Object, key: str) -> list[Object]:
    present = [taint for taint in taints_of(node) if (taint["key"], taint["effect"]) == (key, "NoExecute")]
    return present or [{"key": key, "effect": "NoExecute"}]
