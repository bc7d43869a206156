"""Decides where a DaemonSet's pods are created and deleted, and which nodes an update reaches next. Pure."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from kajitori.api.meta import Object, is_deleting, labels_of, name_of
from kajitori.api.objects.pods import is_ready, is_terminal, phase
from kajitori.api.well_known import LABEL_CONTROLLER_REVISION_HASH
from kajitori.controllers.daemonset.placement import by_node, fit
from kajitori.controllers.pods import is_available
from kajitori.controllers.replicas import resolve

# Upstream's burst limit.
WRITES_PER_ROUND_MAX = 250


@dataclass(slots=True)
class Plan:
    create: list[str] = field(default_factory=list)
    """Names of the nodes that get a pod."""
    delete: list[Object] = field(default_factory=list)
    ended: list[Object] = field(default_factory=list)
    """The pods in `delete` that ended by themselves."""


def plan(
    daemonset: Object,
    nodes: Sequence[Object],
    pods: Iterable[Object],
    digest: str,
    now_s: float,
    resting: Collection[str] = (),
) -> Plan:
    """Give every node its pod first; the update continues only when none is missing.

    On `resting` nodes (by name) a failed pod is kept for now, because a replacement would fail as fast.
    """
    result = Plan()
    placed = by_node(pod for pod in pods if not (is_deleting(pod) and is_terminal(pod)))
    for node in nodes:
        mine = placed.get(name_of(node), [])
        _manage(daemonset, node, mine, digest, now_s, result, is_resting=name_of(node) in resting)
    known = {name_of(node) for node in nodes}
    for name, stray in placed.items():
        # A pod that was never bound, and whose node was deleted, would wait for ever.
        if name not in known:
            result.delete += [p for p in stray if not is_deleting(p) and not p["spec"].get("nodeName")]
    if not result.create and not result.delete and _strategy(daemonset) == "RollingUpdate":
        _roll(daemonset, nodes, placed, digest, now_s, result)
    result.create = result.create[:WRITES_PER_ROUND_MAX]
    result.delete = result.delete[:WRITES_PER_ROUND_MAX]
    now_deleted = {id(pod) for pod in result.delete}
    result.ended = [pod for pod in result.ended if id(pod) in now_deleted]
    return result


def _strategy(daemonset: Object) -> str:
    return (daemonset["spec"].get("updateStrategy") or {}).get("type") or "RollingUpdate"


def _limits(daemonset: Object, wanted: int) -> tuple[int, int]:
    """maxUnavailable and maxSurge in pods; never both zero."""
    rolling = (daemonset["spec"].get("updateStrategy") or {}).get("rollingUpdate") or {}
    unavailable = resolve(rolling.get("maxUnavailable", 1), wanted, up=True)
    surge = resolve(rolling.get("maxSurge", 0), wanted, up=True)
    return (1 if unavailable == 0 and surge == 0 else unavailable), surge


def _surges(daemonset: Object) -> bool:
    return _strategy(daemonset) == "RollingUpdate" and _limits(daemonset, 1)[1] > 0


def _is_available(daemonset: Object, pod: Object, now_s: float) -> bool:
    return is_available(pod, daemonset["spec"].get("minReadySeconds") or 0, now_s)


def _is_current(pod: Object, digest: str) -> bool:
    return labels_of(pod).get(LABEL_CONTROLLER_REVISION_HASH) == digest


def _manage(
    daemonset: Object, node: Object, pods: list[Object], digest: str, now_s: float, result: Plan, *, is_resting: bool
) -> None:
    may_start, may_stay = fit(daemonset["spec"]["template"], node)
    staying = [p for p in pods if not is_deleting(p)]
    if not may_stay:
        result.delete += staying
        return
    ended = [p for p in staying if is_terminal(p)]
    running = [p for p in staying if not is_terminal(p)]
    going = [p for p in ended if phase(p) == "Succeeded" or not is_resting]
    result.delete += going
    result.ended += going
    # While an old pod terminates, a new one may start only if the update allows two pods on a node.
    if may_start and not running and not ended and (not pods or _surges(daemonset)):
        result.create.append(name_of(node))
    if len(running) > 1:
        result.delete += _superfluous(daemonset, running, digest, now_s)


def _superfluous(daemonset: Object, running: list[Object], digest: str, now_s: float) -> list[Object]:
    """Surplus pods of a node. Only a surge allows two: an old pod that serves, until the new one does."""
    if not _surges(daemonset):
        return running[1:]
    new = [p for p in running if _is_current(p, digest)]
    old = [p for p in running if not _is_current(p, digest)]
    if new and old and (not is_ready(old[0]) or _is_available(daemonset, new[0], now_s)):
        return [*old, *new[1:]]
    return [*old[1:], *new[1:]]


@dataclass(frozen=True, slots=True)
class State:
    """One node as an update sees it, with at most one new and one old pod."""

    node: str
    wanted: bool
    new: Object | None
    old: Object | None


def _roll(
    daemonset: Object,
    nodes: Sequence[Object],
    placed: Mapping[str, list[Object]],
    digest: str,
    now_s: float,
    result: Plan,
) -> None:
    states = []
    for node in nodes:
        wanted, pods = fit(daemonset["spec"]["template"], node)[0], placed.get(name_of(node), [])
        staying = [p for p in pods if not is_deleting(p)]
        new = next((p for p in staying if _is_current(p, digest)), None)
        old = next((p for p in staying if not _is_current(p, digest)), None)
        if wanted or pods:
            states.append(State(name_of(node), wanted, new, old))
    unavailable_max, surge_max = _limits(daemonset, sum(state.wanted for state in states))
    if surge_max:
        _roll_with_surge(daemonset, states, surge_max, now_s, result)
    else:
        _roll_in_place(daemonset, states, unavailable_max, now_s, result)


def _roll_in_place(daemonset: Object, states: list[State], most: int, now_s: float, result: Plan) -> None:
    unavailable = 0
    broken: list[Object] = []
    serving: list[Object] = []
    for state in states:
        if state.new is not None:
            unavailable += not _is_available(daemonset, state.new, now_s)
        elif state.old is None:
            unavailable += 1
        elif _is_available(daemonset, state.old, now_s):
            serving.append(state.old)
        else:
            # The pod does not serve, so replacing it costs nothing.
            unavailable += 1
            broken.append(state.old)
    result.delete += broken + serving[: max(0, most - unavailable)]


def _roll_with_surge(daemonset: Object, states: list[State], most: int, now_s: float, result: Plan) -> None:
    """Start new pods beside old ones. On unwanted nodes, old pods are deleted when enough others serve."""
    surging = sum(state.new is not None and state.old is not None for state in states)
    serving = sum(pod is not None and _is_available(daemonset, pod, now_s) for s in states for pod in (s.old or s.new,))
    spare = max(0, serving - sum(state.wanted for state in states))
    room = max(0, most - surging)
    for state in states:
        if state.old is None or state.new is not None:
            continue
        is_serving = _is_available(daemonset, state.old, now_s)
        if not state.wanted:
            if not is_serving or spare:
                result.delete.append(state.old)
                spare -= is_serving
        elif not is_serving:
            result.create.append(state.node)
        elif room:
            result.create.append(state.node)
            room -= 1


def status_of(
    daemonset: Object,
    nodes: Sequence[Object],
    pods: Iterable[Object],
    digest: str,
    collisions: int | None,
    now_s: float,
) -> Object:
    """Count the nodes. The older of two pods represents its node: an update is complete only when that pod is gone."""
    placed = by_node(pod for pod in pods if not (is_deleting(pod) and is_terminal(pod)))
    desired = scheduled = misplaced = ready = updated = available = 0
    for node in nodes:
        mine = placed.get(name_of(node), [])
        if not fit(daemonset["spec"]["template"], node)[0]:
            misplaced += bool(mine)
            continue
        desired += 1
        if not mine:
            continue
        scheduled += 1
        ready += is_ready(mine[0])
        available += _is_available(daemonset, mine[0], now_s)
        updated += _is_current(mine[0], digest)
    status: Object = {
        "currentNumberScheduled": scheduled,
        "numberMisscheduled": misplaced,
        "desiredNumberScheduled": desired,
        "numberReady": ready,
        "observedGeneration": daemonset["metadata"].get("generation", 0),
    }
    optional = {
        "updatedNumberScheduled": updated,
        "numberAvailable": available,
        "numberUnavailable": desired - available,
        "collisionCount": collisions,
    }
    status |= {key: value for key, value in optional.items() if value}
    if (daemonset.get("status") or {}).get("conditions"):
        status["conditions"] = daemonset["status"]["conditions"]
    return status
