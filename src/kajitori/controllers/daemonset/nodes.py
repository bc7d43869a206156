"""Decides what one node needs, and keeps the summary of a DaemonSet's pods by node. Pure."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from kajitori.api.meta import Object, is_deleting, labels_of, name_of
from kajitori.api.objects.pods import is_ready, is_terminal, node_name, phase
from kajitori.api.well_known import LABEL_CONTROLLER_REVISION_HASH
from kajitori.controllers.daemonset.placement import fit, node_of
from kajitori.controllers.daemonset.strategy import surges
from kajitori.controllers.pods import is_available, min_ready_s_of
from kajitori.controllers.tally import Tally


@dataclass(slots=True)
class Plan:
    create: list[str] = field(default_factory=list)
    """Names of the nodes that get a pod."""
    delete: list[Object] = field(default_factory=list)
    ended: list[Object] = field(default_factory=list)
    """The pods in `delete` that ended by themselves."""


class PodState(NamedTuple):
    is_current: bool
    is_ready: bool
    is_available: bool


class NodeState(NamedTuple):
    """The facts about one node that the rolling update and the DaemonSet's status need."""

    exists: bool
    is_wanted: bool
    """Whether the node should have a pod."""
    needs_care: bool
    """Whether a pod must be created or deleted, regardless of any update."""
    first: PodState | None
    """The pod that represents the node in the status. Of two it is the older, so an update lasts until that is gone."""
    new: PodState | None
    old: PodState | None
    """The first pod of the current revision, and of any other, that is not being deleted."""


class DaemonPods:
    """The pods of one DaemonSet, and the state of each node. Call `evaluate` before you read `nodes`."""

    def __init__(self, daemonset: Object, find_node: Callable[[str], Object | None], node_names: Iterable[str]) -> None:
        self._daemonset = daemonset
        self._find_node = find_node
        self._by_node: dict[str, dict[str, Object]] = {}
        self._node_of: dict[str, str] = {}
        self._digest = ""
        self.changed_nodes = set(node_names)
        """The nodes that `evaluate` must read again. The controller adds those that have changed themselves."""
        self.nodes: Tally[str, NodeState] = Tally()
        self.revisions: Tally[str, str] = Tally()
        """The revision's hash of each pod."""

    def put(self, pod: Object, now_s: float) -> None:
        name, node = name_of(pod), node_of(pod)
        self.drop(name, now_s)
        self._by_node.setdefault(node, {})[name] = pod
        self._node_of[name] = node
        self.revisions.put(name, _hash_of(pod))
        self.changed_nodes.add(node)

    def drop(self, name: str, now_s: float) -> None:
        node = self._node_of.pop(name, None)
        if node is None:
            return
        del self._by_node[node][name]
        if not self._by_node[node]:
            del self._by_node[node]
        self.revisions.drop(name)
        self.changed_nodes.add(node)

    def pod(self, name: str) -> Object:
        """One of the pods in `revisions`."""
        return self._by_node[self._node_of[name]][name]

    def evaluate(self, digest: str, now_s: float) -> None:
        """Bring the states of the nodes up to date. `digest` is the hash of the current revision."""
        # A new revision changes which pods are current, on every node.
        if digest != self._digest:
            self._digest = digest
            self.changed_nodes.update(self._by_node)
        for name in self.changed_nodes:
            if name in self._by_node or self._find_node(name) is not None:
                self.nodes.put(name, self._state_of(name, now_s))
            else:
                self.nodes.drop(name)
        self.changed_nodes.clear()

    def old_pod(self, node: str) -> Object:
        """Return the node's first pod that has an old revision and is not being deleted. The node must have one."""
        return next(pod for pod in self._pods_on(node) if not is_deleting(pod) and not self._is_current(pod))

    def care_for(self, name: str, now_s: float, *, is_resting: bool = False) -> Plan:
        """Return the pods to create and delete on the node `name`, apart from those of a rolling update.

        `is_resting` means that the node is in backoff after a failure. A failed pod is then kept, because its
        replacement would fail as fast.
        """
        node, pods = self._find_node(name), self._pods_on(name)
        not_deleting = [pod for pod in pods if not is_deleting(pod)]
        if node is None:
            # A pod that was never bound would wait for ever. The pod garbage collector deletes the others.
            return Plan(delete=[pod for pod in not_deleting if not node_name(pod)])
        may_start, may_stay = fit(self._daemonset["spec"]["template"], node)
        if not may_stay:
            return Plan(delete=not_deleting)
        ended = [pod for pod in not_deleting if is_terminal(pod) and (phase(pod) == "Succeeded" or not is_resting)]
        running = [pod for pod in not_deleting if not is_terminal(pod)]
        # While an old pod terminates, a new one may start only if the update allows two pods on a node.
        are_all_terminating = not not_deleting
        has_room = not pods or (are_all_terminating and surges(self._daemonset))
        return Plan(
            create=[name] if may_start and has_room else [],
            delete=ended + self._superfluous(running, now_s),
            ended=ended,
        )

    def _superfluous(self, running: list[Object], now_s: float) -> list[Object]:
        """Return those of a node's `running` pods that must be deleted because there are too many.

        A node keeps one pod. With `maxSurge`, it keeps a ready old pod beside the new one, until the new one is
        available.
        """
        if len(running) < 2 or not surges(self._daemonset):
            return running[1:]
        new = [pod for pod in running if self._is_current(pod)]
        old = [pod for pod in running if not self._is_current(pod)]
        is_old_unneeded = new and old and (not is_ready(old[0]) or self._is_available(new[0], now_s))
        surplus_old = old if is_old_unneeded else old[1:]
        return [*surplus_old, *new[1:]]

    def _state_of(self, name: str, now_s: float) -> NodeState:
        """The state of a node, from the node and its pods as they are now."""
        node, pods, care = self._find_node(name), self._pods_on(name), self.care_for(name, now_s)
        states = [PodState(self._is_current(pod), is_ready(pod), self._is_available(pod, now_s)) for pod in pods]
        not_deleting = [state for pod, state in zip(pods, states, strict=True) if not is_deleting(pod)]
        return NodeState(
            exists=node is not None,
            is_wanted=node is not None and fit(self._daemonset["spec"]["template"], node).may_start,
            needs_care=bool(care.create or care.delete),
            first=states[0] if states else None,
            new=next((state for state in not_deleting if state.is_current), None),
            old=next((state for state in not_deleting if not state.is_current), None),
        )

    def _pods_on(self, node: str) -> list[Object]:
        """The pods that occupy a node: the bound ones first, then the oldest."""
        pods = [pod for pod in self._by_node.get(node, {}).values() if not (is_deleting(pod) and is_terminal(pod))]
        return sorted(pods, key=_seniority)

    def _is_current(self, pod: Object) -> bool:
        return _hash_of(pod) == self._digest

    def _is_available(self, pod: Object, now_s: float) -> bool:
        return is_available(pod, min_ready_s_of(self._daemonset), now_s)


def _hash_of(pod: Object) -> str:
    return labels_of(pod).get(LABEL_CONTROLLER_REVISION_HASH, "")


def _seniority(pod: Object) -> tuple[bool, str, str]:
    """Return the sort key for the pods of one node: bound pods first, then the oldest."""
    return not node_name(pod), pod["metadata"].get("creationTimestamp") or "", name_of(pod)
