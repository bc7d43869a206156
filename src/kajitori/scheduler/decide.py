"""The decision: a pod and the cluster in; a node, or the reasons why there is none, out. Pure; `rng` breaks ties."""

import random
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TypeVar

import numpy as np

from kajitori.scheduler.extender import Opinions
from kajitori.scheduler.filtering import Judge, Refused, Verdict, availability, explain
from kajitori.scheduler.framework import (
    SCORE_MAX,
    Bind,
    Change,
    Cluster,
    Filter,
    Permit,
    Plugin,
    PostBind,
    PostFilter,
    PreBind,
    PreEnqueue,
    QueueSort,
    Remedy,
    Reserve,
    Score,
    Scores,
)
from kajitori.scheduler.node_table import Mask
from kajitori.scheduler.plugins import PLUGINS
from kajitori.scheduler.pod_view import PodView
from kajitori.scheduler.resource_fit import Room

P = TypeVar("P", bound=Plugin)
Told = Callable[[str, Scores], None]
"""Called with the name of each scoring plugin and its weighted scores of the feasible nodes; with "" for the sums."""
STEPS: tuple[type[Plugin], ...] = (
    PreEnqueue,
    QueueSort,
    PostFilter,
    Reserve,
    Permit,
    PreBind,
    Bind,
    PostBind,
)
"""Plugin steps other than filtering and scoring."""
Steps = Mapping[type[Plugin], Sequence[Plugin]]


@dataclass(frozen=True, slots=True)
class Decision:
    """`node` is empty when no node will do; `message` then says why, as an event does; `plugins` are those refusing."""

    node: str = ""
    message: str = ""
    plugins: frozenset[str] = field(default_factory=frozenset)
    wakes_on: Change = Change.ANY
    """Changes that make another decision worthwhile."""
    preemptible: tuple[int, ...] = ()
    """Rows of nodes that may do once pods have left."""
    refused_by: tuple[Filter, ...] = field(default=(), compare=False, repr=False)
    """The plugins of `plugins`, as objects."""
    victims: Mapping[str, tuple[Sequence[str], int]] | None = field(default=None, compare=False, repr=False)
    """The victims that extenders chose from `preemption.proposals`, if they were asked."""
    outright: bool = False
    """Whether the pod was refused on every node, whatever the node is like."""
    unasked: frozenset[str] = field(default_factory=frozenset)
    """Filters that were not asked, because an earlier one had refused the pod outright."""


def by_step(plugins: Iterable[Plugin]) -> Steps:
    found = list(plugins)
    return {step: [plugin for plugin in found if isinstance(plugin, step)] for step in STEPS}


class Profile:
    """Plugins in order. A score plugin's weight is its own unless `weights` says another.

    Anything not given is as in the default profile.
    """

    def __init__(
        self,
        filters: Sequence[Filter] | None = None,
        scores: Sequence[Score] | None = None,
        weights: Mapping[str, int] | None = None,
        steps: Steps | None = None,
    ) -> None:
        usual = [] if None not in (filters, scores, steps) else [kind() for kind in PLUGINS]
        self.filters = [p for p in usual if isinstance(p, Filter)] if filters is None else list(filters)
        self.scores = [p for p in usual if isinstance(p, Score)] if scores is None else list(scores)
        self._steps = by_step(usual) if steps is None else steps
        self._weights = dict(weights or {})
        self._judge = Judge(self.filters)

    def of(self, step: type[P]) -> list[P]:
        """The plugins that take part in a step other than filtering and scoring."""
        return [plugin for plugin in self._steps.get(step, ()) if isinstance(plugin, step)]

    def with_plugins(self, *plugins: Plugin) -> "Profile":
        """The same profile with these plugins added after the others."""
        filters = [*self.filters, *(p for p in plugins if isinstance(p, Filter))]
        scores = [*self.scores, *(p for p in plugins if isinstance(p, Score))]
        added = by_step(plugins)
        steps = {step: [*self._steps.get(step, ()), *added[step]] for step in STEPS}
        return Profile(filters, scores, self._weights, steps)

    def without(self, *names: str, filters: bool = True, scores: bool = True) -> "Profile":
        """The same profile without the plugins of these names, or without their part as filters or as scores."""
        self._check(names)
        steps = self._steps
        if filters and scores:
            steps = {step: [p for p in plugins if p.name not in names] for step, plugins in steps.items()}
        return Profile(
            [plugin for plugin in self.filters if not filters or plugin.name not in names],
            [plugin for plugin in self.scores if not scores or plugin.name not in names],
            self._weights,
            steps,
        )

    def only(self, filters: Sequence[Filter], scores: Sequence[Score]) -> "Profile":
        return Profile(filters, scores, self._weights, self._steps)

    def with_weights(self, **weights: int) -> "Profile":
        self._check(weights)
        return Profile(self.filters, self.scores, self._weights | weights, self._steps)

    def _check(self, names: Sequence[str] | Mapping[str, int]) -> None:
        if unknown := sorted(set(names) - self._names()):
            known = ", ".join(sorted(self._names()))
            raise ValueError(f"no such scheduler plugin: {', '.join(unknown)}; there are {known}")

    def _names(self) -> set[str]:
        steps = (plugin for plugins in self._steps.values() for plugin in plugins)
        return {plugin.name for plugin in (*self.filters, *self.scores, *steps)}

    def decide(
        self,
        pod: PodView,
        cluster: Cluster,
        rng: random.Random,
        opinions: Opinions | None = None,
        lap: Callable[[str], None] = lambda _: None,
        told: Told | None = None,
    ) -> Decision:
        """Choose the best node; among equals, a random one. `opinions` are the extenders' answers.

        `lap` is called with the name of each extension point when it is done. Raises ValueError for a wrong score.
        """
        nodes = cluster.nodes
        if not len(nodes):
            return Decision(message="no nodes available to schedule pods", wakes_on=Change.NODE)
        try:
            verdict = self._judge.judge(pod, cluster)
        except Refused as refusal:
            return Decision(
                message=f"0/{len(nodes)} nodes are available: {refusal.why}.",
                plugins=frozenset(plugin.name for plugin in refusal.plugins),
                wakes_on=_any_of(plugin.wakes_on for plugin in refusal.plugins),
                refused_by=tuple(refusal.plugins),
                outright=True,
                unasked=frozenset(plugin.name for plugin in refusal.unasked),
            )
        lap("Filter")
        if opinions is not None:
            verdict.heed(opinions, nodes)
        if not verdict.feasible.any():
            found = explain(pod, cluster, verdict)
            message = availability(len(nodes), found.reasons)
            names = frozenset(plugin.name for plugin in found.plugins)
            victims = opinions.victims if opinions else None
            return Decision("", message, names, found.wakes_on, found.preemptible, found.plugins, victims)
        nominated = cluster.nominated.get(pod.uid)
        if nominated and (row := nodes.row(nominated.node)) is not None and verdict.feasible[row]:
            return Decision(node=nominated.node)
        best = self._best(pod, cluster, verdict.feasible, opinions.scores if opinions else {}, rng, told)
        lap("Score")
        return Decision(node=nodes.names[best])

    def judge(self, pod: PodView, cluster: Cluster) -> Verdict:
        """Every filter on every node."""
        return self._judge.judge(pod, cluster)

    def feasible_nodes(self, pod: PodView, cluster: Cluster) -> list[str]:
        """Names of the nodes that every filter accepts."""
        try:
            feasible = self.judge(pod, cluster).feasible
        except Refused:
            return []
        return [cluster.nodes.names[row] for row in np.flatnonzero(feasible).tolist()]

    def fits(self, pod: PodView, row: int, cluster: Cluster) -> bool:
        """Whether one node will do, without regard to nominated pods."""
        return self._judge.fits(pod, row, cluster)

    def room(self, pod: PodView, cluster: Cluster) -> Room | None:
        """The room for the pod on each node; None when the pods there matter by more than the room they take."""
        return self._judge.room(pod, cluster)

    def reasons(self, pod: PodView, row: int, cluster: Cluster) -> Counter[str]:
        """The reasons why one node will not do."""
        return self._judge.reasons(pod, row, cluster)

    def _best(
        self,
        pod: PodView,
        cluster: Cluster,
        feasible: Mask,
        others: Mapping[str, float],
        rng: random.Random,
        told: Told | None,
    ) -> int:
        """`others` are the scores of extenders, by node."""
        candidates = np.flatnonzero(feasible)
        if len(candidates) > 1:
            total = np.where(feasible, 0.0, -np.inf)
            for plugin in self.scores:
                scores = plugin.score(pod, cluster, feasible)
                if scores is not None:
                    if type(plugin) not in PLUGINS:
                        _check_range(plugin, scores[candidates])
                    weight = self._weights.get(plugin.name, plugin.weight)
                    total += scores if weight == 1 else scores * weight
                    if told:
                        told(plugin.name, np.where(feasible, scores * weight, -np.inf))
            for node, score in others.items():
                if (row := cluster.nodes.row(node)) is not None:
                    total[row] += score
            if told:
                told("", total)
            candidates = np.flatnonzero(total == total.max())
        return int(candidates[rng.randrange(len(candidates))])

    def remedy(self, pod: PodView, refusal: Decision, cluster: Cluster, rng: random.Random) -> Remedy:
        """A way to make room for a pod that the decision refused."""
        if not len(cluster.nodes):
            return Remedy(node="")
        messages: list[str] = []
        node: str | None = None
        for plugin in self.of(PostFilter):
            found = plugin.remedy(pod, refusal, cluster, self, rng)
            if found.node or found.final:
                return found
            node = node if found.node is None else found.node
            messages.append(found.message)
        return Remedy(", ".join(filter(None, messages)), node)


def _check_range(plugin: Score, scores: Scores) -> None:
    wrong = scores[(scores < 0) | (scores > SCORE_MAX)]
    if len(wrong):
        raise ValueError(
            f'plugin "{plugin.name}" returns an invalid score {wrong[0]:g}, it should in the range of '
            f"[0, {SCORE_MAX}] after normalizing"
        )


def _any_of(changes: Iterable[Change]) -> Change:
    found = Change(0)
    for change in changes:
        found |= change
    return found
