"""Finds the error in the last lines of a log. Pure. `tests/why/real_logs` has logs of the programs named here."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import islice, pairwise, takewhile
from typing import NamedTuple

from kajitori.kit.translations import Message
from kajitori.why.explanation import Evidence, LogLabel
from kajitori.why.facts.log_groups import Group, group_lines, summarize
from kajitori.why.facts.severity import Severity, is_error, severity_of

_LINES_QUOTED, _LINES_JUDGED, _CONTINUED_MAX = 6, 10, 3
REPEATED = 3
"""From this count on, an error is no single incident."""
_SAME_REQUEST_S = 5
_FRAME = re.compile(r"\s+(at |from \S+:\d+:in |\S+\.rb:\d+:in |File \"|\.\.\. )")
_GO_FRAME = re.compile(
    r"\t\S+\.(go|s):\d+( |$)|created by \S+|goroutine \d+ .*\]:$|\[signal SIG"
    r"|([\w./@%-]+\.\S+|panic)\((\.\.\.|[{}, ?._]|0x[0-9a-f]+)*\)$"
)
"""The lines of a Go stack trace. Its functions are not indented, and often have names such as `Panic` or `Fatal`."""
_NESTED = re.compile(r"\s+(\[cause\]: |---> )?[\w.]*(Error|Exception)( \S+)?: ")
"""The cause within an error of Node.js or .NET."""
_FILLER = re.compile(
    r"[\W_]*$|Traceback \(most|The above exception|During handling of|\(Background on this error|Emitted 'error' event"
    r"|Node\.js v\d|exit status \d|goroutine \d"
    r"|npm (ERR!|error|notice)($|  | (code|errno|path|command|signal|A complete|To see|Did you))"
    r"|.*\] (DETAIL|HINT|STATEMENT|CONTEXT):  "
)
_CONSEQUENCE = re.compile(
    r"(?i)shutting down( due to|: master)|aborting( startup|$)|worker failed to boot|app failed to load"
    r"|(exited|failed) with (exit )?code \d+\.?$"
    r"|could not create the java virtual machine|a fatal exception has occurred|error loading the DB"
    r"|^log: exiting because of error"
)
"""The lines that a program logs as it exits, after the cause."""
_HEADING = re.compile(r":$|CONFIG FILE ERROR|validation errors? for|FAILED TO START|during initialization of")
_RESPONSE = re.compile(r'HTTP/[\d.]+" \d{3} ')
_SUCCESS = re.compile(
    r"(?i)(?<!not )(?<!/)\b((re)?connected|established|succe(eded|ssful(ly)?)|synced|ready|listening)\b"
)


class TimedLine(NamedTuple):
    time_s: float
    text: str


@dataclass(frozen=True)
class Log:
    """`lines` are its end. The `earlier` ones count only for its groups."""

    source: str
    lines: Sequence[str] = ()
    earlier: Sequence[str] = ()
    times: Mapping[str, float] = field(default_factory=dict)
    """When each line was last written. A dump may lack the times."""
    timed: Sequence[TimedLine] = ()
    """All lines that have a time."""

    def is_before(self, line: str, time_s: float) -> bool:
        """Whether the line is known not to have been written since that time."""
        return self.times.get(line.strip(), time_s) < time_s

    def since(self, time_s: float) -> Log:
        return replace(self, lines=[each for each in self.lines if not self.is_before(each, time_s)], earlier=())

    @cached_property
    def groups(self) -> list[Group]:
        return group_lines(self._all_statements)

    @cached_property
    def _all_statements(self) -> list[str]:
        return Log("", self.earlier).statements + self.statements

    @cached_property
    def statements(self) -> list[str]:
        """The lines without stack traces and other continuations."""
        return [each.strip() for each in self.lines if is_statement(each)] or [each.strip() for each in self.lines]

    def search(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        """The match in the latest line that has one."""
        return next(filter(None, map(pattern.search, reversed(self.lines))), None)

    @property
    def has_error(self) -> bool:
        return any(map(is_error, self.statements[-1:]))

    @property
    def gist(self) -> str:
        """The last line that reports a cause, or else the last line."""
        return next(iter(self.last_errors() or self.statements[-1:]), "")

    def last_errors(self) -> list[str]:
        """The last error and those directly before it, the latest first."""
        found: list[str] = []
        for line in reversed(self.statements):
            if is_error(line):
                found += [] if _CONSEQUENCE.search(line) else [line]
            elif found:
                break
        headings = [each for each in self.statements[-_CONTINUED_MAX - 1 :] if _HEADING.search(each) and is_error(each)]
        return list(dict.fromkeys(found + headings))[:_LINES_QUOTED]

    def continued(self, line: str) -> str:
        """The line with the indented ones that follow it, up to a stack trace. Any line continues a heading."""
        start = max((at for at, each in enumerate(self.lines) if each.strip() == line), default=len(self.lines))
        is_heading = _HEADING.search(line)
        rest = takewhile(lambda e: (is_heading or e[0].isspace()) and not _FRAME.match(e), self.lines[start + 1 :])
        texts = (each.strip() for each in rest if not _FILLER.match(each) and not _is_go_frame(each))
        return " ".join((line, *islice(texts, _CONTINUED_MAX)))

    def recent_errors(self) -> list[str]:
        return [each for each in self.statements[-_LINES_JUDGED:] if severity_of(each) >= Severity.FAILURE]

    def current_error(self, *, is_strict: bool) -> str:
        """The error that a running process has not got over: its last line, or one that it repeats. With `is_strict`,
        half of its latest lines must be errors."""
        latest = self.statements[-_LINES_JUDGED:]
        if not (errors := self.recent_errors()):
            return "" if is_strict else self.lasting_error(Severity.FAILURE)
        is_last = latest[-1] == errors[-1]
        # Retries at the start are followed by a success and nothing else; a lasting error alternates with other lines.
        alternates = len(errors) >= REPEATED and latest[-2] == errors[-1] and latest[-3] not in errors
        if not (is_last or alternates) or (is_strict and 2 * len(errors) < len(latest)):
            return "" if is_strict else self.lasting_error(Severity.FAILURE)
        # A response says less than its error. But an error from long before it belongs to something else.
        began_s = self.times.get(errors[-1], 0) - _SAME_REQUEST_S
        causes = [e for e in errors[-REPEATED:] if not _RESPONSE.search(e) and not self.is_before(e, began_s)]
        return (causes or errors)[-1]

    def lasting_error(self, least: Severity = Severity.TROUBLE) -> str:
        """The gravest error that is repeated among other lines, and has not missed its turn since."""
        repeated = (
            e for e in self.groups if e.severity >= least and e.count >= REPEATED and not _RESPONSE.search(e.line)
        )
        lasting = [each for each in islice(repeated, _LINES_JUDGED) if self._goes_on(each.positions)]
        return max(lasting, key=lambda each: each.severity).line if lasting else ""

    def _goes_on(self, positions: list[int]) -> bool:
        lines = self._all_statements
        if len(lines) - positions[-1] > max(later - earlier for earlier, later in pairwise(positions)):
            return False
        is_routine = any(map(is_success, lines[positions[-2] : positions[-1]]))
        return is_routine or not any(map(is_success, lines[positions[-1] + 1 :]))

    def summary(self) -> Evidence:
        count = len(self.earlier) + len(self.lines)
        label = Message(t"errors and warnings in {count:,} lines of the {self.source}")
        if isinstance(self.source, LogLabel):
            label = LogLabel.of(self.source.pod, label)
        return Evidence(label, "\n".join(summarize(self.groups)))

    def find_errors(self, pattern: re.Pattern[str], *, only_unresolved: bool) -> list[str]:
        """The lines with such an error. With `only_unresolved`, those after the last success."""
        found: list[str] = []
        for line in self.lines:
            if pattern.search(line) and not _is_code(line):
                found.append(line)
            elif only_unresolved and is_success(line):
                found.clear()
        return found

    def evidence(self, match: re.Match[str] | None = None, *, line: str = "") -> Evidence:
        """The line of a match. Otherwise the last lines, after this `line` or the gist if that is an earlier one."""
        if match:
            return Evidence(self.source, match.string)
        lines = [each for each in self.lines if not _is_go_frame(each)]
        last = list(dict.fromkeys(reversed(lines)))[:_LINES_QUOTED][::-1]
        line = line if line in self._all_statements else self.gist
        earlier = [] if not last or line in map(str.strip, last) else [line, "..."]
        return Evidence(self.source, "\n".join([*earlier, *last]))


def is_statement(line: str) -> bool:
    """Whether a line is no part of a stack trace, and does not continue another."""
    is_continued = line[0].isspace() and not _NESTED.match(line)
    return not (is_continued or _is_go_frame(line) or _FILLER.match(line))


def is_success(line: str) -> bool:
    return bool(_SUCCESS.search(line)) and not is_error(line)


def without_numbers(line: str) -> str:
    """Return what stays the same when a line is logged again. Times, IDs and addresses do not."""
    return re.sub(r"\d[\da-fx]*", "", line)


def _is_go_frame(line: str) -> bool:
    return bool(_GO_FRAME.match(line))


def _is_code(line: str) -> bool:
    """A stack trace quotes source code, which may have words such as `timeout`."""
    return bool(_FRAME.match(line) or (line.startswith("    ") and not _NESTED.match(line)))
