"""Decides where a DaemonSet's pods are created and deleted, and which nodes an update reaches next. Pure."""

from collections.abc import Collection

from kajitori.api.meta import Object, name_of, status_of
from kajitori.controllers.daemonset.nodes import DaemonPods, NodeState, Plan, PodState
from kajitori.controllers.daemonset.strategy import is_rolling, limits_of

# Upstream's burst limit.
WRITES_PER_ROUND_MAX = 250


def plan(daemonset: Object, pods: DaemonPods, now_s: float, resting: Collection[str] = ()) -> Plan:
    """Return the pods to create and delete.

    A rolling update proceeds only when no node lacks a pod or has one too many. `resting` names the nodes that are in
    backoff, where a failed pod is not replaced yet.
    """
    result = Plan()
    for name in pods.nodes.select(lambda node: node.needs_care):
        care = pods.care_for(name, now_s, is_resting=name in resting)
        result.create += care.create
        result.delete += care.delete
        result.ended += care.ended
    if not result.create and not result.delete and is_rolling(daemonset):
        limits = limits_of(daemonset, pods.nodes.count(lambda node: node.is_wanted))
        result = _roll_with_surge(pods, limits.surge) if limits.surge else _roll_in_place(pods, limits.unavailable)
    # The pods beyond the burst limit wait for the next round, and so do the events about them.
    delete = result.delete[:WRITES_PER_ROUND_MAX]
    deleted_names = set(map(name_of, delete))
    ended = [pod for pod in result.ended if name_of(pod) in deleted_names]
    return Plan(result.create[:WRITES_PER_ROUND_MAX], delete, ended)


def _roll_in_place(pods: DaemonPods, unavailable_max: int) -> Plan:
    """Plan a step of a rolling update without surge: delete old pods, so that the next round replaces them.

    An available pod is deleted only while fewer than `unavailable_max` nodes lack an available pod.
    """

    def is_unavailable(node: NodeState) -> bool:
        takes_part = node.is_wanted or (node.exists and node.first is not None)
        return takes_part and not _is_available(node.new or node.old)

    # Replacing a pod that does not serve costs nothing.
    names = pods.nodes.select(lambda node: _is_outdated(node) and not _is_available(node.old))
    room = unavailable_max - pods.nodes.count(is_unavailable)
    if room > 0:
        names += pods.nodes.select(lambda node: _is_outdated(node) and _is_available(node.old))[:room]
    return Plan(delete=[pods.old_pod(name) for name in names])


def _roll_with_surge(pods: DaemonPods, surge_max: int) -> Plan:
    """Plan a step of a rolling update with `maxSurge`: create new pods beside the old ones.

    At most `surge_max` nodes run both, but an unavailable old pod gets its successor at once. On nodes that should no
    longer have a pod, old pods are deleted as far as the desired number stays available.
    """
    nodes = pods.nodes

    def outdated(*, wanted: bool, serving: bool) -> list[str]:
        return nodes.select(
            lambda node: _is_outdated(node) and (node.is_wanted, _is_available(node.old)) == (wanted, serving)
        )

    create = outdated(wanted=True, serving=False)
    room = surge_max - nodes.count(lambda node: node.exists and node.new is not None and node.old is not None)
    if room > 0:
        create += outdated(wanted=True, serving=True)[:room]
    delete_on = outdated(wanted=False, serving=False)
    # Available pods on unwanted nodes are deleted only while more pods are available than desired.
    serving = nodes.count(lambda node: node.exists and _is_available(node.old or node.new))
    spare = serving - nodes.count(lambda node: node.is_wanted)
    if spare > 0:
        delete_on += outdated(wanted=False, serving=True)[:spare]
    return Plan(create=create, delete=[pods.old_pod(name) for name in delete_on])


def _is_outdated(node: NodeState) -> bool:
    """Whether the node has a pod of an old revision, and no pod of the current one beside it."""
    return node.exists and node.old is not None and node.new is None


def _is_available(pod: PodState | None) -> bool:
    return pod is not None and pod.is_available


def next_status(daemonset: Object, pods: DaemonPods, collisions: int | None) -> Object:
    """Return the DaemonSet's new status.

    Each number counts nodes, not pods: a node with two pods counts once, by the state of its `first` pod. `collisions`
    becomes `collisionCount`.
    """
    count = pods.nodes.count
    desired = count(lambda node: node.is_wanted)
    available = count(lambda node: node.is_wanted and _is_available(node.first))
    status: Object = {
        "currentNumberScheduled": count(lambda node: node.is_wanted and node.first),
        "numberMisscheduled": count(lambda node: node.exists and not node.is_wanted and node.first),
        "desiredNumberScheduled": desired,
        "numberReady": count(lambda node: node.is_wanted and node.first and node.first.is_ready),
        "observedGeneration": daemonset["metadata"].get("generation", 0),
    }
    optional = {
        "updatedNumberScheduled": count(lambda node: node.is_wanted and node.first and node.first.is_current),
        "numberAvailable": available,
        "numberUnavailable": desired - available,
        "collisionCount": collisions,
    }
    # The server omits a pod count of 0 here, so a status that had one would always look changed.
    status |= {key: value for key, value in optional.items() if value}
    if status_of(daemonset).get("conditions"):
        status["conditions"] = daemonset["status"]["conditions"]
    return status
