"""Runs the Score plugins on the feasible nodes, and picks the winner and the runners-up."""

import random
from array import array
from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache, reduce

import numpy as np

from kajitori.scheduler.framework import SCORE_MAX, Cluster, PluginError, Score, Scores
from kajitori.scheduler.model.node_table import Mask, read_only
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.model.tie_break import TieBreak
from kajitori.scheduler.plugins import PLUGINS
from kajitori.scheduler.results.records import EXTENDERS, RANKED_MAX, Ranking

ScoreLog = Callable[[str, Scores], None]
"""Called with the name of each scoring plugin and its weighted scores of the feasible nodes; with "" for the totals."""


class Scorer:
    """Runs the Score plugins and ranks the nodes. `weights` overrides the plugins' own weights, by name."""

    def __init__(self, plugins: Sequence[Score], weights: Mapping[str, int], tie_break: TieBreak) -> None:
        self._plugins = [(p, weights.get(p.name, p.weight), type(p) not in PLUGINS) for p in plugins]
        """Each plugin with its weight, and whether it is a user's own and not built in."""
        self._tie_break = tie_break

    def rank(
        self,
        pod: PodView,
        cluster: Cluster,
        feasible: Mask,
        rng: random.Random,
        extenders: Mapping[str, float],
        log: ScoreLog | None,
    ) -> Ranking:
        """Score the feasible nodes, and return the best few with each plugin's score. The first is the chosen one.

        `extenders` has the extenders' scores by node name. Raises PluginError.
        """
        parts = self.weighted(pod, cluster, feasible)
        if log:
            for name, scores in parts.items():
                log(name, np.where(feasible, scores, -np.inf))
        if extenders:
            parts[EXTENDERS] = np.array([extenders.get(node, 0.0) for node in cluster.nodes.names])
        total = np.zeros(len(feasible))
        for scores in parts.values():
            total += scores
        total[~feasible] = -np.inf
        if log:
            log("", total)
        rows, ties = self._best(total, rng)
        best_nodes = tuple([cluster.nodes.names[row] for row in rows])
        # A flat array saves memory in the decision records: one plugin's scores of these nodes, then the next one's.
        best_scores = array("f", [scores.item(row) for scores in parts.values() for row in rows])
        return Ranking(best_nodes, _shared(tuple(parts)), best_scores, ties)

    def winner(self, pod: PodView, cluster: Cluster, feasible: Mask) -> int:
        """The row that `rank` puts first, without a record of the others. Raises PluginError."""
        rows = feasible.nonzero()[0]
        if len(rows) > 1 and (parts := self.weighted(pod, cluster, feasible)):
            total = reduce(np.add, parts.values())[rows]
            best_score = total[total.argmax()]
            rows = rows[total == best_score]
        if len(rows) == 1 or self._tie_break.rule == "first":
            return rows.item(0)
        return rows.item(self._tie_break.choose(len(rows), self._tie_break.generator(pod)))

    def weighted(self, pod: PodView, cluster: Cluster, feasible: Mask) -> dict[str, Scores]:
        """Run every Score plugin, and return its scores times its weight, by the plugin's name. Raises PluginError."""
        parts: dict[str, Scores] = {}
        for plugin, weight, is_custom in self._plugins:
            try:
                # A user's own plugin must not change the mask, and its result is validated.
                scores = plugin.score(pod, cluster, read_only(feasible) if is_custom else feasible)
                if scores is not None and is_custom:
                    scores = _checked(plugin, scores, feasible)
            except Exception as error:
                raise PluginError("Score", plugin, error) from error
            if scores is not None:
                weighted = scores if weight == 1 else scores * weight
                parts[plugin.name] = parts[plugin.name] + weighted if plugin.name in parts else weighted
        return parts

    def _best(self, total: Scores, rng: random.Random) -> tuple[list[int], int]:
        """Return the indexes of the `RANKED_MAX` best nodes, the chosen one first, and how many share the top score.

        This overwrites `total`, which has each node's score, and minus infinity for nodes that are not feasible.
        """
        best_score = total[total.argmax()]
        tied = (total == best_score).nonzero()[0]
        winner = tied.item(self._tie_break.choose(len(tied), rng))
        other_tied = [row for row in tied[:RANKED_MAX].tolist() if row != winner]
        rows = [winner, *other_tied][:RANKED_MAX]
        if len(rows) < RANKED_MAX:
            # Fill up with the next best nodes. Each one that is taken gets minus infinity, so `argmax` finds the next.
            total[tied] = -np.inf
            while len(rows) < RANKED_MAX and total[row := int(total.argmax())] > -np.inf:
                rows.append(row)
                total[row] = -np.inf
        return rows, len(tied)


@lru_cache(maxsize=256)
def _shared(names: tuple[str, ...]) -> tuple[str, ...]:
    """Return an equal tuple from the cache, so that all decision records with the same plugins share one."""
    return names


def _checked(plugin: Score, scores: Scores, feasible: Mask) -> Scores:
    """Return a custom plugin's scores with 0 for infeasible nodes. Raises ValueError for a wrong shape or range."""
    if np.shape(scores) != feasible.shape:
        raise ValueError(f"score() returned shape {np.shape(scores)}: return {feasible.shape}, one score per row")
    scores = np.where(feasible, scores, 0.0)
    if not (scores.min() >= 0 and scores.max() <= SCORE_MAX):
        wrong = scores[~((scores >= 0) & (scores <= SCORE_MAX))]
        raise ValueError(
            f'plugin "{plugin.name}" returns an invalid score {wrong[0]:g}, it should in the range of '
            f"[0, {SCORE_MAX}] after normalizing"
        )
    return scores
