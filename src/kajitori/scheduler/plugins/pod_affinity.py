"""Affinity and anti-affinity between pods, per domain of a label: terms of the pod itself, and of pods on nodes."""

from collections import Counter
from collections.abc import Iterator

import numpy as np

from kajitori.scheduler.framework import SCORE_MAX, Change, Cluster, Event, Filter, Score, Scores, first_reasons
from kajitori.scheduler.model.node_table import ABSENT, Column, Mask
from kajitori.scheduler.model.pod_view import PodView
from kajitori.scheduler.model.terms import AllOf


class InterPodAffinity(Filter, Score):
    """Filters by required terms and scores by preferred ones."""

    name = "InterPodAffinity"
    weight = 2
    wakes_on = Change.NODE | Change.POD_LEFT | Change.POD_CAME

    def __init__(self, hard_weight: int = 1, ignores_preferences_of_others: bool = False) -> None:
        """A required affinity of a running pod attracts other pods like a preference with the weight `hard_weight`."""
        self._hard_weight = hard_weight
        self._ignores_preferences_of_others = ignores_preferences_of_others

    def filter(self, pod: PodView, cluster: Cluster) -> Mask | None:
        if not (pod.required_affinity or pod.required_anti_affinity or cluster.counts.has_terms):
            return None
        masks = (self._affinity(pod, cluster), self._anti(pod, cluster), self._kept_away(pod, cluster))
        asked = [mask for mask in masks if mask is not None]
        return np.logical_and.reduce(asked) if asked else None

    def helped_by(self, pod: PodView, event: Event, cluster: Cluster) -> bool:
        """Only pods help that this one wants near or far, or that want it far."""
        there = event.pod
        if there is None:
            return True
        terms = (*pod.required_affinity, *pod.required_anti_affinity)
        return any(term.matches(there, cluster.namespaces) for term in terms) or any(
            term.matches(pod, cluster.namespaces) for term in there.required_anti_affinity
        )

    def reasons(self, pod: PodView, refused: Mask, cluster: Cluster) -> Counter[str]:
        own = (
            ("node(s) didn't match pod affinity rules", self._affinity(pod, cluster)),
            ("node(s) didn't match pod anti-affinity rules", self._anti(pod, cluster)),
        )
        asked = [(reason, mask) for reason, mask in own if mask is not None]
        return first_reasons(refused, asked, "node(s) didn't satisfy existing pods anti-affinity rules")

    def helped_by_preemption(self, pod: PodView, refused: Mask, cluster: Cluster) -> Mask:
        """Only for nodes where affinity is met: evicting pods cannot bring the pods that it requires."""
        affinity = self._affinity(pod, cluster)
        return refused if affinity is None else refused & affinity

    def _affinity(self, pod: PodView, cluster: Cluster) -> Mask | None:
        terms = pod.required_affinity
        if not terms:
            return None
        counted = terms[0] if len(terms) == 1 else AllOf(terms)
        has_domain, together, nobody = cluster.nodes.alive.copy(), cluster.nodes.alive.copy(), True
        for term in terms:
            has_domain &= cluster.nodes.label_column(term.topology_key) != ABSENT
            in_domain = cluster.counts.in_domain(counted, term.topology_key) > 0
            nobody = nobody and not in_domain.any()
            together &= in_domain
        if nobody and all(term.matches(pod, cluster.namespaces) for term in terms):
            # The first pod of a group that wants to be together may start on any node that has the labels.
            return has_domain
        return together

    def _anti(self, pod: PodView, cluster: Cluster) -> Mask | None:
        mask: Mask | None = None
        for term in pod.required_anti_affinity:
            free = cluster.counts.in_domain(term, term.topology_key) == 0
            mask = free if mask is None else mask & free
        return mask

    def _kept_away(self, pod: PodView, cluster: Cluster) -> Mask | None:
        mask: Mask | None = None
        for in_domain in cluster.counts.keeping_away(pod):
            free = in_domain == 0
            mask = free if mask is None else mask & free
        return mask

    def score(self, pod: PodView, cluster: Cluster, feasible: Mask) -> Scores | None:
        if not (pod.preferred_affinity or cluster.counts.has_terms):
            return None
        raw: Column | None = None
        for weight, in_domain in self._preferences(pod, cluster):
            part: Column = weight * in_domain
            raw = part if raw is None else raw + part
        if raw is None:
            return None
        among = raw[feasible]
        least, most = int(among.min()), int(among.max())
        return np.floor(SCORE_MAX * ((raw - least) / (most - least))) if most > least else None

    def _preferences(self, pod: PodView, cluster: Cluster) -> Iterator[tuple[int, Column]]:
        if self._ignores_preferences_of_others and not pod.preferred_affinity:
            return
        for weight, term in pod.preferred_affinity:
            yield weight, cluster.counts.in_domain(term, term.topology_key)
        yield from cluster.counts.preferring(pod)
        if self._hard_weight:
            for in_domain in cluster.counts.requiring(pod):
                yield self._hard_weight, in_domain
