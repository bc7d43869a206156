"""Slows down actions that are repeated again and again without effect.

Failures have a back-off of their own. This is for actions that succeed and yet change nothing: a runtime that claims to
have stopped a container which keeps running, a sandbox that dies whenever it is made.
"""

from kajitori.kit.backoff import Backoff

FREE = 3
"""This many repetitions in a row are normal: a sandbox is stopped, removed and recreated."""
REPEAT = Backoff(initial_s=1.0, max_s=60.0)
FORGOTTEN_S = 120.0


class Throttle:
    def __init__(self) -> None:
        self._done: dict[str, tuple[int, float]] = {}

    def rest_s(self, key: str, now_s: float) -> float:
        """Call this after an action. Returns how long to wait before the same action is repeated."""
        count, last_s = self._done.get(key, (0, now_s))
        count = count + 1 if now_s - last_s < FORGOTTEN_S else 1
        self._done = {k: v for k, v in self._done.items() if now_s - v[1] < FORGOTTEN_S}
        self._done[key] = (count, now_s)
        return REPEAT.delay_s(count - FREE) if count > FREE else 0.0
