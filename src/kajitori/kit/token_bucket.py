"""A limit on events per second that allows bursts."""

from dataclasses import dataclass, field


@dataclass(slots=True)
class TokenBucket:
    per_s: float
    burst: float
    """The size of the bucket, which is full at the beginning."""
    filled_s: float
    left: float = field(init=False)

    def __post_init__(self) -> None:
        self.left = self.burst

    def take(self, now_s: float) -> bool:
        """Whether one more event is allowed; if so, it is counted."""
        self.left = min(self.burst, self.left + (now_s - self.filled_s) * self.per_s)
        self.filled_s = now_s
        if self.left < 1:
            return False
        self.left -= 1
        return True
