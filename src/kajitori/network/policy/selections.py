"""Knows the pods behind every selector in use. A change costs the selectors that it touches, not all there are."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Protocol

from kajitori.api.meta import ObjectKey
from kajitori.api.selectors import EVERYTHING, LabelSelector
from kajitori.network.policy.documents import Peers
from kajitori.network.policy.selector_index import LabelIndex, Labels, SelectorIndex


@dataclass(frozen=True, slots=True)
class Pod:
    """A pod with an address of its own."""

    ip: str
    node: str = ""
    labels: Labels = field(default_factory=dict)
    ports: Mapping[tuple[str, str], int] = field(default_factory=dict)
    """The numbers of its ports by protocol and name."""


class SelectionListener(Protocol):
    def __call__(self, peers: Peers, old: Pod | None, new: Pod | None) -> None:
        """`old` has left the selection, `new` has joined it."""


class Selections:
    """Only selections that are watched are kept. While a namespace is not known, its pods are in no selection by
    labels of namespaces."""

    def __init__(self, reported: SelectionListener) -> None:
        self._reported = reported
        self._pods: dict[ObjectKey, Pod] = {}
        self._by_namespace: defaultdict[str, LabelIndex[ObjectKey]] = defaultdict(LabelIndex)
        self._namespaces: LabelIndex[str] = LabelIndex()
        self._known: dict[str, Labels] = {}
        self._watched: dict[Peers, int] = {}
        """How many times each selection is watched."""
        self._in_one: defaultdict[str, SelectorIndex[Peers]] = defaultdict(SelectorIndex)
        """Selections in one namespace, by its name."""
        self._in_some: defaultdict[LabelSelector, SelectorIndex[Peers]] = defaultdict(SelectorIndex)
        """Selections in several namespaces, by the selector of these."""
        self._over: SelectorIndex[SelectorIndex[Peers]] = SelectorIndex()
        """The values of `_in_some`."""

    def put_pod(self, key: ObjectKey, new: Pod | None) -> None:
        """None removes the pod."""
        old = self._pods.get(key)
        if old == new:
            return
        before = set(self._of(key, old)) if old else set()
        now = set(self._of(key, new)) if new else set()
        if old:
            self._by_namespace[key.namespace].remove(key)
            if not self._by_namespace[key.namespace]:
                del self._by_namespace[key.namespace]
            del self._pods[key]
        if new:
            self._by_namespace[key.namespace].add(key, new.labels)
            self._pods[key] = new
        for peers in before | now:
            self._reported(peers, old if peers in before else None, new if peers in now else None)

    def put_namespace(self, name: str, labels: Labels | None) -> None:
        """None removes the namespace."""
        old = self._known.get(name)
        if old == labels:
            return
        before, now = set(self._over_namespace(old)), set(self._over_namespace(labels))
        if old is not None:
            self._namespaces.remove(name)
            del self._known[name]
        if labels is not None:
            self._namespaces.add(name, labels)
            self._known[name] = labels
        for index in before ^ now:
            pods = self._by_namespace.get(name)
            for pod in [self._pods[key] for key in pods.matching(EVERYTHING)] if pods else ():
                for peers in index.matching(pod.labels):
                    self._reported(peers, *((pod, None) if index in before else (None, pod)))

    def pods(self, peers: Peers) -> Iterator[Pod]:
        """The pods of a selection now, whether it is watched or not."""
        return (
            self._pods[key]
            for name in self._names(peers)
            if name in self._by_namespace
            for key in self._by_namespace[name].matching(peers.pods)
        )

    def watch(self, peers: Peers) -> Iterator[Pod]:
        """The pods of the selection now. `reported` is called for every later change."""
        self._watched[peers] = self._watched.get(peers, 0) + 1
        if self._watched[peers] == 1:
            index = self._index(peers)
            index.add(peers, peers.pods)
            if not peers.namespace:
                self._over.add(index, peers.namespaces)
        return self.pods(peers)

    def _names(self, peers: Peers) -> Iterable[str]:
        if peers.namespace:
            return (peers.namespace,)
        return self._by_namespace if peers.namespaces.empty else self._namespaces.matching(peers.namespaces)

    def forget(self, peers: Peers) -> None:
        """End one `watch`."""
        self._watched[peers] -= 1
        if self._watched[peers]:
            return
        del self._watched[peers]
        index = self._index(peers)
        index.remove(peers, peers.pods)
        if index:
            return
        if peers.namespace:
            del self._in_one[peers.namespace]
        else:
            del self._in_some[peers.namespaces]
            self._over.remove(index, peers.namespaces)

    def _index(self, peers: Peers) -> SelectorIndex[Peers]:
        return self._in_one[peers.namespace] if peers.namespace else self._in_some[peers.namespaces]

    def _of(self, key: ObjectKey, pod: Pod) -> Iterator[Peers]:
        if index := self._in_one.get(key.namespace):
            yield from index.matching(pod.labels)
        for chosen in self._over_namespace(self._known.get(key.namespace)):
            yield from chosen.matching(pod.labels)

    def _over_namespace(self, labels: Labels | None) -> Iterable[SelectorIndex[Peers]]:
        """The selections that reach into a namespace with these labels, or into one that is not known."""
        if labels is not None:
            return self._over.matching(labels)
        return (self._in_some[EVERYTHING],) if EVERYTHING in self._in_some else ()
