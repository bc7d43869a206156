"""Keeps a failure with its cause, and makes it visible.

A duty is work that a node repeats for ever, such as applying rules or evicting pods. Each attempt of a duty, or of one
of its items, fails alone, whatever the exception. A failure that lasts is a problem, which the Node's conditions show.
"""

import logging
from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass

from kajitori.kit.clock import Clock
from kajitori.kit.error_text import leaves, one_line, shorten

LASTING_S = 5.0
"""A failure that repeats for this long is a problem. A shorter one is usual while a daemon restarts."""


class Problems:
    """What does not work now, each with the reason."""

    def __init__(self) -> None:
        self._reasons: dict[str, str] = {}
        self.on_change: Callable[[], None] = lambda: None

    @property
    def reasons(self) -> Mapping[str, str]:
        return self._reasons

    def report(self, subject: str, reason: str) -> None:
        if self._reasons.get(subject) != reason:
            self._reasons[subject] = reason
            self.on_change()

    def clear(self, subject: str) -> None:
        if self._reasons.pop(subject, None) is not None:
            self.on_change()


@dataclass(slots=True)
class Attempt:
    has_failed: bool = False


@dataclass(frozen=True, slots=True)
class _Failure:
    reason: str
    since_s: float


class Duty:
    """Remembers which items of one duty fail. The item "" is the duty as a whole."""

    def __init__(self, name: str, logger: logging.Logger, clock: Clock, problems: Problems | None = None) -> None:
        """Without `problems`, failures are only logged. That suits a duty that only writes to the API server, whose
        outage is no problem of the node."""
        self._name = name
        self._logger = logger
        self._clock = clock
        self._problems = problems or Problems()
        self._failures: dict[str, _Failure] = {}

    @contextmanager
    def attempt(self, item: str = "", *, is_final: bool = False) -> Iterator[Attempt]:
        """Run the block, and record its result instead of raising. See `fail` for `is_final`."""
        attempt = Attempt()
        try:
            yield attempt
        except Exception as error:
            attempt.has_failed = True
            self.fail(error, item, is_final=is_final)
        else:
            self.succeed(item)

    def fail(self, cause: Exception | str, item: str = "", *, is_final: bool = False) -> None:
        """Record a failure. It is a problem at once if it `is_final`: no attempt follows until the input changes."""
        now_s, subject = self._clock.monotonic(), self._subject(item)
        reason = cause if isinstance(cause, str) else describe_error(cause)
        before = self._failures.get(item)
        self._failures[item] = _Failure(reason, before.since_s if before else now_s)

        if before is None or before.reason != reason:
            bug = cause if isinstance(cause, Exception) and _is_internal(cause) else None
            self._logger.warning("%s: %s", subject, reason, exc_info=bug)
        if is_final or now_s - self._failures[item].since_s >= LASTING_S:
            self._problems.report(subject, reason)

    def succeed(self, item: str = "") -> None:
        if item in self._failures:
            self._logger.info("%s: recovered", self._subject(item))
            self._forget(item)

    def retain(self, items: Container[str]) -> None:
        """Forget the failures of all other items, which no longer exist."""
        for item in [each for each in self._failures if each and each not in items]:
            self._forget(item)

    def _forget(self, item: str) -> None:
        del self._failures[item]
        self._problems.clear(self._subject(item))

    def _subject(self, item: str) -> str:
        return f"{self._name} {item}" if item else self._name


def describe_error(error: Exception) -> str:
    """One line about an error. The message of one of our own errors is complete without the name of its type."""
    sentences = (" ".join(str(each).split()) if _is_ours(each) else one_line(each) for each in leaves(error))
    return shorten("; ".join(dict.fromkeys(sentences)))


def _is_ours(error: BaseException) -> bool:
    return type(error).__module__.startswith("kajitori.")


def _is_internal(error: Exception) -> bool:
    """Whether the error is a bug, for which the log needs the traceback."""
    return not all(_is_ours(each) or isinstance(each, OSError) for each in leaves(error))
