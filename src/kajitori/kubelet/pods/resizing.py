"""Compares the CPU and memory of running containers (KEP-1287): the amounts applied, those wanted, and those that the
node can give."""

import json
from collections.abc import Iterable, Mapping

from kajitori.api.meta import Object
from kajitori.api.objects.pods import amount, pod_requests
from kajitori.api.values.quantity import value
from kajitori.kubelet.pods.granted import as_reported
from kajitori.kubelet.pods.state import PodState, container_named, reported_containers
from kajitori.kubelet.runtime import labels
from kajitori.kubelet.runtime.interface import ContainerRecord

RESIZABLE = ("cpu", "memory")
DEFERRED = "Deferred"
Amounts = dict[str, dict[str, str]]
"""Amounts of CPU and memory, under `limits` and `requests`; those of the whole pod are under `pod limits` and `pod
requests`."""


def resizable(pod: Object, container: Object) -> Amounts:
    """The amounts for a container: its own, and its pod's, which hold where it has none (KEP-5419)."""
    found = {}
    for owner, prefix in ((container, ""), (pod["spec"], "pod ")):
        for side in ("limits", "requests"):
            reported = (owner.get("resources") or {}).get(side) or {}
            if amounts := {name: str(reported[name]) for name in RESIZABLE if name in reported}:
                found[prefix + side] = amounts
    return found


def note(pod: Object, container: Object) -> str:
    """The amounts as the note that is written on a container when it is made."""
    return json.dumps(resizable(pod, container), sort_keys=True)


def amounts_in_force(pod: Object) -> dict[str, Amounts]:
    """The amounts that an earlier agent has given to running containers, by their ids. Their notes may be older."""
    shown = as_reported(pod, in_force=True)
    return {
        entry["containerID"].partition("://")[2]: resizable(shown, container)
        for entry in reported_containers(pod)
        if "running" in entry["state"] and "resources" in entry
        if (container := container_named(shown["spec"], entry["name"])) is not None
    }


def applied(record: ContainerRecord, remembered: Mapping[str, Amounts]) -> Amounts | None:
    """The amounts that a running container has; None for one that was made without a note."""
    if record.id in remembered:
        return remembered[record.id]
    text = record.annotations.get(labels.CONTAINER_RESOURCES)
    if not text:
        return None
    found: Amounts = json.loads(text)
    return found


def _same(left: Amounts, right: Amounts) -> bool:
    def counted(amounts: Amounts) -> dict[tuple[str, str], int]:
        return {(side, name): amount(name, text) for side, found in amounts.items() for name, text in found.items()}

    return counted(left) == counted(right)


def differs(pod: Object, container: Object, record: ContainerRecord, remembered: Mapping[str, Amounts]) -> bool:
    have = applied(record, remembered)
    return have is not None and not _same(have, resizable(pod, container))


def outdated_amounts(state: PodState) -> dict[str, Amounts]:
    """The amounts of the running containers that a resize has not reached yet, by container name."""
    found = {}
    for record in state.running():
        container, have = container_named(state.spec, record.name), applied(record, state.resized)
        if container is not None and have is not None and differs(state.pod, container, record, state.resized):
            found[record.name] = have
    return found


def in_force(resources: Object | None, have: Amounts | None, prefix: str = "") -> Object:
    """`resources` with the CPU and memory of `have`: a container's own, or its pod's where `prefix` is "pod "."""
    found = {}
    for side in ("limits", "requests"):
        amounts = (resources or {}).get(side) or {}
        if have is not None:
            fixed = {name: text for name, text in amounts.items() if name not in RESIZABLE}
            amounts = fixed | (have.get(prefix + side) or {})
        if amounts:
            found[side] = amounts
    return found


def needs_restart(pod: Object, container: Object, have: Amounts) -> bool:
    """Whether the container's resizePolicy requires a restart for a resource that changes. Where the container has no
    limit, its pod's counts as its own."""
    now, then = _in_force(resizable(pod, container)), _in_force(have)
    changed = {name for side, name in now.keys() | then.keys() if now.get((side, name)) != then.get((side, name))}
    policies = container.get("resizePolicy") or ()
    return any(p["resourceName"] in changed and p.get("restartPolicy") == "RestartContainer" for p in policies)


def _in_force(amounts: Amounts) -> dict[tuple[str, str], int]:
    limits = (amounts.get("pod limits") or {}) | (amounts.get("limits") or {})
    sides = {"limits": limits, "requests": amounts.get("requests") or {}}
    return {(side, name): amount(name, text) for side, found in sides.items() for name, text in found.items()}


def shrinks_memory(have: Amounts | None, want: Amounts, side: str = "limits") -> bool:
    """Whether a memory limit is added or lowered."""
    new, old = (value((each.get(side) or {}).get("memory", "0")) for each in (want, have or {}))
    return bool(new) and (not old or new < old)


def exceeded(wanted: Mapping[str, tuple[int, int]]) -> str:
    """Why memory limits cannot be lowered, "" when they can: the kernel would kill processes that exceed them. `wanted`
    has the new limit and the usage in bytes by the limit's owner; a limit of 0 is none."""
    found = [
        f"attempting to set {owner} memory limit ({limit}) below current usage ({used})"
        for owner, (limit, used) in wanted.items()
        if limit and used >= limit
    ]
    listed = f"[{', '.join(found)}]" if len(found) > 1 else "".join(found)
    return f"cannot decrease memory limits: {listed}" if found else ""


def rejected(pod: Object, others: Iterable[Object], allocatable: Mapping[str, str]) -> tuple[str, str] | None:
    """Why the node cannot give the resources that the pod now requests: what it is out of, and the message of the pod's
    condition. The API server rejects what the node could never give."""
    wanted = pod_requests(pod)
    used: dict[str, int] = dict.fromkeys(RESIZABLE, 0)
    for other in others:
        needs = pod_requests(other)
        for name in RESIZABLE:
            used[name] += needs.get(name, 0)
    for name in RESIZABLE:
        capacity, need = amount(name, allocatable.get(name, "0")), wanted.get(name, 0)
        if need + used[name] > capacity:
            amounts = f"requested: {need}, used: {used[name]}, capacity: {capacity}"
            return f"OutOf{name}", f"Node didn't have enough resource: {name}, {amounts}"
    return None
