"""Remembers objects that Envoy or the kernel rejected although we found no fault: they are left out until they change,
or for a while."""

from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping
from dataclasses import dataclass

from kajitori.api.meta import ObjectKey
from kajitori.kit.backoff import Backoff

RETRY = Backoff(initial_s=30.0, max_s=3600.0)

FindRejected = Callable[[Collection[ObjectKey]], Awaitable[Mapping[ObjectKey, str]]]
"""Returns those of these objects whose specs are rejected, with the reasons."""


@dataclass(slots=True)
class _Rejection[Spec]:
    wish: Spec
    reason: str
    failures: int
    retry_at_s: float


class Rejections[Spec]:
    """A spec is the desired content of an object, in any form that can be compared. Bounded by the objects that
    exist."""

    def __init__(self) -> None:
        self._found: dict[ObjectKey, _Rejection[Spec]] = {}

    def left_out(self, wishes: Mapping[ObjectKey, Spec]) -> set[ObjectKey]:
        """The specs that must not be applied now. Rejections of objects that have changed or gone are forgotten."""
        return {key for key in tuple(self._found) if self.holds(key, wishes.get(key))}

    def holds(self, key: ObjectKey, wish: Spec | None) -> bool:
        """Whether this spec must not be applied now. The rejection of one that has changed or gone is forgotten."""
        found = self._found.get(key)
        if found is not None and found.wish != wish:
            del self._found[key]
        return key in self._found

    async def reconsider(self, find_rejected: FindRejected, now_s: float) -> list[ObjectKey]:
        """Try again what is due, and return what is accepted now. Of many with the same reason against them, one is
        tried as long as it is rejected."""
        reasons = {key: self._found[key].reason for key in self.due(now_s)}
        samples = {reason: key for key, reason in reasons.items()}
        rejected = dict(await find_rejected(list(samples.values()))) if samples else {}
        rejected = {key: reason for key, reason in reasons.items() if samples[reason] in rejected} | rejected
        if others := [key for key in reasons.keys() - samples.values() if key not in rejected]:
            rejected |= await find_rejected(sorted(others))
        for key in reasons:
            if key in rejected:
                self.blame(key, self._found[key].wish, rejected[key], now_s)
            else:
                self.absolve(key)
        return [key for key in reasons if key not in rejected]

    def blame(self, key: ObjectKey, wish: Spec, reason: str, now_s: float) -> None:
        before = self._found.get(key)
        failures = before.failures + 1 if before and before.wish == wish else 1
        self._found[key] = _Rejection(wish, reason, failures, now_s + RETRY.delay_s(failures))

    def absolve(self, key: ObjectKey) -> None:
        self._found.pop(key, None)

    def due(self, now_s: float) -> list[ObjectKey]:
        return sorted(key for key, rejection in self._found.items() if rejection.retry_at_s <= now_s)

    def next_s(self) -> float | None:
        """When the next retry is due; None without rejections."""
        return min((rejection.retry_at_s for rejection in self._found.values()), default=None)

    def reasons(self) -> Iterator[tuple[ObjectKey, str]]:
        return ((key, rejection.reason) for key, rejection in self._found.items())
