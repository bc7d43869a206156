"""Combines many conditions on labels or fields into one check for each name.

A query may have 14,000 conditions, and a list applies them to every object. Combined, their cost depends on the number
of the object's labels and not on the number of conditions.
"""

import re
from collections.abc import Iterable, Mapping

MANY = 16
"""Fewer conditions are checked one by one, which is cheaper than combining them."""


Condition = tuple[str, str, tuple[str, ...]]
"""A label or field, an operator of the API, and its values."""


class _LabelRequirements:
    """All conditions on one label, for an object that has it."""

    __slots__ = ("above", "absent", "allowed", "banned", "below")

    def __init__(self) -> None:
        self.allowed: set[str] | None = None
        self.banned: set[str] = set()
        self.absent = False
        self.above: int | None = None
        self.below: int | None = None

    def add(self, operator: str, values: tuple[str, ...]) -> None:
        match operator:
            case "In":
                self._allow(set(values))
            case "NotIn":
                self.banned.update(values)
            case "DoesNotExist":
                self.absent = True
            case "Gt" | "Lt":
                self._bound(operator, integer(values[0]))

    def _allow(self, values: set[str]) -> None:
        self.allowed = values if self.allowed is None else self.allowed & values

    def _bound(self, operator: str, limit: int | None) -> None:
        if limit is None:
            self._allow(set())
        elif operator == "Gt":
            self.above = limit if self.above is None else max(self.above, limit)
        else:
            self.below = limit if self.below is None else min(self.below, limit)

    def holds(self, value: str) -> bool:
        if self.absent or value in self.banned or (self.allowed is not None and value not in self.allowed):
            return False
        if self.above is None and self.below is None:
            return True
        number = integer(value)
        return (
            number is not None
            and (self.above is None or number > self.above)
            and (self.below is None or number < self.below)
        )


class CombinedRequirements:
    """Combined conditions. Immutable."""

    def __init__(self, conditions: Iterable[Condition]) -> None:
        self._by_key: dict[str, _LabelRequirements] = {}
        needed = set()
        for key, operator, values in conditions:
            self._by_key.setdefault(key, _LabelRequirements()).add(operator, values)
            if operator not in ("NotIn", "DoesNotExist"):
                needed.add(key)
        self._needed = frozenset(needed)

    def of_labels(self, labels: Mapping[str, str]) -> bool:
        """Whether labels meet all conditions. Only the operators NotIn and DoesNotExist hold for an absent label."""
        if not labels.keys() >= self._needed:
            return False
        by_key = self._by_key
        return all(key not in by_key or by_key[key].holds(value) for key, value in labels.items())

    def of_fields(self, fields: Mapping[str, str]) -> bool:
        """Whether fields meet all conditions. An absent field counts as the empty string. The loop is short, because a
        kind has few selectable fields."""
        return all(one.holds(fields.get(key, "")) for key, one in self._by_key.items())


def integer(text: str | None) -> int | None:
    """The text as a 64-bit integer, as the operators Gt and Lt compare them; None if it is not one."""
    if text is None or not re.fullmatch(r"[+-]?[0-9]{1,63}", text):
        return None
    number = int(text)
    return number if -(2**63) <= number < 2**63 else None
