"""Finds those of many terms that select a pod, without matching each of them."""

from collections.abc import Hashable, Iterator, Mapping
from dataclasses import dataclass

from kajitori.api.selectors import IN
from kajitori.scheduler.model.pod_view import AffinityTerm, PodView

Anchor = tuple[str, str, str]
"""Namespace ("" for any), label and value that a selected pod has."""
_NAMESPACES_MAX = 8
"""A term with more is indexed for all namespaces, because each one multiplies its anchors."""
ANYWHERE: Anchor = ("", "", "")


@dataclass(frozen=True, slots=True)
class AllOf:
    """Selects the pods that every one of the terms selects."""

    terms: tuple[AffinityTerm, ...]

    def matches(self, pod: PodView, namespaces: Mapping[str, Mapping[str, str]]) -> bool:
        return all(term.matches(pod, namespaces) for term in self.terms)


Term = AffinityTerm | AllOf


def selects_namespaces(term: Term) -> bool:
    """Whether the selection depends on the labels of namespaces."""
    return any(t.namespace_selector is not None for t in _parts(term))


def _parts(term: Term) -> tuple[AffinityTerm, ...]:
    return term.terms if isinstance(term, AllOf) else (term,)


def anchor_choices(term: Term) -> list[list[Anchor]]:
    """The ways to index a term: for each label that it requires, one anchor per namespace and allowed value.

    Every selected pod has an anchor of each list, so any one list finds them all.
    """
    first = _parts(term)[0]  # a selected pod matches all parts, so one is enough
    namespaces = [""]
    if first.namespaces is not None and first.namespace_selector is None and len(first.namespaces) <= _NAMESPACES_MAX:
        namespaces = sorted(first.namespaces)
    choices = []
    for requirement in first.selector.requirements:
        if requirement.operator == IN:
            anchors = [(namespace, requirement.key, value) for namespace in namespaces for value in requirement.values]
            choices.append(anchors)
    return choices or [[ANYWHERE]]


class TermIndex[K: Hashable]:
    """Terms by key. Each is indexed by the label that it requires with the fewest others, because the workloads of a
    chart share most of their labels."""

    def __init__(self) -> None:
        self._terms: dict[K, tuple[Term, list[Anchor]]] = {}
        self._by_anchor: dict[Anchor, dict[K, None]] = {}

    def add(self, key: K, term: Term) -> None:
        anchors = min(anchor_choices(term), key=self._count_terms_at)
        self._terms[key] = term, anchors
        for anchor in anchors:
            self._by_anchor.setdefault(anchor, {})[key] = None

    def _count_terms_at(self, anchors: list[Anchor]) -> int:
        return sum(len(self._by_anchor.get(anchor, ())) for anchor in anchors)

    def discard(self, key: K) -> None:
        _, anchors = self._terms.pop(key)
        for anchor in anchors:
            del self._by_anchor[anchor][key]
            if not self._by_anchor[anchor]:
                del self._by_anchor[anchor]

    def selecting(self, pod: PodView, namespaces: Mapping[str, Mapping[str, str]]) -> Iterator[K]:
        """The keys of the terms that select the pod. Only terms at an anchor of the pod, or ANYWHERE, are tried."""
        if not self._terms:
            return
        candidates: dict[K, None] = dict(self._by_anchor.get(ANYWHERE, {}))
        for label, value in pod.labels.items():
            candidates |= self._by_anchor.get((pod.namespace, label, value), {})
            candidates |= self._by_anchor.get(("", label, value), {})
        for key in candidates:
            term, _ = self._terms[key]
            if term.matches(pod, namespaces):
                yield key
