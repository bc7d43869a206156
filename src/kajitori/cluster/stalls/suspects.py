"""Remembers the work during which a component was killed, so that its next runs can set that object aside."""

from typing import NamedTuple

from kajitori.kit.backoff import Backoff
from kajitori.kit.cache import BoundedCache

BACKOFF = Backoff(initial_s=600.0, max_s=86400.0)
"""Each attempt may stall the process for another minute."""
SUSPECTS_MAX = 256
"""Beyond this, the oldest is forgotten."""


class _Suspect(NamedTuple):
    stalls: int = 0
    until_s: float = 0.0


class Suspects:
    """Times are wall time, which both processes share."""

    def __init__(self) -> None:
        self._by_label: BoundedCache[str, _Suspect] = BoundedCache(SUSPECTS_MAX)

    def add(self, label: str, now_s: float) -> None:
        stalls = self._by_label.get(label, _Suspect()).stalls + 1
        self._by_label[label] = _Suspect(stalls, now_s + BACKOFF.delay_s(stalls))

    def current(self, now_s: float) -> dict[str, float]:
        """The end of each back-off that still lasts, by the label of the work."""
        return {label: each.until_s for label, each in self._by_label.items() if each.until_s > now_s}
