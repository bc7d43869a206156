"""Finds the pods to evict so that a more important pod fits. Changes made to the table for trial are undone.

The rules are upstream's (pod priority and preemption, KEP-564): only pods of lower priority, as few and as unimportant
as possible, disruption budgets broken only when there is no other way.
"""

import random
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

import numpy as np

from kajitori.api.meta import Object, condition_of, namespace_of
from kajitori.api.selectors import LabelSelector, from_label_selector
from kajitori.kit.once import once
from kajitori.scheduler.filtering import availability, away, nominated_before, placed
from kajitori.scheduler.framework import Cluster, Decision, Filtering, Remedy
from kajitori.scheduler.pod_view import PodView
from kajitori.scheduler.resource_fit import FreeResources, free_resources

BY_SCHEDULER = "PreemptionByScheduler"
"""Reason of the condition DisruptionTarget on pods that were evicted for another."""
NOT_HELPFUL = "Preemption is not helpful for scheduling"
NO_VICTIMS = "No preemption victims found for incoming pod"
_NOT_STARTED = "~"
"""Sorts after any timestamp."""


@dataclass(frozen=True, slots=True)
class Enough:
    """The number of nodes that are enough to choose from: a share of those that may help, but at least `least`."""

    percent: int = 10
    least: int = 100

    def of(self, nodes: int) -> int:
        return max(nodes * self.percent // 100, self.least)


@dataclass(slots=True)
class Budget:
    """A PodDisruptionBudget: how many more of its pods may leave; pods in `released` have already been let go."""

    namespace: str
    selector: LabelSelector
    allowed: int
    released: frozenset[str]

    def covers(self, pod: PodView) -> bool:
        return (
            self.namespace == pod.namespace
            and not self.selector.empty
            and self.selector.matches(pod.labels)
            and pod.name not in self.released
        )


def budget_of(document: Object) -> Budget:
    status = document.get("status") or {}
    return Budget(
        namespace_of(document),
        from_label_selector(document["spec"].get("selector")),
        status.get("disruptionsAllowed") or 0,
        frozenset(status.get("disruptedPods") or ()),
    )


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


@dataclass
class _Search:
    """The search for one pod. `reasons` counts nodes by the reason why evictions there do not help."""

    pod: PodView
    profile: Filtering
    cluster: Cluster
    budgets: Sequence[Budget]
    reasons: Counter[str] = field(default_factory=Counter)
    _promised: Mapping[str, Sequence[PodView]] = field(init=False)

    def __post_init__(self) -> None:
        self._promised = nominated_before(self.pod, self.cluster)

    @once
    def _free(self) -> FreeResources | None:
        return free_resources(self.profile.filters, self.pod, self.cluster)

    def in_search_order(self, rows: Sequence[int]) -> list[int]:
        """Nodes with nominated pods come last: in a burst of preemptions there are many, and they rarely help."""
        if not self._promised:
            return list(rows)
        among = np.array(rows, np.intp)
        taken = self.cluster.nodes.mask_of(self._promised)[among]
        return [*among[~taken].tolist(), *among[taken].tolist()]

    def candidate(self, row: int) -> _Candidate | None:
        """Like `_search`. Where only sums decide, a result is kept until the node's pods or the request change."""
        nodes, free = self.cluster.nodes, self._free
        if self.budgets or not free or not free.allowed[row] or nodes.names[row] in self._promised:
            return self._search(row)
        inputs = (free.filter, self._request, [pod.document for pod in nodes.pods[row].values()])
        known = self._known.get(row)
        if known is None or known[0] != inputs:
            if (found := self._search(row)) is None:
                return None
            known = self._known[row] = inputs, found
        return known[1]

    @once
    def _request(self) -> object:
        return self.pod.requests_key, self.pod.priority, self.cluster.nodes.delegated

    @once
    def _known(self) -> dict[int, tuple[object, _Candidate]]:
        known: dict[int, tuple[object, _Candidate]] = self.cluster.nodes.while_nodes_stay("preemption candidates", dict)
        return known

    def _search(self, row: int) -> _Candidate | None:
        """The fewest pods that must leave this node; None if that does not help, and then the reason is counted."""
        nodes = self.cluster.nodes
        lower = sorted((p for p in nodes.pods[row].values() if p.priority < self.pod.priority), key=_rank)
        violating, harmless = self._by_budgets(lower)
        promised = self._promised.get(nodes.names[row], ())
        if self._free and self._free.allowed[row] and self._free.decides_among(promised):
            victims = self._by_sums(self._free, row, (*violating, *harmless), promised)
        else:
            victims = self._by_trying(row, (*violating, *harmless), promised)
        if victims is None:
            return None
        if not victims:
            self.reasons[f'expected at least one victim pod on node "{nodes.names[row]}"'] += 1
            return None
        broken = sum(p.uid in victims for p in violating)
        return _Candidate(row, tuple(p for p in lower if p.uid in victims), broken)

    def _by_sums(
        self, sums: FreeResources, row: int, lower: Sequence[PodView], promised: Sequence[PodView]
    ) -> set[str] | None:
        """The uids of the pods that must leave, found by adding up requests; None when evicting all does not help."""
        free = sums.left(row, without=lower, beside=promised)
        if short := sums.shortages(free):
            self.reasons.update(short)
            return None
        victims = set()
        for pod in lower:
            with_it = sums.after(free, pod)
            if min(with_it, default=0) < 0:
                victims.add(pod.uid)
            else:
                free = with_it
        return victims

    def _by_trying(self, row: int, lower: Sequence[PodView], promised: Sequence[PodView]) -> set[str] | None:
        """The same by applying the filters again, for pods to which others matter by more than their requests."""
        cluster = self.cluster
        node = cluster.nodes.names[row]
        with placed(promised, node, cluster), away(lower, node, cluster):
            if not self.profile.fits(self.pod, row, cluster):
                self.reasons.update(self.profile.reasons(self.pod, row, cluster))
                return None
            return {pod.uid for pod in lower if not self._may_stay(pod, row)}

    def _may_stay(self, pod: PodView, row: int) -> bool:
        nodes = self.cluster.nodes
        nodes.put_pod(pod, nodes.names[row])
        if self.profile.fits(self.pod, row, self.cluster):
            return True
        nodes.remove_pod(pod.uid)
        return False

    def _by_budgets(self, pods: Sequence[PodView]) -> tuple[list[PodView], list[PodView]]:
        """Divides pods into those whose eviction would break a budget, and the others."""
        if not self.budgets:
            return [], list(pods)
        budgets = [replace(budget) for budget in self.budgets]
        violating: list[PodView] = []
        harmless: list[PodView] = []
        for pod in pods:
            covering = [budget for budget in budgets if pod.labels and budget.covers(pod)]
            for budget in covering:
                budget.allowed -= 1
            (violating if any(budget.allowed < 0 for budget in covering) else harmless).append(pod)
        return violating, harmless


def is_preempted(pod: PodView) -> bool:
    condition = condition_of(pod.document, "DisruptionTarget") or {}
    return condition.get("status") == "True" and condition.get("reason") == BY_SCHEDULER


def _ineligible(pod: PodView, cluster: Cluster, refusal: Decision) -> str:
    """The reason why the pod may not have others evicted; empty when it may."""
    if pod.spec.get("preemptionPolicy") == "Never":
        return "not eligible due to preemptionPolicy=Never."
    nomination = cluster.nominated.get(pod.uid)
    row = cluster.nodes.row(nomination.node) if nomination else None
    if row is not None and row in refusal.preemptible:
        lower = (other for other in cluster.nodes.pods[row].values() if other.priority < pod.priority)
        if any(other.deleting and is_preempted(other) for other in lower):
            return "not eligible due to a terminating pod on the nominated node."
    return ""


def preempt(
    pod: PodView,
    refusal: Decision,
    cluster: Cluster,
    profile: Filtering,
    budgets: Iterable[Object],
    rng: random.Random,
    enough: Enough = Enough(),
) -> Remedy:
    """Find a node and victims for a pod that the decision rejected. `budgets` are all PodDisruptionBudgets."""
    if why := _ineligible(pod, cluster, refusal):
        return Remedy(f"preemption: {why}")
    search = _Search(pod, profile, cluster, [budget_of(document) for document in budgets])
    found = _candidates(search, refusal.preemptible, enough, rng)
    if refusal.victims is not None and found:
        found = list(_chosen(refusal.victims, cluster))
        if not found:
            return Remedy("preemption: no candidate node for preemption")
    if found:
        best = _best(found)
        return Remedy(node=cluster.nodes.names[best.row], victims=best.victims)
    return Remedy(f"preemption: {availability(len(cluster.nodes), +search.reasons)}", node="")


def proposals(
    pod: PodView,
    refusal: Decision,
    cluster: Cluster,
    profile: Filtering,
    rng: random.Random,
) -> dict[str, tuple[tuple[PodView, ...], int]]:
    """Maps a node to the pods to evict and the number of budgets that would break, for extenders to choose from."""
    if _ineligible(pod, cluster, refusal):
        return {}
    search = _Search(pod, profile, cluster, [budget_of(document) for document in cluster.budgets.values()])
    found = _candidates(search, refusal.preemptible, Enough(), rng)
    return {cluster.nodes.names[candidate.row]: (candidate.victims, candidate.violations) for candidate in found}


def less_important_on(rows: Sequence[int], pod: PodView, cluster: Cluster) -> int:
    """The number of these nodes that have a pod less important than this one."""
    return len(_with_less_important(rows, pod, cluster))


def _with_less_important(rows: Sequence[int], pod: PodView, cluster: Cluster) -> list[int]:
    lower = cluster.nodes.least_priority < pod.priority
    if not lower.any():
        return []
    among = np.array(rows, np.intp)
    found: list[int] = among[lower[among]].tolist()
    return found


def _chosen(victims: Mapping[str, tuple[Sequence[str], int]], cluster: Cluster) -> Iterator[_Candidate]:
    """The extenders' choices, without the pods that have left since."""
    for node, (uids, violations) in victims.items():
        row = cluster.nodes.row(node)
        there = [] if row is None else [pod for uid in uids if (pod := cluster.nodes.pods[row].get(uid))]
        if row is not None and there:
            yield _Candidate(row, tuple(sorted(there, key=_rank)), violations)


def _candidates(search: _Search, maybe: Sequence[int], wanted: Enough, rng: random.Random) -> list[_Candidate]:
    """Search until there are enough candidates, and then on until one of them breaks no budget."""
    nodes, enough = search.cluster.nodes, wanted.of(len(maybe))
    rows = _with_less_important(maybe, search.pod, search.cluster)
    search.reasons[NO_VICTIMS] = len(maybe) - len(rows)
    search.reasons[NOT_HELPFUL] = len(nodes) - len(maybe)
    offset = rng.randrange(len(rows)) if rows else 0
    found: list[_Candidate] = []
    harmless = False
    for row in search.in_search_order(rows[offset:] + rows[:offset]):
        candidate = search.candidate(row)
        if candidate is not None:
            found.append(candidate)
            harmless = harmless or not candidate.violations
            if harmless and len(found) >= enough:
                break
    return found


def _best(candidates: list[_Candidate]) -> _Candidate:
    """Chooses by fewest broken budgets, lowest top priority of victims, lowest sum, fewest victims, latest start."""
    least = min(candidate.harm for candidate in candidates)
    return max((candidate for candidate in candidates if candidate.harm == least), key=_first_start)


def _first_start(candidate: _Candidate) -> str:
    """The earliest start among the most important victims."""
    return _rank(candidate.victims[0])[1]


def _rank(pod: PodView) -> tuple[int, str]:
    """A sort key with the more important pod first: by priority, then by how long it has run."""
    return -pod.priority, (pod.document.get("status") or {}).get("startTime") or _NOT_STARTED
