"""How long a rejected client should wait before it tries again. The more requests are rejected, the longer (doubling up
to 32 s, and one second less after each calm second), as in upstream's tracker of dropped requests."""

from collections import deque

RETRY_AFTER_S_MAX = 32


class RetryAfter:
    """The waiting time for one priority level. Counts rejections by second, for the last 32 seconds at most."""

    def __init__(self) -> None:
        self.seconds = 1
        self._rejected: deque[tuple[int, int]] = deque(maxlen=RETRY_AFTER_S_MAX)
        self._doubled_s = 0

    def rejected(self, now_s: float) -> int:
        """Counts a rejection; returns how many seconds its client should wait."""
        second = int(now_s)
        if self._rejected and self._rejected[-1][0] == second:
            self._rejected[-1] = (second, self._rejected[-1][1] + 1)
        else:
            self._reconsider(second)
            self._rejected.append((second, 1))
        return self.seconds

    def _reconsider(self, second: int) -> None:
        recent = sum(count for at, count in self._rejected if second - at <= self.seconds)
        if recent >= 3 * self.seconds and second - self._doubled_s >= self.seconds:
            self.seconds = min(2 * self.seconds, RETRY_AFTER_S_MAX)
            self._doubled_s = second
        elif recent < self.seconds and self.seconds > 1:
            self.seconds -= 1
