"""The time that a Job waits before it replaces a failed pod: 10 s, 20 s, 40 s ... ten minutes at most. Pure.

A deleted pod counts as failed, as it does upstream.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from kajitori.api.meta import Object, uid_of
from kajitori.controllers.job.pods import finished_at_s
from kajitori.kit.backoff import Backoff

BACKOFF = Backoff(initial_s=10.0, max_s=600.0)


def wait_s(failures: int, last_s: float, now_s: float) -> float:
    """Return the seconds of backoff that remain after this number of failures, of which the last was at `last_s`."""
    return max(0.0, last_s + BACKOFF.delay_s(failures) - now_s) if failures else 0.0


@dataclass(frozen=True, slots=True)
class Failures:
    """The number of failures since the last success, and the time of the last one."""

    count: int = 0
    last_s: float = 0.0
    seen: frozenset[str] = frozenset()
    """The uids of the pods in the last update. The Job's status does not record every pod that has ended, so such a
    pod comes again in each round until its finalizer is removed."""

    def after(self, succeeded: Sequence[Object], failed: Sequence[Object]) -> Failures:
        """Return the record updated with pods that have ended, except those that the last update had too.

        A success resets the count to the later failures.
        """
        seen = frozenset(uid_of(pod) for pod in (*succeeded, *failed))
        success_times_s = [finished_at_s(pod) for pod in succeeded if uid_of(pod) not in self.seen]
        failure_times_s = [finished_at_s(pod) for pod in failed if uid_of(pod) not in self.seen]
        if not success_times_s:
            return Failures(self.count + len(failure_times_s), max([self.last_s, *failure_times_s]), seen)
        later = [time_s for time_s in failure_times_s if time_s > max(success_times_s)]
        return Failures(len(later), max(later, default=0.0), seen)

    def wait_s(self, now_s: float) -> float:
        return wait_s(self.count, self.last_s, now_s)
