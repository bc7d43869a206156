"""Applies every filter to every node, and again with the nominated pods counted on their nodes."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from copy import copy
from dataclasses import dataclass, field

import numpy as np

from kajitori.kit.renamed import renamed_fields
from kajitori.scheduler.extender import ExtenderResults
from kajitori.scheduler.feasibility.resource_fit import FreeResources, free_resources
from kajitori.scheduler.framework import Change, Cluster, Decision, Filter, NodeFilter, PluginError, Unschedulable
from kajitori.scheduler.model.node_table import Mask, NodeTable
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.results.records import EXTENDERS, REASONS_MAX, Rejection

_REASONS_RECHECKED_MAX = 32
"""Rejected nodes whose filters run again with their nominated pods. The others keep their first reason."""


@renamed_fields(refusals="rejected_nodes")
@dataclass(slots=True)
class Verdict:
    """The feasible nodes, and for each other node the first filter that rejected it."""

    feasible: Mask
    rejected_nodes: list[tuple[Filter, Mask]] = field(default_factory=list)
    searched: list[tuple[Filter, dict[int, str]]] = field(default_factory=list)
    """Rejections by filters that are called per node, with the reason for each row."""
    crowded: list[tuple[Filter, Counter[str], int]] = field(default_factory=list)
    """Rejections with the nominated pods counted on their nodes, each with its number of nodes."""
    crowded_helped: Mask | None = None
    """The rows of those rejections that preemption may resolve."""
    lost_to_nominated: bool = False
    """Whether a node would be feasible without its nominated pods."""
    naming: list[Filter] = field(default_factory=list)
    """The filters that named the nodes worth checking."""
    unnamed: int = 0
    """The number of nodes that were not checked for that reason."""
    opinions: ExtenderResults | None = None
    """The responses of extenders, if they rejected a node."""

    def keep_accepted(self, opinions: ExtenderResults, nodes: NodeTable) -> None:
        """Keep only nodes that the extenders accept."""
        kept = self.feasible & nodes.mask_of(opinions.kept)
        if (kept != self.feasible).any():
            self.opinions, self.feasible = opinions, kept

    heed = keep_accepted
    """The name in earlier releases."""

    def rejected(self) -> Mask:
        """The nodes that a filter rejected. Those that the pod did not name were not checked at all."""
        found = np.zeros_like(self.feasible)
        for _, lost in self.rejected_nodes:
            found |= lost
        for _, rows in self.searched:
            found[list(rows)] = True
        return found

    def replace_rejections(self, rows: Mask, plugin: Filter, reasons: Counter[str], helped: Mask) -> None:
        """The plugin rejects these nodes with their nominated pods. Preemption may resolve that on `helped`."""
        if np.count_nonzero(rows > self.feasible):
            rejected_nodes = [(other, lost > rows) for other, lost in self.rejected_nodes]
            searched = [(other, {r: why for r, why in found.items() if not rows[r]}) for other, found in self.searched]
            self.rejected_nodes = [each for each in rejected_nodes if np.count_nonzero(each[1])]
            self.searched = [each for each in searched if each[1]]
        self.lost_to_nominated |= bool(np.count_nonzero(rows & self.feasible))
        self.feasible = self.feasible > rows
        self.crowded.append((plugin, reasons, int(np.count_nonzero(rows))))
        self.crowded_helped = helped if self.crowded_helped is None else helped | self.crowded_helped

    def rejections(self, reasons: Mapping[str, Counter[str]] | None = None) -> tuple[Rejection, ...]:
        """The number of rejected nodes per plugin, with the `reasons` of each plugin if they are given."""
        if not (self.rejected_nodes or self.searched or self.crowded or self.unnamed or self.opinions):
            return ()
        counts: defaultdict[str, int] = defaultdict(int)
        if self.unnamed:
            counts[self.naming[0].name] = self.unnamed
        for plugin, lost in self.rejected_nodes:
            counts[plugin.name] += int(np.count_nonzero(lost))
        for plugin, rows in self.searched:
            counts[plugin.name] += len(rows)
        for plugin, _, count in self.crowded:
            counts[plugin.name] += count
        if self.opinions:
            counts[EXTENDERS] = len(self.opinions.rejected.keys() | self.opinions.hopeless.keys())
        if reasons is None:
            return tuple([Rejection(name, count) for name, count in counts.items()])
        return tuple(Rejection(name, n, dict(reasons[name].most_common(REASONS_MAX))) for name, n in counts.items())


class Rejected(Exception):
    """A filter rejected the pod for all nodes. `unasked` are the filters that were not called for that reason."""

    def __init__(self, plugin: Filter, why: str, unasked: Sequence[Filter] = ()) -> None:
        super().__init__(why)
        self.plugin = plugin
        self.why = why
        self.unasked = unasked


class Filters:
    """Applies the masks of all filters in their order, then the filters that are called per node."""

    def __init__(self, filters: Sequence[Filter]) -> None:
        self._filters = tuple(filters)
        self._naming = tuple(f for f in filters if type(f).only_nodes is not Filter.only_nodes)
        self._per_node = tuple(f for f in filters if isinstance(f, NodeFilter))

    def run(self, pod: PodView, cluster: Cluster, *, prefers_nominated: bool = False) -> Verdict:
        """Apply all filters to all nodes. Raises Rejected and PluginError.

        With `prefers_nominated`, the pod's nominated node is the only feasible one if it is feasible.
        """
        verdict = Verdict(cluster.nodes.alive.copy())
        try:
            for plugin in self._naming:
                if (names := plugin.only_nodes(pod)) is not None:
                    verdict.naming.append(plugin)
                    verdict.feasible &= cluster.nodes.mask_of(names)
                    verdict.unnamed = len(cluster.nodes) - int(np.count_nonzero(verdict.feasible))
            for plugin in self._filters:
                if (mask := plugin.filter(pod, cluster)) is not None:
                    _apply(plugin, mask, verdict)
            for plugin in self._per_node:
                if plugin.checks(pod, cluster):
                    _search(plugin, pod, cluster, verdict, self._filters[self._filters.index(plugin) + 1 :])
        except Unschedulable as why:
            raise Rejected(plugin, str(why), self._filters[self._filters.index(plugin) + 1 :]) from None
        except Exception as error:
            raise PluginError("Filter", plugin, error) from error
        if cluster.nominated and not (prefers_nominated and self._keep_nominated(pod, cluster, verdict)):
            self._count_nominated(pod, cluster, verdict)
        return verdict

    def _keep_nominated(self, pod: PodView, cluster: Cluster, verdict: Verdict) -> bool:
        own = cluster.nominated.of(pod.uid)
        row = cluster.nodes.row(own.node) if own else None
        if own is None or row is None or not verdict.feasible[row]:
            return False
        only = cluster.nodes.mask_of([own.node])
        if nominated_before(pod, own.node, cluster):
            self._recheck(pod, cluster, verdict, only, free_resources(self._filters, pod, cluster))
        if verdict.feasible[row]:
            verdict.feasible = only
        return bool(verdict.feasible[row])

    def _count_nominated(self, pod: PodView, cluster: Cluster, verdict: Verdict) -> None:
        """If no node is left, rejected nodes are checked too, because nominated pods may change their reason."""
        rows = cluster.nominated.reserved("pods", pod) > 0
        if not np.count_nonzero(rows):
            return
        free = free_resources(self._filters, pod, cluster)
        self._recheck(pod, cluster, verdict, rows & verdict.feasible, free)
        if not np.count_nonzero(verdict.feasible):
            self._recheck(pod, cluster, verdict, rows & verdict.rejected(), free, _REASONS_RECHECKED_MAX)

    def _recheck(
        self,
        pod: PodView,
        cluster: Cluster,
        verdict: Verdict,
        rows: Mask,
        free: FreeResources | None,
        tried_max: int | None = None,
    ) -> None:
        """Check nodes with their nominated pods: by sums where they decide, and up to `tried_max` by the filters."""
        if free and free.decides_among_nominated:
            short, reasons = free.short_with_nominated(rows & free.allowed, cluster)
            if reasons:
                helped = free.filter.helped_by_preemption(pod, short, cluster)
                verdict.replace_rejections(short, free.filter, reasons, helped)
            rows = rows > free.allowed
        for row in rows.nonzero()[0][:tried_max].tolist():
            node = cluster.nodes.names[row]
            with placed(nominated_before(pod, node, cluster), node, cluster):
                if found := next(self.rejecting(pod, row, cluster), None):
                    only = cluster.nodes.mask_of([node])
                    verdict.replace_rejections(only, *found, only & found[0].helped_by_preemption(pod, only, cluster))

    def fits(self, pod: PodView, row: int, cluster: Cluster) -> bool:
        """Whether one node is feasible, without regard to nominated pods."""
        try:
            return all(
                (mask := plugin.filter(pod, cluster)) is None or bool(mask[row]) for plugin in self._filters
            ) and not any(each.checks(pod, cluster) and each.filter_node(pod, row, cluster) for each in self._per_node)
        except Unschedulable:
            return False

    def rejecting(self, pod: PodView, row: int, cluster: Cluster) -> Iterator[tuple[Filter, Counter[str]]]:
        """Every filter that rejects one node, in order, with its reasons."""
        only = np.zeros(cluster.nodes.rows, bool)
        only[row] = True
        try:
            for plugin in self._filters:
                if (mask := plugin.filter(pod, cluster)) is not None and not mask[row]:
                    yield plugin, plugin.reasons(pod, only, cluster)
                elif isinstance(plugin, NodeFilter) and plugin.checks(pod, cluster):
                    reason = plugin.filter_node(pod, row, cluster)
                    yield from [(plugin, Counter([reason]))] if reason else []
        except Unschedulable as why:
            yield plugin, Counter([str(why)])


def _apply(plugin: Filter, mask: Mask, verdict: Verdict) -> None:
    if getattr(mask, "shape", None) != verdict.feasible.shape or mask.dtype.kind != "b":
        found = f"{mask.dtype}{list(mask.shape)}" if isinstance(mask, np.ndarray) else type(mask).__name__
        raise ValueError(f"filter() returned {found}: return a numpy array bool[{len(verdict.feasible)}] or None")
    lost = verdict.feasible > mask
    if np.count_nonzero(lost):
        verdict.rejected_nodes.append((plugin, lost))
        verdict.feasible &= mask


def _search(plugin: NodeFilter, pod: PodView, cluster: Cluster, verdict: Verdict, later: Sequence[Filter]) -> None:
    """If no node is left, nodes that `later` filters rejected are checked too: the first filter gives the reason."""
    reasons: dict[int, str] = {}
    for among in (verdict.feasible, *(lost for other, lost in verdict.rejected_nodes if other in later)):
        for row in among.nonzero()[0].tolist():
            if reason := plugin.filter_node(pod, row, cluster):
                if not isinstance(reason, str):
                    raise ValueError(f'filter_node() returned {reason!r}: return a reason, or "" if the pod fits')
                among[row], reasons[row] = False, reason
        if verdict.feasible.any():
            break
    if reasons:
        verdict.searched.append((plugin, reasons))
        verdict.rejected_nodes = [each for each in verdict.rejected_nodes if each[1].any()]


def unschedulable(pod: PodView, cluster: Cluster, verdict: Verdict) -> Decision:
    """The decision for a verdict without a feasible node."""
    reasons: defaultdict[str, Counter[str]] = defaultdict(Counter)
    helped = np.zeros(cluster.nodes.rows, bool) if verdict.crowded_helped is None else verdict.crowded_helped
    if verdict.unnamed:
        names = " ".join(sorted(plugin.name for plugin in verdict.naming))
        reasons[verdict.naming[0].name][f"node(s) didn't satisfy plugin(s) [{names}]"] = verdict.unnamed
    masked = [(plugin, lost, plugin.reasons(pod, lost, cluster)) for plugin, lost in verdict.rejected_nodes]
    for plugin, rows in verdict.searched:
        masked.append((plugin, cluster.nodes.mask_of(cluster.nodes.names[row] for row in rows), Counter(rows.values())))
    for plugin, lost, counted in masked:
        reasons[plugin.name].update(counted)
        helped |= plugin.helped_by_preemption(pod, lost, cluster)
    for plugin, counted, _ in verdict.crowded:
        reasons[plugin.name].update(counted)
    rejecting = [*verdict.naming, *(each[0] for each in masked), *(each[0] for each in verdict.crowded)]
    plugins = tuple({id(plugin): plugin for plugin in rejecting}.values())
    wakes_on = Change.POD_CAME | Change.POD_LEFT if verdict.lost_to_nominated else Change(0)
    for plugin in plugins:
        wakes_on |= plugin.wakes_on
    if opinions := verdict.opinions:
        wakes_on = Change.ANY
        rejected = {node: why for node, why in opinions.rejected.items() if node not in opinions.hopeless}
        reasons[EXTENDERS].update((*rejected.values(), *opinions.hopeless.values()))
        helped |= cluster.nodes.mask_of(rejected)
    return Decision(
        message=availability(len(cluster.nodes), sum(reasons.values(), Counter[str]())),
        plugins=frozenset(plugin.name for plugin in plugins),
        wakes_on=wakes_on,
        preemptible=tuple(np.flatnonzero(helped).tolist()),
        rejected_by=plugins,
        rejections=verdict.rejections(reasons),
    )


def availability(nodes: int, reasons: Mapping[str, int]) -> str:
    """Upstream's summary: the number of nodes rejected for each reason."""
    listed = ", ".join(sorted(f"{count} {reason}" for reason, count in reasons.items()))
    return f"0/{nodes} nodes are available: {listed}."


def nominated_before(pod: PodView, node: str, cluster: Cluster) -> list[PodView]:
    """The other pods that are nominated for the node and do not rank below this one."""
    found = []
    for other in cluster.nominated.on(node):
        if other.uid != pod.uid and other.priority >= pod.priority:
            found.append(other)
            if other.required_anti_affinity and not _has_affinity_rules(pod, cluster):
                # Upstream skips InterPodAffinity for such a pod, and with it the terms of nominated pods.
                found[-1] = copy(other)
                vars(found[-1])["required_anti_affinity"] = ()
    return found


def _has_affinity_rules(pod: PodView, cluster: Cluster) -> bool:
    own = pod.required_affinity or pod.required_anti_affinity
    return bool(own) or any(column.any() for column in cluster.counts.keeping_away(pod))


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


@contextmanager
def away(pods: Sequence[PodView], node: str, cluster: Cluster) -> Iterator[None]:
    """Within this context the pods are not counted on the node."""
    try:
        for pod in pods:
            cluster.nodes.remove_pod(pod.uid)
        yield
    finally:
        for pod in pods:
            cluster.nodes.put_pod(pod, node)
