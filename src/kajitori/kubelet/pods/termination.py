"""Plans how containers and pods end: preStop hooks, the order, SIGTERM, and the rest of the grace period at each step.

All containers of a pod share one grace period. Hooks run at once; sidecars then wait for the main containers, and for
the sidecars that were started after them, until that period is over (KEP-753). Nothing here does any I/O.
"""

from collections.abc import Iterator

from kajitori.api.meta import Object, status_of
from kajitori.api.objects.pods import ContainerKind
from kajitori.kubelet.pods.actions import (
    CreateSandbox,
    Finish,
    MountVolume,
    PreStop,
    RefreshVolume,
    Report,
    StopContainer,
    StopSandbox,
    TearDown,
)
from kajitori.kubelet.pods.holdings import EVICTIONS, FREED_WHEN_EVICTED, FREED_WHEN_FINISHED, Holding
from kajitori.kubelet.pods.plan import Plan
from kajitori.kubelet.pods.state import PodState, container_named, kind_of
from kajitori.kubelet.runtime.interface import ContainerRecord

GRACE_DEFAULT_S = 30.0
GRACE_OF_POD_MIN_S = 1.0
"""The least grace period, so that even a force deletion runs hooks and sends signals."""
STOP_MIN_S = 2.0
"""The least time between SIGTERM and SIGKILL, even if a preStop hook or other containers used up the grace period."""


def spec_grace_s(pod: Object) -> float:
    """The pod's `terminationGracePeriodSeconds`."""
    grace = pod["spec"].get("terminationGracePeriodSeconds")
    return GRACE_DEFAULT_S if grace is None else float(grace)


def ending_grace_s(state: PodState) -> float:
    """The grace period of the pod's end: that of its deletion, or else of its eviction, or else of its spec."""
    asked = state.pod["metadata"].get("deletionGracePeriodSeconds")
    if state.is_leaving and asked is not None:
        return max(GRACE_OF_POD_MIN_S, float(asked))
    if state.end and state.end.grace_s is not None:
        return max(GRACE_OF_POD_MIN_S, state.end.grace_s)
    return max(GRACE_OF_POD_MIN_S, spec_grace_s(state.pod))


def end(state: PodState, now_s: float, plan: Plan) -> None:
    """Plan the next step in ending a pod: stop its containers, then its sandbox, then release its resources."""
    if state.ending_since_s is None:
        state.ending_since_s = now_s
        state.was_initializing = any(kind_of(state.spec, run.name) is ContainerKind.INIT for run in state.running())
    if any(state.running()):
        kill_all(state, state.ending_since_s + ending_grace_s(state), plan, now_s)
        return
    if _is_setting_up(state):
        # Anything that such an action makes after the tear-down would stay for ever.
        return
    unstopped = [sandbox for sandbox in state.sandboxes if state.holds_network(sandbox)]
    if unstopped:
        plan.actions.append(StopSandbox(unstopped[0].id))
    elif holdings := left_to_free(state):
        plan.actions.append(TearDown(holdings))
    elif state.is_leaving:
        plan.actions.append(Finish())


def _is_setting_up(state: PodState) -> bool:
    """Whether an action is in progress that makes a container, a sandbox or the content of a volume."""
    set_up_keys = {CreateSandbox.key}
    for volume in state.spec.get("volumes") or ():
        set_up_keys |= {MountVolume(volume["name"]).key, RefreshVolume(volume["name"]).key}
    return state.may_run_something or any(key in state.busy for key in set_up_keys)


def left_to_free(state: PodState) -> tuple[Holding, ...]:
    """Return the resources (volumes, cgroup, logs and so on) that an ended pod must still release."""
    reason = state.end.reason if state.end else status_of(state.pod).get("reason")
    frees_everything = state.is_leaving or state.is_reclaimed or reason in EVICTIONS
    due = FREED_WHEN_EVICTED if frees_everything else FREED_WHEN_FINISHED
    # The runtime may list a container only after the others were removed, if its start was cancelled.
    freed = state.freed - {Holding.CONTAINERS} if state.sandboxes or state.containers else state.freed
    return tuple(holding for holding in due if holding not in freed)


def kill_all(state: PodState, deadline_s: float, plan: Plan, now_s: float) -> None:
    """Plan the next step in ending each running container, with sidecars last."""
    running = {record.name for record in state.running()}
    for record in state.running():
        if state.is_stopped_by_its_start(record):  # after a failed postStart hook, it is being stopped already
            continue
        waits_for_others = any(name in running for name in containers_to_stop_before(state.spec, record.name))
        kill(state, record, deadline_s, "", plan, now_s, is_its_turn=not waits_for_others)


def containers_to_stop_before(spec: Object, name: str) -> Iterator[str]:
    """The containers that must end before this one."""
    # Only sidecars wait: for the main containers, and for the sidecars that were started after them.
    if kind_of(spec, name) is not ContainerKind.SIDECAR:
        return
    yield from (container["name"] for container in spec["containers"])
    inits = [container["name"] for container in spec.get("initContainers") or ()]
    later = inits[inits.index(name) + 1 :]
    yield from (other for other in later if kind_of(spec, other) is ContainerKind.SIDECAR)


def kill(
    state: PodState,
    record: ContainerRecord,
    deadline_s: float,
    message: str,
    plan: Plan,
    now_s: float,
    *,
    is_its_turn: bool = True,
) -> None:
    """Plan the next step in stopping a container: its preStop hook, then SIGTERM, with SIGKILL at `deadline_s`.

    A later call can only move the deadline to an earlier time. `is_its_turn` is false for a sidecar that must wait for
    other containers to exit; it then gets SIGTERM only at the deadline. `message` is for the Killing event.
    """
    kill_at_s = state.kill_deadlines_s.get(record.id)
    if kill_at_s is None:
        plan.actions.append(Report("Normal", "Killing", message or f"Stopping container {record.name}", record.name))
    # An earlier deadline sends the signal again, which is not worth it for a difference of half a second or less.
    if kill_at_s is None or deadline_s < kill_at_s - GRACE_OF_POD_MIN_S / 2:
        kill_at_s = state.kill_deadlines_s[record.id] = deadline_s
    left_s = kill_at_s - now_s
    if left_s > 0:
        container = container_named(state.spec, record.name) or {}
        if (container.get("lifecycle") or {}).get("preStop") and record.id not in state.pre_stopped:
            plan.actions.append(PreStop(record.id, record.name, left_s))
            plan.wake(kill_at_s)
            return
        if not is_its_turn:
            plan.wake(kill_at_s)
            return
    plan.actions.append(StopContainer(record.id, record.name, max(left_s, STOP_MIN_S), kill_at_s))
