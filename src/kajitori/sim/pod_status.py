"""The next status of a simulated pod, as a kubelet would report it. Pure.

The next status follows from the present one, so that another process can take over a pod.
"""

from collections.abc import Sequence
from typing import NamedTuple

from kajitori.api.meta import Object, condition_of, is_deleting, status_of
from kajitori.api.objects.pod_phase import next_phase
from kajitori.api.objects.pods import TERMINAL, ContainerKind, is_sidecar, is_terminal
from kajitori.api.objects.resource_claims import FAILED_PREPARE
from kajitori.api.times import parse_timestamp, timestamp
from kajitori.api.well_known import NO_SANDBOX, REASON_SANDBOX, SANDBOX_STOPPED
from kajitori.client.events import NORMAL, WARNING
from kajitori.sim.behaviour import DEFAULT, Behaviour
from kajitori.sim.containers import Container, Event, Turn
from kajitori.sim.pods import closed_gate, is_of_job
from kajitori.sim.references import NOTHING, Missing
from kajitori.upstream.features import is_at_least

RESIZE_PENDING = "PodResizePending"
_DEADLINE = {"reason": "DeadlineExceeded", "message": "Pod was active on the node longer than the specified deadline"}
_LISTS = {
    "initContainers": "initContainerStatuses",
    "containers": "containerStatuses",
    "ephemeralContainers": "ephemeralContainerStatuses",
}
_AT_ONCE = Event(
    NORMAL,
    "Simulated",
    "The pod succeeded immediately because its restartPolicy is not Always and it has no port or probe. "
    "To keep it running, add a rule with runsFor to the ConfigMap kube-system/simulated-pods",
)


class PodInputs(NamedTuple):
    """The facts outside a pod on which its status depends."""

    host_ip: str
    pod_ip: str
    behaviour: Behaviour = DEFAULT
    missing: Missing = NOTHING
    resize_rejection: tuple[str, str] | None = None
    """The reason and the message, if the node has no capacity for the resources in the spec."""


class Next(NamedTuple):
    status: Object
    """The `status` of a strategic merge patch; empty if nothing changes."""
    due_s: float | None = None
    """When the pod needs its next step."""
    events: Sequence[Event] = ()


def next_status(pod: Object, around: PodInputs, now_s: float) -> Next:
    if is_terminal(pod):
        return Next({})
    old = status_of(pod)
    turn = Turn(pod, around.behaviour, around.missing, now_s, resizes=around.resize_rejection is None)
    inits, mains, extras = groups = [_containers(turn, field) for field in _LISTS]
    began_s = parse_timestamp(old["startTime"]) if old.get("startTime") else now_s
    deadline_s = pod["spec"].get("activeDeadlineSeconds")
    status: Object = {}
    if is_deleting(pod):
        if any("running" in each.state for each in mains) and not turn.is_due(_stopped_s(pod, around.behaviour)):
            return Next({}, turn.deadlines_s[0])
        has_failed = True
    elif deadline_s and turn.is_due(began_s + deadline_s):
        has_failed, status = True, dict(_DEADLINE)
        turn.events.append(Event(NORMAL, _DEADLINE["reason"], _DEADLINE["message"]))
    else:
        _advance(turn, inits, mains, extras, began_s)
        has_failed = False
    # A simulated pod keeps its first sandbox, and its last containers end together with it.
    progress = [each.progress for each in mains]
    phase = next_phase(old.get("phase", ""), progress, is_initialized=True, has_failed=has_failed, is_in_use=False)
    if phase in TERMINAL:
        turn.deadlines_s.clear()
        for each in (*inits, *mains, *extras):
            each.kill()
    if phase == "Succeeded" and around.behaviour.runs_s is None and not is_of_job(pod):
        turn.events.append(_AT_ONCE)
    status |= {"phase": phase, "observedGeneration": pod["metadata"].get("generation")}
    status |= {
        name: [each.status for each in group] for name, group in zip(_LISTS.values(), groups, strict=True) if group
    }
    if not old.get("startTime"):
        status |= {"hostIP": around.host_ip, "hostIPs": [{"ip": around.host_ip}], "startTime": timestamp(now_s)}
    if not old.get("podIP"):
        address = around.host_ip if pod["spec"].get("hostNetwork") else around.pod_ip
        status |= {"podIP": address, "podIPs": [{"ip": address}]}
    if (whole := pod["spec"].get("resources")) and turn.resizes:
        status |= {"resources": whole, "allocatedResources": whole.get("requests")}
    changed = {name: value for name, value in status.items() if old.get(name) != value}
    if conditions := _changed_conditions(pod, _conditions(pod, phase, inits, mains, around), timestamp(now_s)):
        changed["conditions"] = conditions
    return Next(changed, min(turn.deadlines_s, default=None), turn.events)


def _containers(turn: Turn, field: str) -> list[Container]:
    if not (specs := turn.pod["spec"].get(field)):
        return []
    reported = {each["name"]: each for each in status_of(turn.pod).get(_LISTS[field]) or ()}
    return [Container(turn, spec, _kind(field, spec), reported.get(spec["name"])) for spec in specs]


def _kind(field: str, spec: Object) -> ContainerKind:
    if field == "initContainers":
        return ContainerKind.SIDECAR if is_sidecar(spec) else ContainerKind.INIT
    return ContainerKind.MAIN if field == "containers" else ContainerKind.EPHEMERAL


def _stopped_s(pod: Object, behaviour: Behaviour) -> float:
    """When the containers of a deleted pod have ended. Its deletionTimestamp is the end of its grace period."""
    if not behaviour.stops_s:
        return 0.0
    last_s = parse_timestamp(pod["metadata"]["deletionTimestamp"])
    return min(last_s, last_s - (pod["metadata"].get("deletionGracePeriodSeconds") or 0) + behaviour.stops_s)


def _advance(
    turn: Turn, inits: list[Container], mains: list[Container], extras: list[Container], began_s: float
) -> None:
    """Volumes come first, then the init containers in their order, then all others."""
    has_begun = any(each.status.get("containerID") or "running" in each.state for each in (*inits, *mains))
    may_start = has_begun or (turn.is_due(began_s + turn.behaviour.starts_s) and not turn.missing.blocks_sandbox)
    if not has_begun and turn.missing.volume:
        turn.events.append(Event(WARNING, "FailedMount", turn.missing.volume))
    elif not has_begun and turn.missing.devices:
        turn.events.append(Event(WARNING, FAILED_PREPARE, turn.missing.devices))
    is_initialized = any(each.status.get("containerID") for each in mains)
    for each in (*inits, *mains, *extras):
        if may_start:
            each.advance()
        else:
            each.wait("PodInitializing" if inits else "ContainerCreating")
        if each.kind in (ContainerKind.INIT, ContainerKind.SIDECAR) and not is_initialized:
            may_start = bool(each.status.get("ready"))


def _conditions(
    pod: Object, phase: str, inits: list[Container], mains: list[Container], around: PodInputs
) -> dict[str, tuple[bool, str, str]]:
    """The status, reason and message of a kubelet's conditions, by type."""
    true = (True, "", "")
    sidecars = [each for each in inits if each.kind is ContainerKind.SIDECAR]
    initialized = containers = true
    if not any(each.status.get("containerID") for each in mains) and (names := _unready(inits)):
        initialized = (False, "ContainersNotInitialized", f"containers with incomplete status: [{names}]")
    if phase == "Succeeded":
        initialized, containers = (True, "PodCompleted", ""), (False, "PodCompleted", "")
    elif phase == "Failed":
        containers = (False, "PodFailed", "")
    elif names := _unready([*sidecars, *mains]):
        containers = (False, "ContainersNotReady", f"containers with unready status: [{names}]")
    ready = containers
    if containers is true and (gate := closed_gate(pod)):
        message = f'corresponding condition of pod readiness gate "{gate}" does not exist.'
        ready = (False, "ReadinessGatesNotReady", message)
    has_sandbox = phase == "Running" or (phase == "Pending" and not around.missing.blocks_sandbox)
    found = {
        "PodReadyToStartContainers": (has_sandbox, "", ""),
        "Initialized": initialized,
        "Ready": ready,
        "ContainersReady": containers,
        "PodScheduled": true,
    }
    if not has_sandbox and is_at_least(37):
        why = SANDBOX_STOPPED if phase in TERMINAL else NO_SANDBOX
        found["PodReadyToStartContainers"] = (False, REASON_SANDBOX, why)
    if around.resize_rejection is not None and phase not in TERMINAL:
        found[RESIZE_PENDING] = (True, *around.resize_rejection)
    return found


def _unready(containers: list[Container]) -> str:
    return " ".join([each.spec["name"] for each in containers if not each.status.get("ready")])


def _changed_conditions(pod: Object, wanted: dict[str, tuple[bool, str, str]], now: str) -> list[Object]:
    """The entries of a strategic merge patch, which merges conditions by type. A condition without observedGeneration
    counts as of the status's generation."""
    changed: list[Object] = []
    for kind, (holds, reason, message) in wanted.items():
        old = condition_of(pod, kind) or {}
        new = {"status": str(holds), "reason": reason or None, "message": message or None}
        if "observedGeneration" in old:
            new["observedGeneration"] = pod["metadata"].get("generation")
        if fields := {name: value for name, value in new.items() if old.get(name) != value}:
            changed.append({"type": kind, **fields, **({"lastTransitionTime": now} if "status" in fields else {})})
    if RESIZE_PENDING not in wanted and condition_of(pod, RESIZE_PENDING) is not None:
        changed.append({"type": RESIZE_PENDING, "$patch": "delete"})
    return changed
