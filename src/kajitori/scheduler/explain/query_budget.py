"""Limits the share of the scheduler's time that the queries of `kajitori why` take. No pod is scheduled during one."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Allowance:
    """A share of the time, of which `burst_s` can be saved up."""

    share: float
    burst_s: float

    def paid_off_s(self, before_s: float, began_s: float, took_s: float) -> float:
        """The time at which the share covers all work, which it did at `before_s` without this query."""
        return max(before_s, began_s) + took_s / self.share

    def wait_s(self, paid_off_s: float, now_s: float) -> float:
        return paid_off_s - now_s - self.burst_s / self.share


class QueryBudget:
    """A query's cost is known only afterwards, so it may overdraw the budget. Later ones then have to wait."""

    def __init__(self, *, of_all: Allowance, of_each: Allowance) -> None:
        self._of_all, self._of_each = of_all, of_each
        self._all_paid_off_s = 0.0
        self._paid_off_s: dict[str, float] = {}
        """The same time for each user. An entry is dropped once its time has passed."""

    def wait_s(self, user: str, now_s: float) -> float:
        """The time until this user's next query may run; 0 if it may run now."""
        own_s = self._of_each.wait_s(self._paid_off_s.get(user, now_s), now_s)
        return max(0.0, own_s, self._of_all.wait_s(self._all_paid_off_s, now_s))

    def charge(self, user: str, began_s: float, took_s: float) -> None:
        self._paid_off_s = {other: time_s for other, time_s in self._paid_off_s.items() if time_s > began_s}
        self._paid_off_s[user] = self._of_each.paid_off_s(self._paid_off_s.get(user, began_s), began_s, took_s)
        self._all_paid_off_s = self._of_all.paid_off_s(self._all_paid_off_s, began_s, took_s)
