"""The time that a Job waits before it replaces a failed pod: 10 s, 20 s, 40 s ... ten minutes at most. Pure.

A deleted pod counts as failed, as it does upstream.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from kajitori.api.meta import Object
from kajitori.controllers.job.pods import finished_at_s
from kajitori.kit.backoff import Backoff

BACKOFF = Backoff(initial_s=10.0, max_s=600.0)


def wait_s(failures: int, last_s: float, now_s: float) -> float:
    """The rest of the wait after this number of failures, the last of them at `last_s`."""
    return max(0.0, last_s + BACKOFF.delay_s(failures) - now_s) if failures else 0.0


@dataclass(frozen=True, slots=True)
class Failures:
    """The number of failures since the last success, and the time of the last one."""

    count: int = 0
    last_s: float = 0.0

    def after(self, succeeded: Iterable[Object], failed: Iterable[Object]) -> "Failures":
        """The failures after these further pods have ended."""
        successes = [finished_at_s(pod) for pod in succeeded]
        moments = [finished_at_s(pod) for pod in failed]
        if not successes:
            return Failures(self.count + len(moments), max([self.last_s, *moments]))
        later = [moment for moment in moments if moment > max(successes)]
        return Failures(len(later), max(later, default=0.0))

    def wait_s(self, now_s: float) -> float:
        return wait_s(self.count, self.last_s, now_s)
