"""Applies every filter to every node, and again with the nominated pods counted on their nodes."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from copy import copy
from dataclasses import dataclass, field

import numpy as np

from kajitori.scheduler.extender import ExtenderResults
from kajitori.scheduler.feasibility.resource_fit import FreeResources, free_resources
from kajitori.scheduler.framework import Change, Cluster, Decision, Filter, NodeFilter, PluginError, Unschedulable
from kajitori.scheduler.model.node_table import Mask, NodeTable, mask_difference
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.results.records import EXTENDERS, REASONS_MAX, Rejection

_REASONS_RECHECKED_MAX = 32
"""Rejected nodes whose filters run again with their nominated pods. The others keep their first reason."""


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

    def rejected(self) -> Mask:
        """The nodes that a filter rejected. Those that the pod did not name were not checked at all."""
        found = np.zeros_like(self.feasible)
        for _, lost in self.rejected_nodes:
            found |= lost
        for _, rows in self.searched:
            found[list(rows)] = True
        return found

    def replace_rejections(self, rows: Mask, plugin: Filter, reasons: Counter[str], helped: Mask) -> None:
        """Record that the plugin rejects `rows` once their nominated pods count, in place of any earlier rejection.

        `helped` are those of the rows where preemption may resolve it.
        """
        already_rejected = mask_difference(rows, self.feasible)
        if np.count_nonzero(already_rejected):
            self._forget_rejections(rows)
        if np.count_nonzero(rows & self.feasible):
            self.lost_to_nominated = True
        self.feasible = mask_difference(self.feasible, rows)
        self.crowded.append((plugin, reasons, int(np.count_nonzero(rows))))
        self.crowded_helped = helped if self.crowded_helped is None else helped | self.crowded_helped

    def _forget_rejections(self, rows: Mask) -> None:
        """Take the rows out of each filter's rejections, and drop the filters that have none left."""
        remaining = [(plugin, mask_difference(rejected, rows)) for plugin, rejected in self.rejected_nodes]
        self.rejected_nodes = [(plugin, rejected) for plugin, rejected in remaining if np.count_nonzero(rejected)]
        searched = []
        for plugin, reason_by_row in self.searched:
            kept = {row: reason for row, reason in reason_by_row.items() if not rows[row]}
            if kept:
                searched.append((plugin, kept))
        self.searched = searched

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
                    _apply_mask(plugin, mask, verdict)
            for plugin in self._per_node:
                if plugin.checks(pod, cluster):
                    _apply_per_node(plugin, pod, cluster, verdict, self._filters_after(plugin))
        except Unschedulable as why:
            raise Rejected(plugin, str(why), self._filters_after(plugin)) from None
        except Exception as error:
            raise PluginError("Filter", plugin, error) from error
        if cluster.nominated:
            is_decided = prefers_nominated and self._try_nominated_node(pod, cluster, verdict)
            if not is_decided:
                self._count_nominated(pod, cluster, verdict)
        return verdict

    def _filters_after(self, plugin: Filter) -> Sequence[Filter]:
        return self._filters[self._filters.index(plugin) + 1 :]

    def _try_nominated_node(self, pod: PodView, cluster: Cluster, verdict: Verdict) -> bool:
        """Whether the pod fits on the node that it is nominated for. If so, that becomes the only feasible node."""
        nomination = cluster.nominated.of(pod.uid)
        if nomination is None:
            return False
        row = cluster.nodes.row(nomination.node)
        if row is None or not verdict.feasible[row]:
            return False
        this_node = cluster.nodes.mask_of([nomination.node])
        if nominated_before(pod, nomination.node, cluster):
            free = free_resources(self._filters, pod, cluster)
            self._recheck(pod, cluster, verdict, this_node, free)
            if not verdict.feasible[row]:
                return False
        verdict.feasible = this_node
        return True

    def _count_nominated(self, pod: PodView, cluster: Cluster, verdict: Verdict) -> None:
        """Reject the nodes where the pod does not fit beside the pods that are nominated for them."""
        has_nominated = cluster.nominated.reserved("pods", pod) > 0
        if not np.count_nonzero(has_nominated):
            return
        free = free_resources(self._filters, pod, cluster)
        self._recheck(pod, cluster, verdict, has_nominated & verdict.feasible, free)
        if not np.count_nonzero(verdict.feasible):
            # The reasons will be reported, and nominated pods may change those of the nodes that were rejected before.
            self._recheck(pod, cluster, verdict, has_nominated & verdict.rejected(), free, _REASONS_RECHECKED_MAX)

    def _recheck(
        self,
        pod: PodView,
        cluster: Cluster,
        verdict: Verdict,
        rows: Mask,
        free: FreeResources | None,
        tried_max: int | None = None,
    ) -> None:
        """Check `rows` again with their nominated pods counted, and record the rejections in the verdict.

        Where only resources matter, sums decide for all nodes at once. Up to `tried_max` others run the filters again.
        """
        if free and free.decides_among_nominated:
            short, reasons = free.short_with_nominated(rows & free.allowed, cluster)
            if reasons:
                helped = free.filter.helped_by_preemption(pod, short, cluster)
                verdict.replace_rejections(short, free.filter, reasons, helped)
            rows = mask_difference(rows, free.allowed)
        undecided = rows.nonzero()[0]
        for row in undecided[:tried_max].tolist():
            self._recheck_node(pod, row, cluster, verdict)

    def _recheck_node(self, pod: PodView, row: int, cluster: Cluster, verdict: Verdict) -> None:
        """Run the filters with the node's nominated pods placed on it, and record the first rejection."""
        node = cluster.nodes.names[row]
        nominated = nominated_before(pod, node, cluster)
        with placed(nominated, node, cluster):
            rejection = next(self.rejecting(pod, row, cluster), None)
            if rejection is None:
                return
            plugin, reasons = rejection
            this_node = cluster.nodes.mask_of([node])
            helped = this_node & plugin.helped_by_preemption(pod, this_node, cluster)
            verdict.replace_rejections(this_node, plugin, reasons, helped)

    def fits(self, pod: PodView, row: int, cluster: Cluster) -> bool:
        """Whether one node is feasible, without regard to nominated pods."""
        try:
            for plugin in self._filters:
                mask = plugin.filter(pod, cluster)
                if mask is not None and not mask[row]:
                    return False
            reasons = (each.filter_node(pod, row, cluster) for each in self._per_node if each.checks(pod, cluster))
            return not any(reasons)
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
                    if reason:
                        yield plugin, Counter([reason])
        except Unschedulable as why:
            yield plugin, Counter([str(why)])


def _apply_mask(plugin: Filter, mask: Mask, verdict: Verdict) -> None:
    """Reject the feasible nodes outside the plugin's mask. Raises ValueError if the plugin returned no valid mask."""
    if getattr(mask, "shape", None) != verdict.feasible.shape or mask.dtype.kind != "b":
        found = f"{mask.dtype}{list(mask.shape)}" if isinstance(mask, np.ndarray) else type(mask).__name__
        raise ValueError(f"filter() returned {found}: return a numpy array bool[{len(verdict.feasible)}] or None")
    lost = mask_difference(verdict.feasible, mask)
    if np.count_nonzero(lost):
        verdict.rejected_nodes.append((plugin, lost))
        verdict.feasible &= mask


def _apply_per_node(
    plugin: NodeFilter, pod: PodView, cluster: Cluster, verdict: Verdict, later: Sequence[Filter]
) -> None:
    """Call the plugin for each feasible node, and record its rejections in the verdict.

    If no node is left, those that `later` filters rejected are checked too, because the first filter gives the reason.
    """
    reasons: dict[int, str] = {}
    rejected_later = [rejected for other, rejected in verdict.rejected_nodes if other in later]
    for mask in (verdict.feasible, *rejected_later):
        for row in mask.nonzero()[0].tolist():
            if reason := plugin.filter_node(pod, row, cluster):
                if not isinstance(reason, str):
                    raise ValueError(f'filter_node() returned {reason!r}: return a reason, or "" if the pod fits')
                mask[row] = False  # the mask is the verdict's own, so the node now counts for this plugin alone
                reasons[row] = reason
        if verdict.feasible.any():
            break
    if reasons:
        verdict.searched.append((plugin, reasons))
        verdict.rejected_nodes = [(other, rejected) for other, rejected in verdict.rejected_nodes if rejected.any()]


def unschedulable(pod: PodView, cluster: Cluster, verdict: Verdict) -> Decision:
    """The decision for a verdict without a feasible node: the reasons, and what may make the pod schedulable."""
    reasons = _count_reasons(pod, cluster, verdict)
    preemptible = _find_preemptible(pod, cluster, verdict)
    plugins = _rejecting_plugins(verdict)
    wakes_on = Change.POD_CAME | Change.POD_LEFT if verdict.lost_to_nominated else Change(0)
    for plugin in plugins:
        wakes_on |= plugin.wakes_on
    if extenders := verdict.opinions:
        wakes_on = Change.ANY  # an extender does not say what its response depends on
        resolvable = {node: why for node, why in extenders.rejected.items() if node not in extenders.hopeless}
        reasons[EXTENDERS].update((*resolvable.values(), *extenders.hopeless.values()))
        preemptible |= cluster.nodes.mask_of(resolvable)
    all_reasons = sum(reasons.values(), Counter[str]())
    return Decision(
        message=availability(len(cluster.nodes), all_reasons),
        plugins=frozenset(plugin.name for plugin in plugins),
        wakes_on=wakes_on,
        preemptible=tuple(np.flatnonzero(preemptible).tolist()),
        rejected_by=plugins,
        rejections=verdict.rejections(reasons),
    )


def _count_reasons(pod: PodView, cluster: Cluster, verdict: Verdict) -> defaultdict[str, Counter[str]]:
    """The number of rejected nodes, by the plugin's name and then by reason."""
    reasons: defaultdict[str, Counter[str]] = defaultdict(Counter)
    if verdict.unnamed:
        names = " ".join(sorted(plugin.name for plugin in verdict.naming))
        reason = f"node(s) didn't satisfy plugin(s) [{names}]"
        reasons[verdict.naming[0].name][reason] = verdict.unnamed
    for plugin, rejected in verdict.rejected_nodes:
        reasons[plugin.name].update(plugin.reasons(pod, rejected, cluster))
    for plugin, reason_by_row in verdict.searched:
        reasons[plugin.name].update(reason_by_row.values())
    for plugin, counts, _ in verdict.crowded:
        reasons[plugin.name].update(counts)
    return reasons


def _find_preemptible(pod: PodView, cluster: Cluster, verdict: Verdict) -> Mask:
    """The nodes whose rejection by a filter may be resolved by preemption."""
    nodes = cluster.nodes
    preemptible = np.zeros(nodes.rows, bool) if verdict.crowded_helped is None else verdict.crowded_helped
    for plugin, rejected in verdict.rejected_nodes:
        preemptible |= plugin.helped_by_preemption(pod, rejected, cluster)
    for plugin, reason_by_row in verdict.searched:
        rejected = nodes.mask_of(nodes.names[row] for row in reason_by_row)
        preemptible |= plugin.helped_by_preemption(pod, rejected, cluster)
    return preemptible


def _rejecting_plugins(verdict: Verdict) -> tuple[Filter, ...]:
    """The filters that named or rejected nodes, each of them once."""
    plugins = list(verdict.naming)
    plugins += [plugin for plugin, _ in verdict.rejected_nodes]
    plugins += [plugin for plugin, _ in verdict.searched]
    plugins += [plugin for plugin, _, _ in verdict.crowded]
    distinct = {id(plugin): plugin for plugin in plugins}  # a plugin need not be hashable
    return tuple(distinct.values())


def availability(nodes: int, reasons: Mapping[str, int]) -> str:
    """Upstream's summary: the number of nodes rejected for each reason."""
    listed = ", ".join(sorted(f"{count} {reason}" for reason, count in reasons.items()))
    return f"0/{nodes} nodes are available: {listed}."


def nominated_before(pod: PodView, node: str, cluster: Cluster) -> list[PodView]:
    """The other pods that are nominated for the node and do not rank below this one."""
    found = []
    for other in cluster.nominated.on(node):
        if other.uid == pod.uid or other.priority < pod.priority:
            continue
        if other.required_anti_affinity and not _has_affinity_rules(pod, cluster):
            # Upstream skips InterPodAffinity for such a pod, and with it the terms of nominated pods.
            without_terms = copy(other)
            vars(without_terms)["required_anti_affinity"] = ()
            found.append(without_terms)
        else:
            found.append(other)
    return found


def _has_affinity_rules(pod: PodView, cluster: Cluster) -> bool:
    """Whether the pod has required (anti-)affinity terms, or the anti-affinity of a pod on a node selects it."""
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
