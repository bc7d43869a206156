"""Finds the pods to evict so that a more important pod fits. Changes made to the table for trial are undone.

The rules are upstream's (pod priority and preemption, KEP-564): only pods of lower priority, as few and as unimportant
as possible, disruption budgets broken only when there is no other way.
"""

import random
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from kajitori.api.meta import condition_of, status_of
from kajitori.kit.once import once
from kajitori.scheduler.feasibility.budgets import Budgets
from kajitori.scheduler.feasibility.filtering import availability, away, nominated_before, placed
from kajitori.scheduler.feasibility.resource_fit import FreeResources, free_resources
from kajitori.scheduler.framework import Cluster, Decision, Filtering, Remedy
from kajitori.scheduler.model.pod_view import PodView

BY_SCHEDULER = "PreemptionByScheduler"
"""Reason of the condition DisruptionTarget on pods that were evicted for another."""
NOT_HELPFUL = "Preemption is not helpful for scheduling"
NO_VICTIMS = "No preemption victims found for incoming pod"
_NOT_STARTED = "~"
"""Sorts after any timestamp."""
Rows = NDArray[np.intp]


@dataclass(frozen=True, slots=True)
class CandidateLimit:
    """The number of nodes that are enough to choose from: a share of those that may help, but at least `least`."""

    percent: int = 10
    least: int = 100

    def of(self, nodes: int) -> int:
        return max(nodes * self.percent // 100, self.least)


@dataclass
class _Candidate:
    row: int
    victims: tuple[PodView, ...]
    """The most important pod comes first."""
    violations: int
    """The number of disruption budgets that would break."""

    @once
    def harm(self) -> tuple[int, ...]:
        priorities = [victim.priority for victim in self.victims]
        # Shifted above zero, so that several pods of very low priority do not outweigh one.
        return self.violations, max(priorities), sum(priority + 2**31 for priority in priorities), len(priorities)

    @once
    def first_start(self) -> str:
        """The earliest start among the most important victims."""
        return _rank(self.victims[0])[1]


_Reasons = list[str]
"""Why evictions do not help on a node."""


@dataclass
class _Search:
    """The search for one pod. `reasons` counts nodes by the reason why evictions there do not help."""

    pod: PodView
    profile: Filtering
    cluster: Cluster
    reasons: Counter[str] = field(default_factory=Counter)

    @once
    def _free(self) -> FreeResources | None:
        return free_resources(self.profile.filters, self.pod, self.cluster)

    @once
    def _budgets(self) -> Budgets:
        return self.cluster.tracker(Budgets, replay=False)

    def candidates(self, rows: Rows) -> Iterator[_Candidate]:
        """Nodes with nominated pods come last: in a burst of preemptions there are many, and they rarely help.

        Where only sums decide, a node's result is kept until its pods or the request change.
        """
        if not len(rows):
            return
        pod, cluster, free, nodes = self.pod, self.cluster, self._free, self.cluster.nodes
        taken = cluster.nominated.reserved("pods", pod)[rows] > 0
        keeps = free.allowed if free and self._budgets.is_empty else None
        request = free and free.filter, pod.requests_key, pod.priority, nodes.delegated
        known: dict[int, tuple[object, _Candidate | _Reasons]] = nodes.while_nodes_stay("preemption results", dict)
        failed: _Reasons = []
        for is_taken, some in ((False, rows[~taken]), (True, rows[taken])):
            for row in some.tolist():
                promised = nominated_before(pod, nodes.names[row], cluster) if is_taken else []
                if keeps is None or not keeps[row] or (promised and pod.claims):
                    found = self._search(row, promised)
                else:
                    inputs = request, promised, [each.document for each in nodes.pods[row].values()]
                    if row not in known or known[row][0] != inputs:
                        known[row] = inputs, self._search(row, promised)
                    found = known[row][1]
                if isinstance(found, list):
                    failed += found
                else:
                    yield found
        self.reasons.update(failed)

    def _search(self, row: int, promised: Sequence[PodView]) -> _Candidate | _Reasons:
        """The fewest pods that must leave this node."""
        nodes, free = self.cluster.nodes, self._free
        lower = sorted((p for p in nodes.pods[row].values() if p.priority < self.pod.priority), key=_rank)
        violating, harmless = self._budgets.divide(lower)
        if free and free.allowed[row] and (free.decides_among_nominated or not promised):
            victims = self._by_sums(free, row, (*violating, *harmless), promised)
        else:
            victims = self._by_trying(row, (*violating, *harmless), promised)
        if isinstance(victims, list):
            return victims
        if not victims:
            return [f'expected at least one victim pod on node "{nodes.names[row]}"']
        broken = sum(p.uid in victims for p in violating)
        return _Candidate(row, tuple(p for p in lower if p.uid in victims), broken)

    def _by_sums(
        self, sums: FreeResources, row: int, lower: Sequence[PodView], promised: Sequence[PodView]
    ) -> set[str] | _Reasons:
        """The uids of the pods that must leave, found by adding up requests."""
        free = sums.left(row, without=lower, beside=promised)
        if short := sums.shortages(free):
            return short
        victims = set()
        for pod in lower:
            with_it = sums.after(free, pod)
            if min(with_it, default=0) < 0:
                victims.add(pod.uid)
            else:
                free = with_it
        return victims

    def _by_trying(self, row: int, lower: Sequence[PodView], promised: Sequence[PodView]) -> set[str] | _Reasons:
        """The same by applying the filters again, for pods to which others matter by more than their requests."""
        cluster = self.cluster
        node = cluster.nodes.names[row]
        with placed(promised, node, cluster), away(lower, node, cluster):
            if not self.profile.fits(self.pod, row, cluster):
                return list(self.profile.reasons(self.pod, row, cluster).elements())
            return {pod.uid for pod in lower if not self._may_stay(pod, row)}

    def _may_stay(self, pod: PodView, row: int) -> bool:
        nodes = self.cluster.nodes
        nodes.put_pod(pod, nodes.names[row])
        if self.profile.fits(self.pod, row, self.cluster):
            return True
        nodes.remove_pod(pod.uid)
        return False


def is_preempted(pod: PodView) -> bool:
    condition = condition_of(pod.document, "DisruptionTarget") or {}
    return condition.get("status") == "True" and condition.get("reason") == BY_SCHEDULER


def _ineligible(pod: PodView, cluster: Cluster, rejection: Decision) -> str:
    """The reason why the pod may not have others evicted; empty when it may."""
    if pod.spec.get("preemptionPolicy") == "Never":
        return "not eligible due to preemptionPolicy=Never."
    nomination = cluster.nominated.of(pod.uid)
    row = cluster.nodes.row(nomination.node) if nomination else None
    if row is not None and row in rejection.preemptible:
        lower = (other for other in cluster.nodes.pods[row].values() if other.priority < pod.priority)
        if any(other.deleting and is_preempted(other) for other in lower):
            return "not eligible due to a terminating pod on the nominated node."
    return ""


def preempt(
    pod: PodView,
    rejection: Decision,
    cluster: Cluster,
    profile: Filtering,
    rng: random.Random,
    enough: CandidateLimit = CandidateLimit(),
) -> Remedy:
    """Find a node and victims for a pod that the decision rejected."""
    if why := _ineligible(pod, cluster, rejection):
        return Remedy(f"preemption: {why}")
    search = _Search(pod, profile, cluster)
    found = _candidates(search, rejection.preemptible, enough, rng)
    if rejection.victims is not None and found:
        found = list(_chosen(rejection.victims, cluster))
        if not found:
            return Remedy("preemption: no candidate node for preemption")
    if found:
        best = _best(found)
        return Remedy(node=cluster.nodes.names[best.row], victims=best.victims)
    return Remedy(f"preemption: {availability(len(cluster.nodes), +search.reasons)}", node="")


def proposals(
    pod: PodView,
    rejection: Decision,
    cluster: Cluster,
    profile: Filtering,
    rng: random.Random,
) -> dict[str, tuple[tuple[PodView, ...], int]]:
    """Maps a node to the pods to evict and the number of budgets that would break, for extenders to choose from."""
    if _ineligible(pod, cluster, rejection):
        return {}
    search = _Search(pod, profile, cluster)
    found = _candidates(search, rejection.preemptible, CandidateLimit(), rng)
    return {cluster.nodes.names[candidate.row]: (candidate.victims, candidate.violations) for candidate in found}


def less_important_on(rows: Sequence[int], pod: PodView, cluster: Cluster) -> int:
    """The number of these nodes that have a pod less important than this one."""
    return len(_with_less_important(rows, pod, cluster))


def _with_less_important(rows: Sequence[int], pod: PodView, cluster: Cluster) -> Rows:
    lower = cluster.nodes.least_priority < pod.priority
    among = np.fromiter(rows if np.count_nonzero(lower) else (), np.intp)
    return among[lower[among]]


def _chosen(victims: Mapping[str, tuple[Sequence[str], int]], cluster: Cluster) -> Iterator[_Candidate]:
    """The extenders' choices, without the pods that have left since."""
    for node, (uids, violations) in victims.items():
        row = cluster.nodes.row(node)
        there = [] if row is None else [pod for uid in uids if (pod := cluster.nodes.pods[row].get(uid))]
        if row is not None and there:
            yield _Candidate(row, tuple(sorted(there, key=_rank)), violations)


def _candidates(search: _Search, maybe: Sequence[int], wanted: CandidateLimit, rng: random.Random) -> list[_Candidate]:
    """Search until there are enough candidates, and then on until one of them breaks no budget."""
    nodes, enough = search.cluster.nodes, wanted.of(len(maybe))
    rows = _with_less_important(maybe, search.pod, search.cluster)
    search.reasons[NO_VICTIMS] = len(maybe) - len(rows)
    search.reasons[NOT_HELPFUL] = len(nodes) - len(maybe)
    # The start is drawn from all nodes, so that it does not depend on the pods of other nodes.
    offset = int(rows.searchsorted(search.profile.tie_break.choose(len(nodes), rng))) if len(rows) else 0
    found: list[_Candidate] = []
    harmless = False
    for candidate in search.candidates(np.concatenate((rows[offset:], rows[:offset]))):
        found.append(candidate)
        harmless = harmless or not candidate.violations
        if harmless and len(found) >= enough:
            break
    return found


def _best(candidates: list[_Candidate]) -> _Candidate:
    """Chooses by fewest broken budgets, lowest top priority of victims, lowest sum, fewest victims, latest start."""
    least = min(candidate.harm for candidate in candidates)
    return max((candidate for candidate in candidates if candidate.harm == least), key=lambda each: each.first_start)


def _rank(pod: PodView) -> tuple[int, str]:
    """A sort key with the more important pod first: by priority, then by how long it has run."""
    return -pod.priority, status_of(pod.document).get("startTime") or _NOT_STARTED
