"""The pods of a machine during a rolling run. Requests raise StatusError and Disconnected."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from kajitori.api.errors import Conflict, NotFound, TooManyRequests
from kajitori.api.kinds.core import NODE, PERSISTENT_VOLUME, POD
from kajitori.api.meta import (
    Object,
    annotations_of,
    controller_of,
    controller_uid_of,
    is_deleting,
    key_of,
    name_of,
    namespace_of,
    uid_of,
)
from kajitori.api.objects.node_fit import matches_terms
from kajitori.api.objects.pods import is_active, is_ready, is_terminal
from kajitori.api.well_known import ANNOTATION_MIRROR_POD
from kajitori.client.interface import Client
from kajitori.client.paging import list_all
from kajitori.machines.model import Machine

MANAGER = "kajitori-rolling"
"""The field manager of a cordon. If a user cordons the node again later, the field is no longer this one's."""


@dataclass(slots=True)
class DrainPlan:
    """A machine's pods, by their fate in a drain. Those of DaemonSets and mirror pods stay, and are not listed."""

    movable: list[Object] = field(default_factory=list)
    pinned: list[Object] = field(default_factory=list)
    """They are evicted too, but a volume keeps their replacements on this machine."""
    unmanaged: list[Object] = field(default_factory=list)
    """They stay, because no controller would create them again."""

    def warnings(self) -> list[str]:
        evicted = (*self.movable, *self.pinned)
        with_scratch = [pod for pod in evicted if any(map(_is_scratch, pod["spec"].get("volumes") or ()))]
        texts = {
            "cannot move because of its volume, and is down until the machine is back": self.pinned,
            "has no controller, so it is not evicted": self.unmanaged,
            "loses the data in its emptyDir or ephemeral volumes": with_scratch,
        }
        return [f"pod {key_of(pod)} {text}" for text, pods in texts.items() for pod in pods]


def _is_scratch(volume: Object) -> bool:
    return "emptyDir" in volume or "ephemeral" in volume


def plan_drain(pods: Sequence[Object], volumes: Sequence[Object], other_nodes: Sequence[Object]) -> DrainPlan:
    """`volumes` are the cluster's PersistentVolumes, and `other_nodes` the Nodes of all other machines."""
    volume_of = {
        (ref.get("namespace"), ref.get("name")): each for each in volumes if (ref := each["spec"].get("claimRef"))
    }

    def is_pinned(pod: Object) -> bool:
        claims = (
            each["persistentVolumeClaim"]
            for each in pod["spec"].get("volumes") or ()
            if "persistentVolumeClaim" in each
        )
        bound = filter(None, (volume_of.get((namespace_of(pod), claim["claimName"])) for claim in claims))
        return not all(_is_usable_on(volume, other_nodes) for volume in bound)

    plan = DrainPlan()
    for pod in pods:
        owner = controller_of(pod)
        if is_terminal(pod) or ANNOTATION_MIRROR_POD in annotations_of(pod) or (owner and owner["kind"] == "DaemonSet"):
            continue
        if owner is None:
            plan.unmanaged.append(pod)
        elif is_pinned(pod):
            plan.pinned.append(pod)
        else:
            plan.movable.append(pod)
    return plan


def _is_usable_on(volume: Object, nodes: Sequence[Object]) -> bool:
    required = (volume["spec"].get("nodeAffinity") or {}).get("required")
    return not required or any(matches_terms(required["nodeSelectorTerms"], node) for node in nodes)


def _workload_of(pod: Object) -> str:
    """The namespace and the uid that a pod shares with its replacement."""
    return f"{namespace_of(pod)}/{controller_uid_of(pod) or uid_of(pod)}"


class Workloads:
    def __init__(self, client: Client) -> None:
        self._client = client

    async def pods_on(self, machine: Machine) -> list[Object]:
        selectors = (f"spec.nodeName={node}" for node in machine.nodes)
        return [pod for each in selectors for pod in await list_all(self._client, POD, field_selector=each)]

    async def read_drain_plan(self, machine: Machine) -> DrainPlan:
        pods, volumes = await self.pods_on(machine), await list_all(self._client, PERSISTENT_VOLUME)
        nodes = await list_all(self._client, NODE) if volumes else []
        return plan_drain(pods, volumes, [each for each in nodes if name_of(each) not in machine.nodes])

    async def count_unready(self, machine: Machine) -> dict[str, int]:
        """For each workload with a pod on the machine, the number of its pods anywhere that are not ready."""
        workloads = {_workload_of(pod) for pod in await self.pods_on(machine) if is_active(pod)}
        counts = Counter(map(_workload_of, await self._unready_pods(workloads)))
        return {workload: counts[workload] for workload in workloads}

    async def newly_unready(self, before: Mapping[str, int]) -> list[str]:
        """Describes the pods of those workloads that have more unready ones than `count_unready` found. So a pod that
        was failing before the run does not hold it up."""
        pods = await self._unready_pods(before)
        counts = Counter(map(_workload_of, pods))
        worse = {workload for workload, count in counts.items() if count > before[workload]}
        return [f"pod {key_of(pod)} is not ready" for pod in pods if _workload_of(pod) in worse]

    async def _unready_pods(self, workloads: Collection[str]) -> list[Object]:
        found = []
        for namespace in sorted({each.partition("/")[0] for each in workloads}):
            pods = await list_all(self._client, POD, namespace)
            found += [pod for pod in pods if _workload_of(pod) in workloads and is_active(pod) and not is_ready(pod)]
        return found

    async def evict(self, machine: Machine) -> list[str]:
        """Asks once for each pod that may leave now. Describes those that are still there. Pinned pods go last, so that
        they are down for as short a time as possible."""
        plan, remaining = await self.read_drain_plan(machine), []
        for pod in plan.movable or plan.pinned:
            rejection = "" if is_deleting(pod) else await self._evict(pod)
            remaining.append(f"pod {key_of(pod)}: {rejection}" if rejection else f"pod {key_of(pod)} is terminating")
        return remaining

    async def _evict(self, pod: Object) -> str:
        """Returns the reason why a disruption budget does not allow it now, or ""."""
        eviction = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": name_of(pod), "namespace": namespace_of(pod)},
            "deleteOptions": {"preconditions": {"uid": uid_of(pod)}},
        }
        try:
            with suppress(NotFound, Conflict):  # it is gone, or has been replaced
                await self._client.create(POD, eviction, namespace_of(pod), name=name_of(pod), subresource="eviction")
        except TooManyRequests as error:
            return error.message
        return ""

    async def cordon(self, machine: Machine) -> None:
        for name in machine.nodes:
            node = await self._client.get(NODE, name)
            if not node["spec"].get("unschedulable"):
                await self._set_unschedulable(node, value=True)

    async def uncordon(self, machine: Machine) -> list[str]:
        """Uncordons the nodes that a rolling run has cordoned. Returns the names of those that stay cordoned."""
        others = []
        for name in machine.nodes:
            node = await self._client.get(NODE, name)
            if _is_cordoned_by_rolling(node):
                await self._set_unschedulable(node, value=None)
            elif node["spec"].get("unschedulable"):
                others.append(name)
        return others

    async def _set_unschedulable(self, node: Object, *, value: bool | None) -> None:
        """Raises Conflict if somebody has changed the Node, perhaps to cordon it."""
        patch = {"metadata": {"resourceVersion": node["metadata"]["resourceVersion"]}, "spec": {"unschedulable": value}}
        await self._client.patch(NODE, name_of(node), patch, field_manager=MANAGER)


def _is_cordoned_by_rolling(node: Object) -> bool:
    entries = node["metadata"].get("managedFields") or ()
    managers = {each["manager"] for each in entries if "f:unschedulable" in each.get("fieldsV1", {}).get("f:spec", {})}
    return managers == {MANAGER}
