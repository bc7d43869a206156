"""Pairs labels with selectors, without comparing every object of a namespace with every selector."""

from collections import Counter
from collections.abc import Hashable, Iterable, Mapping

from kajitori.api.selectors.requirements import IN, LabelSelector

_Place = tuple[str | None, ...]
"""A namespace, followed by label keys and then their values."""


def required_labels(selector: LabelSelector) -> list[dict[str, str]]:
    """Sets of labels with the same keys, of which a selected object has one."""
    named = [each for each in selector.requirements if each.operator == IN]
    fixed = {each.key: each.values[0] for each in named if len(each.values) == 1}
    varying = next((each for each in named if each.key not in fixed), None)
    return [fixed | {varying.key: value} for value in varying.values] if varying else [fixed]


class _Places[K: Hashable]:
    """The keys at each place, in the order of their arrival. An empty place is removed."""

    def __init__(self) -> None:
        self._keys: dict[_Place, dict[K, None]] = {}

    def at(self, place: _Place) -> Mapping[K, None]:
        return self._keys.get(place, {})

    def add(self, key: K, places: Iterable[_Place]) -> None:
        for place in places:
            self._keys.setdefault(place, {})[key] = None

    def remove(self, key: K, places: Iterable[_Place]) -> None:
        for place in places:
            del self._keys[place][key]
            if not self._keys[place]:
                del self._keys[place]


class SelectorIndex[K: Hashable]:
    """Finds the selectors that match an object. Those that name no value, such as `Exists`, are always compared."""

    def __init__(self) -> None:
        self._selectors: dict[K, tuple[str, LabelSelector]] = {}
        self._places = _Places[K]()
        self._label_keys: dict[str, Counter[tuple[str, ...]]] = {}
        """For each namespace, the combinations of keys that its selectors require."""

    def put(self, key: K, namespace: str, selector: LabelSelector) -> None:
        if self._selectors.get(key) == (namespace, selector):
            return
        self.drop(key)
        self._selectors[key] = namespace, selector
        required = required_labels(selector)
        self._places.add(key, ((namespace, *labels, *labels.values()) for labels in required))
        self._label_keys.setdefault(namespace, Counter()).update(map(tuple, required))

    def drop(self, key: K) -> None:
        if key not in self._selectors:
            return
        namespace, selector = self._selectors.pop(key)
        required = required_labels(selector)
        self._places.remove(key, ((namespace, *labels, *labels.values()) for labels in required))
        self._label_keys[namespace] -= Counter(map(tuple, required))
        if not self._label_keys[namespace]:
            del self._label_keys[namespace]

    def selector(self, key: K) -> LabelSelector:
        return self._selectors[key][1]

    def selecting(self, namespace: str, labels: Mapping[str, str]) -> list[K]:
        return [
            key
            for names in self._label_keys.get(namespace, ())
            for key in self._places.at((namespace, *names, *map(labels.get, names)))
            if self._selectors[key][1].matches(labels)
        ]


class LabelIndex:
    """Finds the names of the objects that may match a selector."""

    def __init__(self) -> None:
        self._labels: dict[tuple[str, str], Mapping[str, str]] = {}
        self._places = _Places[str]()

    def put(self, namespace: str, name: str, labels: Mapping[str, str]) -> None:
        """An object without labels is removed."""
        before = self._labels.get((namespace, name), {})
        if labels == before:
            return
        self._places.remove(name, ((namespace, *label) for label in before.items()))
        self._places.add(name, ((namespace, *label) for label in labels.items()))
        self._labels[namespace, name] = labels
        if not labels:
            del self._labels[namespace, name]

    def candidates(self, namespace: str, selector: LabelSelector) -> list[str] | None:
        """Those with the rarest label that the selector requires; None if it requires none."""
        choices = [
            [self._places.at((namespace, each.key, value)) for value in each.values]
            for each in selector.requirements
            if each.operator == IN
        ]
        if not choices:
            return None
        return [name for names in min(choices, key=lambda found: sum(map(len, found))) for name in names]
