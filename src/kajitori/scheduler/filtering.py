"""Applies every filter to every node, and again with the nominated pods counted on their nodes."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field

import numpy as np

from kajitori.scheduler.extender import Opinions
from kajitori.scheduler.framework import Change, Cluster, Filter, Unschedulable
from kajitori.scheduler.node_table import Mask, NodeTable
from kajitori.scheduler.pod_view import PodView
from kajitori.scheduler.resource_fit import ResourceFilter, Room


@dataclass(slots=True)
class Verdict:
    """The nodes that will do, and for each other node the first filter that refused it."""

    feasible: Mask
    refusals: list[tuple[Filter, Mask]] = field(default_factory=list)
    crowded: list[tuple[Filter, Counter[str]]] = field(default_factory=list)
    """Refusals that are due only to the pods nominated for a node."""
    crowded_rows: list[int] = field(default_factory=list)
    naming: list[Filter] = field(default_factory=list)
    """The filters that named the nodes worth looking at."""
    unnamed: int = 0
    """The number of nodes that were not looked at for that reason."""
    opinions: Opinions | None = None
    """The answers of extenders, if they refused a node."""

    def heed(self, opinions: Opinions, nodes: NodeTable) -> None:
        """Keep only nodes that the extenders accept."""
        kept = self.feasible & nodes.mask_of(opinions.kept)
        if (kept != self.feasible).any():
            self.opinions, self.feasible = opinions, kept


class Refused(Exception):
    """A filter refused the pod whatever the node. `unasked` are the filters that were not asked for that reason."""

    def __init__(self, plugins: Sequence[Filter], why: str, unasked: Sequence[Filter] = ()) -> None:
        super().__init__(why)
        self.plugins = plugins
        self.why = why
        self.unasked = unasked


@dataclass(frozen=True, slots=True)
class Explanation:
    """The reasons for a verdict without a feasible node, counted."""

    reasons: Counter[str]
    plugins: tuple[Filter, ...]
    wakes_on: Change
    preemptible: tuple[int, ...]
    """Rows of nodes that may do once pods have left."""


class Judge:
    """Applies the filters in their order."""

    def __init__(self, filters: Sequence[Filter]) -> None:
        self._filters = tuple(filters)
        self._naming = tuple(f for f in filters if type(f).only_nodes is not Filter.only_nodes)

    def judge(self, pod: PodView, cluster: Cluster) -> Verdict:
        """Apply all filters to all nodes. Raises Refused."""
        verdict = self._filter(pod, cluster)
        promised = [
            (row, node, others)
            for node, others in nominated_before(pod, cluster).items()
            if (row := cluster.nodes.row(node)) is not None and verdict.feasible[row]
        ]
        room = self.room(pod, cluster) if promised else None
        for row, node, others in promised:
            if room and room.decides_among(others):
                short = room.shortages(room.left(row, beside=others))
                if short:
                    verdict.feasible[row] = False
                    verdict.crowded.append((room.filter, short))
                    verdict.crowded_rows.append(row)
                continue
            with placed(others, node, cluster):
                then = self._filter(pod, cluster)
                if not then.feasible[row]:
                    only = np.zeros_like(verdict.feasible)
                    only[row] = True
                    verdict.feasible[row] = False
                    plugin = next(plugin for plugin, lost in then.refusals if lost[row])
                    verdict.crowded.append((plugin, plugin.reasons(pod, only, cluster)))
                    verdict.crowded_rows.append(row)
        return verdict

    def _filter(self, pod: PodView, cluster: Cluster) -> Verdict:
        verdict = Verdict(cluster.nodes.alive.copy())
        self._keep_named(pod, cluster, verdict)
        for number, plugin in enumerate(self._filters):
            try:
                mask = plugin.filter(pod, cluster)
            except Unschedulable as why:
                raise Refused([plugin], str(why), self._filters[number + 1 :]) from None
            if mask is not None:
                feasible = verdict.feasible & mask
                lost = verdict.feasible & ~mask
                if lost.any():
                    verdict.refusals.append((plugin, lost))
                verdict.feasible = feasible
        return verdict

    def _keep_named(self, pod: PodView, cluster: Cluster, verdict: Verdict) -> None:
        for plugin in self._naming:
            names = plugin.only_nodes(pod)
            if names is not None:
                verdict.naming.append(plugin)
                verdict.feasible &= cluster.nodes.mask_of(names)
        if verdict.naming:
            verdict.unnamed = len(cluster.nodes) - int(np.count_nonzero(verdict.feasible))

    def room(self, pod: PodView, cluster: Cluster) -> Room | None:
        """The room on each node; None when other pods matter to this one by more than the room they take."""
        allowed, room_filter = cluster.nodes.alive.copy(), None
        try:
            for plugin in self._filters:
                if (
                    isinstance(plugin, ResourceFilter)
                    and type(plugin).filter is ResourceFilter.filter
                    and not room_filter
                ):
                    room_filter = plugin
                elif (mask := plugin.filter(pod, cluster)) is not None:
                    if plugin.wakes_on & (Change.POD_LEFT | Change.POD_CAME):
                        return None
                    allowed &= mask
        except Unschedulable:
            return None
        return Room(room_filter, pod, allowed, cluster.nodes) if room_filter else None

    def fits(self, pod: PodView, row: int, cluster: Cluster) -> bool:
        """Whether one node will do, without regard to nominated pods."""
        try:
            return all((mask := plugin.filter(pod, cluster)) is None or bool(mask[row]) for plugin in self._filters)
        except Unschedulable:
            return False

    def reasons(self, pod: PodView, row: int, cluster: Cluster) -> Counter[str]:
        """The reasons why one node will not do."""
        only = np.zeros(cluster.nodes.rows, bool)
        only[row] = True
        for plugin in self._filters:
            try:
                mask = plugin.filter(pod, cluster)
            except Unschedulable as why:
                return Counter([str(why)])
            if mask is not None and not mask[row]:
                return plugin.reasons(pod, only, cluster)
        return Counter()


def explain(pod: PodView, cluster: Cluster, verdict: Verdict) -> Explanation:
    reasons: Counter[str] = Counter()
    helped = np.zeros(cluster.nodes.rows, bool)
    helped[verdict.crowded_rows] = True
    wakes_on = Change(0)
    if verdict.unnamed:
        names = " ".join(sorted(plugin.name for plugin in verdict.naming))
        reasons[f"node(s) didn't satisfy plugin(s) [{names}]"] = verdict.unnamed
    for plugin in verdict.naming:
        wakes_on |= plugin.wakes_on
    for plugin, lost in verdict.refusals:
        reasons.update(plugin.reasons(pod, lost, cluster))
        helped |= plugin.helped_by_preemption(pod, lost, cluster)
        wakes_on |= plugin.wakes_on
    for plugin, crowd in verdict.crowded:
        reasons.update(crowd)
        wakes_on |= plugin.wakes_on | Change.POD_CAME | Change.POD_LEFT
    if opinions := verdict.opinions:
        wakes_on = Change.ANY
        refused = {node: why for node, why in opinions.refused.items() if node not in opinions.hopeless}
        reasons.update((*refused.values(), *opinions.hopeless.values()))
        helped |= cluster.nodes.mask_of(refused)
    refusing = [*verdict.naming, *(plugin for plugin, _ in (*verdict.refusals, *verdict.crowded))]
    once = tuple(plugin for number, plugin in enumerate(refusing) if plugin not in refusing[:number])
    return Explanation(reasons, once, wakes_on, tuple(np.flatnonzero(helped).tolist()))


def availability(nodes: int, reasons: Mapping[str, int]) -> str:
    """Upstream's summary: the number of nodes refused for each reason."""
    listed = ", ".join(sorted(f"{count} {reason}" for reason, count in reasons.items()))
    return f"0/{nodes} nodes are available: {listed}."


def nominated_before(pod: PodView, cluster: Cluster) -> dict[str, list[PodView]]:
    """Maps a node to the pods nominated for it that do not rank below this one."""
    found: dict[str, list[PodView]] = {}
    for uid, nomination in cluster.nominated.items():
        if uid != pod.uid and nomination.pod.priority >= pod.priority:
            found.setdefault(nomination.node, []).append(nomination.pod)
    return found


@contextmanager
def placed(pods: Sequence[PodView], node: str, cluster: Cluster) -> Iterator[None]:
    """Within this context the table counts the pods on the node as if they ran there."""
    try:
        for pod in pods:
            cluster.nodes.put_pod(pod, node)
        yield
    finally:
        for pod in pods:
            cluster.nodes.remove_pod(pod.uid)
