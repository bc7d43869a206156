"""Plans how containers and pods end: preStop hooks, the order, SIGTERM, and the rest of the grace period at each step.

All containers of a pod share one grace period. Hooks run at once; sidecars then wait for the main containers, and for
the sidecars that were started after them, until that period is over (KEP-753). Nothing here does any I/O.
"""

from collections.abc import Iterator

from kajitori.api.meta import Object
from kajitori.api.objects.pods import ContainerKind
from kajitori.kubelet.pods.actions import Finish, PreStop, Report, StopContainer, StopSandbox, TearDown
from kajitori.kubelet.pods.plan import Plan
from kajitori.kubelet.pods.state import PodState, container_named, kind_of
from kajitori.kubelet.runtime.interface import ContainerRecord

GRACE_DEFAULT_S = 30.0
GRACE_OF_POD_MIN_S = 1.0
"""The least grace period, so that even a force deletion runs hooks and sends signals."""
STOP_MIN_S = 2.0
"""The least time between SIGTERM and SIGKILL, even when hooks and turns have used up the grace period."""


def spec_grace_s(pod: Object) -> float:
    grace = pod["spec"].get("terminationGracePeriodSeconds")
    return GRACE_DEFAULT_S if grace is None else float(grace)


def ending_grace_s(state: PodState) -> float:
    asked = state.pod["metadata"].get("deletionGracePeriodSeconds")
    if state.is_leaving and asked is not None:
        return max(GRACE_OF_POD_MIN_S, float(asked))
    if state.end and state.end.grace_s is not None:
        return max(GRACE_OF_POD_MIN_S, state.end.grace_s)
    return max(GRACE_OF_POD_MIN_S, spec_grace_s(state.pod))


def end(state: PodState, now_s: float, plan: Plan) -> None:
    """End the containers, then the sandbox, then the rest."""
    if state.ending_since_s is None:
        state.ending_since_s = now_s
    running = list(state.running())
    if running:
        kill_all(state, state.ending_since_s + ending_grace_s(state), plan, now_s)
        return
    if any(key.startswith("container ") or key in ("sandbox", "volumes") for key in state.busy):
        return
    ready = [sandbox for sandbox in state.sandboxes if sandbox.ready]
    if ready:
        plan.actions.append(StopSandbox(ready[0].id))
        return
    if not state.torn_down or (state.is_leaving and (state.sandboxes or state.containers)):
        plan.actions.append(TearDown(remove=state.is_leaving))
        return
    if state.is_leaving:
        plan.actions.append(Finish())


def kill_all(state: PodState, deadline_s: float, plan: Plan, now_s: float) -> None:
    running = {record.name: record for record in state.running()}
    for record in list(state.running()):
        waits = any(name in running for name in _before(state.spec, record.name))
        kill(state, record, deadline_s, "", plan, now_s, is_its_turn=not waits)


def _before(spec: Object, name: str) -> Iterator[str]:
    """The containers that must end before this one."""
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
    """Plan the next step in ending a container. Its deadline is only ever moved to an earlier time."""
    known_s = state.kill_deadlines_s.get(record.id)
    if known_s is None:
        plan.actions.append(Report("Normal", "Killing", message or f"Stopping container {record.name}", record.name))
    if known_s is None or deadline_s < known_s - GRACE_OF_POD_MIN_S / 2:
        known_s = state.kill_deadlines_s[record.id] = deadline_s
    left_s = known_s - now_s
    if left_s > 0:
        container = container_named(state.spec, record.name) or {}
        if (container.get("lifecycle") or {}).get("preStop") and record.id not in state.pre_stopped:
            plan.actions.append(PreStop(record.id, record.name, left_s))
            plan.wake(known_s)
            return
        if not is_its_turn:
            plan.wake(known_s)
            return
    plan.actions.append(StopContainer(record.id, record.name, max(left_s, STOP_MIN_S), known_s))
