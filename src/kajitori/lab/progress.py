"""Shows the progress of an experiment on standard error."""

import sys
import time
from collections import deque
from collections.abc import Iterable

from kajitori.kit.terminal import printable
from kajitori.lab.output.run_result import RunFailure, RunResult

LOG_EVERY_S = 10.0
"""The time between lines of progress if the output is not a terminal."""
ESTIMATE_FROM_S = 60.0
"""The time left follows from the speed in this period. Runs in the model are far faster than those in real time."""


class Progress:
    def __init__(self, total: int, *, enabled: bool) -> None:
        self._total, self._enabled, self._finished = total, enabled, 0
        self._shown_s = time.monotonic()
        self._recent = deque([(self._shown_s, 0.0)])
        """The time and the share of each recent line of progress, the oldest first."""
        self._is_terminal = sys.stderr.isatty()
        self._warned: set[str] = set()
        """The policies whose warnings were shown."""

    def advanced(self, share: float) -> None:
        now_s = time.monotonic()
        if 0 < share < 1 and now_s - self._shown_s > (0.2 if self._is_terminal else LOG_EVERY_S):
            self._show(f"{share:.0%} done{self._estimate(now_s, share)}", keep=not self._is_terminal)

    def _estimate(self, now_s: float, share: float) -> str:
        """The words for the time that is left; empty if there has been no recent progress."""
        while len(self._recent) > 1 and self._recent[0][0] < now_s - ESTIMATE_FROM_S:
            self._recent.popleft()
        earlier_s, earlier_share = self._recent[0]
        self._recent.append((now_s, share))
        if share <= earlier_share:
            return ""
        left_s = (now_s - earlier_s) * (1 - share) / (share - earlier_share)
        return f", about {left_s / 60:.0f} min left" if left_s > 120 else f", about {left_s:.0f} s left"

    def notes(self, notes: Iterable[str]) -> None:
        for note in notes:
            self._show(f"note: {note}", keep=True)

    def finished(self, run: RunResult | RunFailure, parameters: str) -> None:
        self._finished += 1
        how = (
            f"failed: {run.message}"
            if isinstance(run, RunFailure)
            else f"{run.metrics['pods']} pods, {run.cpu_s:.1f} s CPU"
        )
        which = ", ".join(filter(None, (parameters, run.policy, f"seed {run.seed}")))
        self._show(f"[{self._finished}/{self._total}] {which}: {how}", keep=True)
        if isinstance(run, RunResult) and run.warnings and run.policy not in self._warned:
            self._warned.add(run.policy)
            for warning in run.warnings:
                self._show(f"warning: {run.policy}: {warning}", keep=True)

    def close(self) -> None:
        self._show("", keep=False)

    def _show(self, line: str, *, keep: bool) -> None:
        self._shown_s = time.monotonic()
        if self._enabled:
            sys.stderr.write(("\r\x1b[K" if self._is_terminal else "") + printable(line) + ("\n" if keep else ""))
            sys.stderr.flush()
