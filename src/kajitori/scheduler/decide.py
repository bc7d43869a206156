"""The decision: a pod and the cluster in; a node, or the reasons why there is none, out. Pure; `rng` breaks ties."""

import random
from array import array
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from kajitori.scheduler.extender import ExtenderResults
from kajitori.scheduler.feasibility.filtering import Filters, Rejected, Verdict, unschedulable
from kajitori.scheduler.framework import (
    Bind,
    Change,
    Cluster,
    Decision,
    Filter,
    Permit,
    Plugin,
    PluginError,
    PostBind,
    PostFilter,
    PreBind,
    PreEnqueue,
    QueueSort,
    Remedy,
    Reserve,
    Score,
)
from kajitori.scheduler.model.node_table import Mask
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.model.tie_break import TieBreak
from kajitori.scheduler.plugins import PLUGINS
from kajitori.scheduler.results.records import Ranking, Rejection
from kajitori.scheduler.scoring import ScoreLog, Scorer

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


def by_step(plugins: Iterable[Plugin]) -> Steps:
    """The plugins that take part in each of the STEPS."""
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
        tie_break: TieBreak | None = None,
    ) -> None:
        needs_defaults = filters is None or scores is None or steps is None
        usual = [kind() for kind in PLUGINS] if needs_defaults else []
        self.filters = [p for p in usual if isinstance(p, Filter)] if filters is None else list(filters)
        self.scores = [p for p in usual if isinstance(p, Score)] if scores is None else list(scores)
        self._steps = by_step(usual) if steps is None else steps
        self._weights = dict(weights or {})
        self.tie_break = tie_break or TieBreak()
        self.filtering = Filters(self.filters)
        self._scorer = Scorer(self.scores, self._weights, self.tie_break)
        self._of: dict[type[Plugin], list[Any]] = {
            step: [plugin for plugin in self._steps.get(step, ()) if isinstance(plugin, step)] for step in STEPS
        }

    def of[P: Plugin](self, step: type[P]) -> Sequence[P]:
        """The plugins that take part in a step other than filtering and scoring."""
        return self._of.get(step, ())

    def plugins(self) -> list[Plugin]:
        """The plugins of all steps; one that takes part in several is listed for each."""
        return [*self.filters, *self.scores, *(plugin for plugins in self._steps.values() for plugin in plugins)]

    def with_plugins(self, *plugins: Plugin) -> Profile:
        """The same profile with these plugins added after the others."""
        filters = [*self.filters, *(p for p in plugins if isinstance(p, Filter))]
        scores = [*self.scores, *(p for p in plugins if isinstance(p, Score))]
        added = by_step(plugins)
        steps = {step: [*self._steps.get(step, ()), *added[step]] for step in STEPS}
        return Profile(filters, scores, self._weights, steps, self.tie_break)

    def without(self, *names: str, filters: bool = True, scores: bool = True) -> Profile:
        """Return the same profile without the plugins of these names.

        With `filters=False` they stay as filters, and with `scores=False` as score plugins. In both cases they also
        stay at the other extension points.
        """
        self._check(names)
        steps = self._steps
        if filters and scores:
            steps = {step: [p for p in plugins if p.name not in names] for step, plugins in steps.items()}
        kept_filters = [p for p in self.filters if p.name not in names] if filters else self.filters
        kept_scores = [p for p in self.scores if p.name not in names] if scores else self.scores
        return Profile(kept_filters, kept_scores, self._weights, steps, self.tie_break)

    def only(self, filters: Sequence[Filter], scores: Sequence[Score]) -> Profile:
        """The same profile with only these filter and score plugins."""
        return Profile(filters, scores, self._weights, self._steps, self.tie_break)

    def with_weights(self, **weights: int) -> Profile:
        """The same profile with other weights for the score plugins of these names."""
        self._check(weights)
        return Profile(self.filters, self.scores, self._weights | weights, self._steps, self.tie_break)

    def with_tie_break(self, tie_break: TieBreak) -> Profile:
        """The same profile with another choice among equally good nodes."""
        return Profile(self.filters, self.scores, self._weights, self._steps, tie_break)

    def _check(self, names: Sequence[str] | Mapping[str, int]) -> None:
        """Raise ValueError if the profile has no plugin with one of these names."""
        if unknown := sorted(set(names) - self._names()):
            known = ", ".join(sorted(self._names()))
            raise ValueError(f"no such scheduler plugin: {', '.join(unknown)}; available plugins: {known}")

    def _names(self) -> set[str]:
        return {plugin.name for plugin in self.plugins()}

    def decide(
        self,
        pod: PodView,
        cluster: Cluster,
        rng: random.Random,
        extenders: ExtenderResults | None = None,
        step_done: Callable[[str], None] = lambda _: None,
        score_log: ScoreLog | None = None,
    ) -> Decision:
        """Choose the best node for a pod, or say why none fits. Raises PluginError.

        `extenders` are the responses of external services. `step_done` times each step, and `score_log` logs scores.
        """
        nodes = cluster.nodes
        if not len(nodes):
            return Decision(message="no nodes available to schedule pods", wakes_on=Change.NODE)

        # Filter: find the nodes that fit the pod.
        try:
            verdict = self.run_filters(pod, cluster, prefers_nominated=extenders is None)
        except Rejected as rejection:  # no node can help, for example because the pod's claim does not exist
            return _rejected_everywhere(rejection, len(nodes))
        step_done("Filter")
        if extenders is not None:
            verdict.keep_accepted(extenders, nodes)
        feasible = int(np.count_nonzero(verdict.feasible))
        if not feasible:
            return _with_victims(unschedulable(pod, cluster, verdict), extenders)

        # A pod that has preempted others was nominated for the node that they left. It takes that node if it fits.
        nominated = cluster.nominated.of(pod.uid)
        row = nodes.row(nominated.node) if nominated else None
        if nominated and row is not None and verdict.feasible[row]:
            return Decision(nominated.node, feasible=feasible, rejections=verdict.rejections())

        # Score: rank the feasible nodes, and select the first.
        ranking = self._prioritize_nodes(pod, cluster, verdict, feasible, rng, extenders, score_log)
        step_done("Score")
        return Decision(ranking.nodes[0], feasible=feasible, rejections=verdict.rejections(), ranking=ranking)

    def _prioritize_nodes(
        self,
        pod: PodView,
        cluster: Cluster,
        verdict: Verdict,
        feasible: int,
        rng: random.Random,
        extenders: ExtenderResults | None,
        score_log: ScoreLog | None,
    ) -> Ranking:
        """Rank the feasible nodes by the weighted scores of all plugins and extenders."""
        scores = extenders.scores if extenders else {}
        try:
            return self._scorer.rank(pod, cluster, verdict.feasible, rng, scores, score_log if feasible > 1 else None)
        except PluginError:
            if feasible > 1:
                raise
            # A single node is scored only for the record; upstream does not score it, and so cannot fail here.
            only_node = cluster.nodes.names[int(verdict.feasible.argmax())]
            return Ranking((only_node,), (), array("f"), 1)  # without any plugins' scores

    def best_node(self, pod: PodView, cluster: Cluster, among: Mask | None = None) -> str:
        """The node that `decide` chooses for a pod without a nomination; empty if none fits. Raises PluginError."""
        try:
            feasible = self.run_filters(pod, cluster).feasible
        except Rejected:
            return ""
        if among is not None:
            feasible &= among
        if not np.count_nonzero(feasible):
            return ""
        return cluster.nodes.names[self._scorer.winner(pod, cluster, feasible)]

    def totals(self, pod: PodView, cluster: Cluster) -> tuple[list[float], list[str]]:
        """Each node's score, or minus infinity where the pod does not fit; and the plugins that gave scores.

        A cluster's only node needs no score, and gets 0.
        """
        try:
            feasible = self.run_filters(pod, cluster).feasible
        except Rejected:
            return [-np.inf] * cluster.nodes.rows, []
        needs_scores = cluster.nodes.rows > 1 and np.count_nonzero(feasible)
        parts = self._scorer.weighted(pod, cluster, feasible) if needs_scores else {}
        return np.where(feasible, sum(parts.values()), -np.inf).tolist(), list(parts)

    def run_filters(self, pod: PodView, cluster: Cluster, *, prefers_nominated: bool = False) -> Verdict:
        """Begin an attempt: apply every filter to every node. Raises Rejected and PluginError."""
        pod.state = {}  # what plugins keep during one attempt, like upstream's CycleState
        return self.filtering.run(pod, cluster, prefers_nominated=prefers_nominated)

    def feasible_nodes(self, pod: PodView, cluster: Cluster) -> list[str]:
        """Names of the nodes that every filter accepts."""
        try:
            feasible = self.run_filters(pod, cluster).feasible
        except Rejected:
            return []
        return [cluster.nodes.names[row] for row in np.flatnonzero(feasible).tolist()]

    def fits(self, pod: PodView, row: int, cluster: Cluster) -> bool:
        """Whether one node is feasible, without regard to nominated pods."""
        return self.filtering.fits(pod, row, cluster)

    def reasons(self, pod: PodView, row: int, cluster: Cluster) -> Counter[str]:
        """The reasons of the first filter that rejects one node."""
        return next((reasons for _, reasons in self.filtering.rejecting(pod, row, cluster)), Counter())

    def remedy(self, pod: PodView, refusal: Decision, cluster: Cluster, rng: random.Random) -> Remedy:
        """Run the PostFilter plugins for a pod that fits no node, and return the first remedy, such as a preemption.

        `refusal` is the decision that rejected the pod. If no plugin can help, the result has the messages of all.
        """
        if not len(cluster.nodes):
            return Remedy(node="")
        messages: list[str] = []
        node: str | None = None  # None keeps the pod's nomination, and "" ends it
        for plugin in self.of(PostFilter):
            try:
                found = plugin.remedy(pod, refusal, cluster, self, rng)
            except Exception as error:
                raise PluginError("PostFilter", plugin, error) from error
            if found.node or found.final or found.action:
                return found
            if found.node is not None:
                node = found.node
            messages.append(found.message)
        return Remedy(", ".join(filter(None, messages)), node)


def _with_victims(decision: Decision, extenders: ExtenderResults | None) -> Decision:
    """The decision, with the pods that the extenders allow to be preempted."""
    return replace(decision, victims=extenders.victims) if extenders else decision


def _rejected_everywhere(rejection: Rejected, nodes: int) -> Decision:
    """The decision for a pod that a plugin has rejected without looking at any node."""
    plugin = rejection.plugin
    return Decision(
        message=f"0/{nodes} nodes are available: {rejection.why}.",
        plugins=frozenset({plugin.name}),
        wakes_on=plugin.wakes_on,
        rejected_by=(plugin,),
        outright=True,
        unasked=frozenset(each.name for each in rejection.unasked),
        rejections=(Rejection(plugin.name, nodes, {rejection.why: nodes}),),
    )
