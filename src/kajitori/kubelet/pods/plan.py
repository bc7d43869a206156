"""The next actions for a pod, and when to decide again."""

from dataclasses import dataclass, field

from kajitori.kubelet.pods.actions import Action


@dataclass(slots=True)
class Plan:
    actions: list[Action] = field(default_factory=list)
    wake_at_s: float | None = None
    """When to decide again even if nothing happens."""
    holds_status: bool = False
    """Whether the status that was reported last stays for now."""

    def wake(self, at_s: float) -> None:
        self.wake_at_s = at_s if self.wake_at_s is None else min(self.wake_at_s, at_s)
