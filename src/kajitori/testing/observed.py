"""The faults that an operator has met and the requests that it has made, as a test observes them."""

import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from kajitori.client.blocking import BlockingClient

__tracebackhide__ = True

POLL_S = 0.02


class UnusedFaultWarning(UserWarning):
    """A fault rule has never fired, so its test has passed without the fault."""


@dataclass(frozen=True, slots=True)
class RecordedRequest:
    method: str
    """The HTTP method, or WATCH."""
    path: str
    query: str
    user_agent: str
    code: int
    """The status of the response; 0 if the connection was dropped or there is no response yet."""
    faulted: bool

    def __str__(self) -> str:
        return f"{self.method} {self.path} {self.code or 'no response'}{' (fault)' if self.faulted else ''}"


class Fault:
    """The rules of one call of `Cluster.disturb`. Their counts remain after other rules have replaced them."""

    def __init__(self, client: BlockingClient, rules: Sequence[Mapping[str, Any]], ids: Sequence[str]) -> None:
        self.rules = tuple(rules)
        self._client, self._ids = client, ids

    @property
    def counts(self) -> list[int]:
        """For each rule, the number of requests and watches that it has affected."""
        fired = self._client.request("GET", "/kajitori/faults")["fired"]
        return [fired.get(name, 0) for name in self._ids]

    @property
    def fired(self) -> int:
        return sum(self.counts)

    def wait(self, times: int = 1, within_s: float = 20.0) -> None:
        """Wait until the rules have fired this often in all. Raises AssertionError."""
        deadline = time.monotonic() + within_s
        while (fired := self.fired) < times:
            if time.monotonic() > deadline:
                raise AssertionError(f"{list(self.rules)} fired {fired} of {times} times in {within_s:g} s")
            time.sleep(POLL_S)

    def unused(self) -> list[Mapping[str, Any]]:
        """The rules that have never fired, apart from those that leave it to chance or only exempt requests."""
        return [
            rule
            for rule, count in zip(self.rules, self.counts, strict=True)
            if not count and rule.get("share", 1) == 1 and rule.keys() & {"answer", "cut", "delay_s", "late_s"}
        ]
