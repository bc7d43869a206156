"""The scheduler's state as text for the log, for finding out why it decides as it does. The format is upstream's."""

from collections.abc import Iterable, Iterator, Mapping

from kajitori.api.meta import name_of, status_of, uid_of
from kajitori.scheduler.framework import Cluster
from kajitori.scheduler.model.node_table import BASIC_RESOURCES, Column
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.state import SchedulerState
from kajitori.scheduler.watches import Watches

_LISTED_MAX = 100
"""Entries listed of each mismatch; there should be none at all."""


def dump(state: SchedulerState, watches: Watches) -> Iterator[str]:
    """Yields entries of bounded size, so that other tasks can run between them."""
    yield from _mismatches(state, watches)
    for name in [*state.cluster.nodes.names, *state.cluster.nodes.orphans]:
        yield f"Dump of cached NodeInfo: {_node(name, state.cluster)}"
    count = state.queue.pending()
    unschedulable = count["unschedulable"] + count["gated"]
    summary = f"activeQ:{count['active']}; backoffQ:{count['backoff']}; unschedulablePods:{unschedulable}"
    yield f"Dump of scheduling queue: {summary}"
    for pod in state.queue.waiting():
        yield f"Dump of scheduling queue: {_pod(pod)}"


def _mismatches(state: SchedulerState, watches: Watches) -> Iterator[str]:
    """Differences between the objects that the watches brought and those that decisions use."""
    nodes = state.cluster.nodes
    yield from _mismatch("Nodes", {name_of(node) for node in watches.nodes.list()}, set(nodes.names))
    counted = {uid for there in (*nodes.pods, *nodes.orphans.values()) for uid in there}
    counted |= {pod.uid for pod in state.queue.waiting()}
    yield from _mismatch("Pods", {uid_of(pod) for pod in watches.pods.list() if state.concerns(pod)}, counted)


def _mismatch(what: str, actual: set[str], known: set[str]) -> Iterator[str]:
    missed, redundant = sorted(actual - known), sorted(known - actual)
    if missed or redundant:
        yield f"Cache mismatch: missed{what}={missed[:_LISTED_MAX]} redundant{what}={redundant[:_LISTED_MAX]}"


def _node(name: str, cluster: Cluster) -> str:
    nodes, row = cluster.nodes, cluster.nodes.row(name)
    pods = list((nodes.orphans.get(name, {}) if row is None else nodes.pods[row]).values())
    nominated = cluster.nominated.on(name)
    lines = [
        f"Node name: {name}",
        f"Deleted: {str(row is None).lower()}",
        f"Requested Resources: {_resources(nodes.requested, row)}",
        f"Allocatable Resources:{_resources(nodes.allocatable, row)}",
        f"Scheduled Pods(number: {len(pods)}):",
        *map(_pod, pods),
    ]
    if nominated:
        lines += [f"Nominated Pods(number: {len(nominated)}):", *map(_pod, nominated)]
    return "\n".join(lines)


def _resources(columns: Mapping[str, Column], row: int | None) -> str:
    amounts = {resource: 0 if row is None else column.item(row) for resource, column in columns.items()}
    cpu, memory, storage, pods = (amounts[resource] for resource in BASIC_RESOURCES)
    others: Iterable[str] = sorted(columns.keys() - set(BASIC_RESOURCES))
    scalar = " ".join(f"{resource}:{amounts[resource]}" for resource in others if amounts[resource])
    return (
        f"&{{MilliCPU:{cpu} Memory:{memory} EphemeralStorage:{storage} AllowedPodNumber:{pods} "
        f"ScalarResources:map[{scalar}]}}"
    )


def _pod(pod: PodView) -> str:
    status = status_of(pod.document)
    return (
        f"name: {pod.name}, namespace: {pod.namespace}, uid: {pod.uid}, phase: {status.get('phase', '')}, "
        f"nominated node: {status.get('nominatedNodeName') or ''}"
    )
