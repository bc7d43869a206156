"""How an action reports a failure to its worker, and an event to the pod's owner."""

from typing import Protocol


class ActionFailed(Exception):
    """The failure has been reported already. `retry_s` says when to try again; None means after the usual back-off."""

    def __init__(self, retry_s: float | None = None) -> None:
        super().__init__()
        self.retry_s = retry_s


class RecordEvent(Protocol):
    def __call__(self, type_: str, reason: str, message: str, container: str = "") -> None: ...
