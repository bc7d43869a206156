"""Repeated events that name an action (events.k8s.io, KEP-383) are counted here and seldom written. Without I/O.

The first occurrence is written, and the second, which makes it a series. From then on the count is written every half
hour, and when the series has ended. The message stays that of the first occurrence: numbers in it change from try to
try.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from kajitori.api.meta import Object
from kajitori.client.event_series import Occurrence, Series
from kajitori.kit.cache import BoundedCache

ENDED_AFTER_S = 360.0
"""A series ends after this long without another occurrence. The next one begins a new series."""
REFRESHED_AFTER_S = 1800.0
"""The API server deletes events after an hour; this keeps an ongoing series."""


@dataclass(slots=True)
class _Repeated:
    event: Occurrence
    series: Series
    reported: int
    """The count when the series was last written."""
    reported_s: float


class Actions:
    """Counts the repeats of one component's events that have an `action`, and decides when to write the counts.

    It tracks at most `series_max` series. Beyond that, the least recently seen is dropped, and its unwritten count is
    lost.
    """

    def __init__(self, series_max: int) -> None:
        self._known: BoundedCache[tuple[str, ...], _Repeated] = BoundedCache(series_max)

    def __len__(self) -> int:
        return len(self._known)

    def take(self, event: Occurrence) -> Series | None:
        """Count an occurrence, and return its series if that must be written now; otherwise None.

        Only the first two occurrences are written at once. `due` reports the later ones.
        """
        new_series = Series(event.message, first_s=event.at_s, last_s=event.at_s, namespace=event.namespace)
        known = self._known.use_or_make(
            _key(event), lambda: _Repeated(event, new_series, reported=0, reported_s=event.at_s)
        )
        known.series.count += 1
        known.series.last_s = event.at_s
        return self._updated_series(known, event.at_s) if known.series.count <= 2 else None

    def due(self, now_s: float) -> Iterator[tuple[Occurrence, Series]]:
        """The series whose counts are to be written now. Series that have ended are forgotten."""
        for key, known in list(self._known.items()):
            ended = known.series.last_s <= now_s - ENDED_AFTER_S
            if ended:
                del self._known[key]
            has_unreported = known.series.count > known.reported
            needs_refresh = known.reported_s <= now_s - REFRESHED_AFTER_S
            if has_unreported and (ended or needs_refresh):
                yield known.event, self._updated_series(known, now_s)

    @staticmethod
    def _updated_series(known: _Repeated, now_s: float) -> Series:
        """Record that a series is being written now with its current count, and return the series."""
        known.reported, known.reported_s = known.series.count, now_s
        return known.series


def _key(event: Occurrence) -> tuple[str, ...]:
    """The values that the occurrences of one series have in common. The message is not among them."""
    # The empty string separates the fields of the two object references.
    return event.type, event.reason, event.action, *_reference(event.involved), "", *_reference(event.related or {})


def _reference(obj: Object) -> Iterator[str]:
    for field in sorted(obj):
        yield f"{field}={obj[field]}"
