"""Finds the selectors that match some labels, or the objects that a selector matches, without looking at all."""

from collections.abc import Hashable, Iterator, Mapping

from kajitori.api.selectors import IN, LabelSelector

Labels = Mapping[str, str]
_Pair = tuple[str, str]


def _needed(selector: LabelSelector) -> list[_Pair]:
    """Labels of which an object must have one; none when no requirement names values."""
    values = next((r for r in selector.requirements if r.operator == IN), None)
    return [(values.key, value) for value in values.values] if values else []


class SelectorIndex[Item: Hashable]:
    """Items with a selector each. One that names a label's value costs nothing for objects without it."""

    def __init__(self) -> None:
        self._by_label: dict[_Pair, dict[Item, LabelSelector]] = {}
        self._others: dict[Item, LabelSelector] = {}

    def __bool__(self) -> bool:
        return bool(self._by_label or self._others)

    def add(self, item: Item, selector: LabelSelector) -> None:
        if not (pairs := _needed(selector)):
            self._others[item] = selector
        for pair in pairs:
            self._by_label.setdefault(pair, {})[item] = selector

    def remove(self, item: Item, selector: LabelSelector) -> None:
        self._others.pop(item, None)
        for pair in _needed(selector):
            found = self._by_label[pair]
            del found[item]
            if not found:
                del self._by_label[pair]

    def matching(self, labels: Labels) -> Iterator[Item]:
        for item, selector in self._others.items():
            if selector.matches(labels):
                yield item
        for pair in labels.items():
            for item, selector in self._by_label.get(pair, {}).items():
                if selector.matches(labels):
                    yield item


class LabelIndex[Item: Hashable]:
    """Items with labels each."""

    def __init__(self) -> None:
        self._labels: dict[Item, Labels] = {}
        self._by_label: dict[_Pair, set[Item]] = {}

    def __bool__(self) -> bool:
        return bool(self._labels)

    def add(self, item: Item, labels: Labels) -> None:
        self._labels[item] = labels
        for pair in labels.items():
            self._by_label.setdefault(pair, set()).add(item)

    def remove(self, item: Item) -> None:
        for pair in self._labels.pop(item).items():
            found = self._by_label[pair]
            found.discard(item)
            if not found:
                del self._by_label[pair]

    def matching(self, selector: LabelSelector) -> Iterator[Item]:
        pairs = _needed(selector)
        candidates = [item for pair in pairs for item in self._by_label.get(pair, ())] if pairs else self._labels
        return (item for item in candidates if selector.matches(self._labels[item]))
