"""Responds to any form of `why`, for the command, the kubectl plugin and the MCP server."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from kajitori.api.meta import Object
from kajitori.api.times import timestamp
from kajitori.history.arguments import parse_time
from kajitori.history.usage.reading import NoRecord
from kajitori.kit.errors import CommandError
from kajitori.kit.translations import Message
from kajitori.why.access import explain_request
from kajitori.why.chain import Chain
from kajitori.why.explanation import STATES, BadArguments, State, WhyError
from kajitori.why.facts.rbac import DENIAL, Request
from kajitori.why.facts.usage import read_usage
from kajitori.why.filters import Criteria
from kajitori.why.findings import Explanation
from kajitori.why.manifests import explain_manifests
from kajitori.why.objects import explain_object
from kajitori.why.scan import Scan, scan
from kajitori.why.text import render, render_scan
from kajitori.why.traffic import follow_connection, follow_url
from kajitori.why.view import View

EXIT_FINDINGS, EXIT_READ_FAILED = 1, 3


class ReadFailed(CommandError):
    """The state of the cluster is unknown."""

    exit_code = EXIT_READ_FAILED


@dataclass(frozen=True, slots=True, kw_only=True)
class Question:
    """The arguments of `why`. `user` is that of `--as`. Raises BadArguments if they do not fit together."""

    words: Sequence[str] = ()
    has_files: bool = False
    to: str = ""
    protocol: str = ""
    user: str = ""
    namespace: str = ""
    all_namespaces: bool = False
    at: str = ""
    """A past time, or a duration before now."""
    select: Criteria = field(default_factory=Criteria)
    ignore: Criteria = field(default_factory=Criteria)

    def __post_init__(self) -> None:
        request = self.request
        if self.words and self.has_files:
            raise BadArguments("give either KIND/NAME or -f FILE")
        if request and request.user and (self.user or self.namespace or self.all_namespaces):
            raise BadArguments("the error names the user and the namespace: leave out --as, -n and -A")
        if self.protocol and not self.to:
            raise BadArguments("--protocol needs --to")
        if self.all_namespaces and (self.namespace or self.has_files or self.to or (self.words and not request)):
            raise BadArguments("-A is for a scan or can-i: leave out the object, -f and -n")
        if self.at and (self.has_files or self.to or request or self.is_url):
            raise BadArguments("--at is for a scan or KIND/NAME: leave out -f, --to, can-i and the URL")
        if self.at and parse_time(self.at) is None:
            raise BadArguments(f"--at {self.at}: must be a duration such as 90m, or a time such as 2026-01-31T15:00")
        if self.to:
            _read_connection(self.words, self.to)
        elif self.words and not request and not self.is_url:
            _read_object(self.words)
        if (self.select or self.ignore) and self.words:
            raise BadArguments("only the findings of a scan can be selected or ignored: leave out the object")

    @property
    def request(self) -> Request | None:
        """The denied request that the words describe, if any."""
        words = self.words
        if denial := DENIAL.search(" ".join(words)):
            return Request.of(denial)
        if "can-i" not in words[:1] or len(words) == 1:
            return None
        if len(words) not in (3, 4):
            raise BadArguments("give can-i VERB RESOURCE[/SUBRESOURCE] [NAME]")
        return Request("", words[1], "", words[2], name="".join(words[3:]))

    @property
    def is_url(self) -> bool:
        return len(self.words) == 1 and "://" in self.words[0]


@dataclass(frozen=True, slots=True)
class Response:
    result: Scan | Chain | Explanation | list[Explanation]
    has_failed_read: bool = False
    rehearsal: Scan | None = None
    """For manifests, the findings of their simulation."""

    def text(self, language: str = "en") -> str:
        if isinstance(self.result, Scan):
            return render_scan(self.result, language)
        if isinstance(self.result, Chain):
            return self.result.text(language)
        every = self.result if isinstance(self.result, list) else [self.result]
        findings = [render_scan(self.rehearsal, language)] if self.rehearsal else []
        return "\n\n".join([*(render(each, language) for each in every), *findings])

    def document(self) -> Object:
        if isinstance(self.result, list):
            found = self.rehearsal.document() | {"state": self.state} if self.rehearsal else {}
            return found | {"ok": self.state == "healthy", "items": [each.document() for each in self.result]}
        return self.result.document()

    def exit_code(self, fail_on: str) -> int:
        """`fail_on` is a state, or `never`. A scan that may not read enough fails at every level."""
        if self.has_failed_read:
            return EXIT_READ_FAILED
        return EXIT_FINDINGS if fails_at(self.state, fail_on) else 0

    def default_level(self, wants_exit_code: bool) -> str:
        """Return the state from which the command fails without `--fail-on`."""
        if isinstance(self.result, Scan):
            return "unknown"
        return "progressing" if wants_exit_code else "never"

    @property
    def state(self) -> State:
        if not isinstance(self.result, list):
            return "broken" if isinstance(self.result, Scan) and not self.result.is_complete else self.result.state
        if not all(each.ok for each in self.result):
            return "broken"
        return self.rehearsal.state if self.rehearsal else "healthy"


def fails_at(state: State, level: str) -> bool:
    return level in STATES[: STATES.index(state) + 1]


async def respond(
    question: Question, view: View, namespace: str, manifests: Sequence[Object] = (), groups: tuple[str, ...] = ()
) -> Response:
    """`namespace` applies if the question has none. `groups` are those of the question's user.

    Raises BadArguments, WhyError, StatusError and Disconnected."""
    namespace = "" if question.all_namespaces else question.namespace or namespace
    result: Scan | Chain | Explanation | list[Explanation]
    if question.at:
        await _go_back(view, parse_time(question.at) or 0, namespace)
    if question.to:
        source, (place, name), port = _read_connection(question.words, question.to)
        target = (place or namespace, name)
        result = await follow_connection(view, (namespace, source), target, port, question.protocol or "TCP")
    elif request := question.request:
        own = replace(request, user=question.user, groups=groups, namespace=namespace)
        result = await explain_request(view, request if request.user else own)
    elif question.is_url:
        result = await follow_url(view, question.words[0], namespace)
    elif question.has_files:
        result = await explain_manifests(view.client, manifests, namespace)
        result[-1].notes.append(
            Message("only admission and placement were checked; the installed command also checks the rest")
        )
    elif question.words:
        result = await explain_object(view, *_read_object(question.words), namespace)
    else:
        result = await scan(view, namespace, question.select, question.ignore)
    if view.is_past and not isinstance(result, list):
        note = Message(t"as of {timestamp(view.now_s)}, only the usage record of today's objects was checked")
        result.notes.insert(0, note)
    return Response(result, bool(view.failures))


async def _go_back(view: View, time_s: float, namespace: str) -> None:
    """`time_s` is before the present if it is negative. Raises WhyError unless a node was measuring then."""
    if time_s > view.now_s:
        raise WhyError(f"{timestamp(time_s)} is in the future: give --at a past time")
    view.now_s, view.is_past = view.now_s + time_s if time_s < 0 else time_s, True
    record = await read_usage("claims", namespace, view)
    if record is None:
        raise WhyError(next(iter(view.notes), str(NoRecord())))
    if not any(record.measured_s.values()):
        raise WhyError(f"nothing was measured at {timestamp(view.now_s)}: the usage record covers at most a week")


def _read_connection(words: Sequence[str], to: str) -> tuple[str, tuple[str, str], str]:
    """The source's name, the target's namespace and name, and the port."""
    kind, source = _read_object(words) if words else ("", "")
    if kind.lower() not in ("pod", "pods", "po"):
        raise BadArguments("--to needs a pod as the source: give pod/NAME")
    if (target := re.fullmatch(r"(?:([^/:]+)/)?([^/:]+):([^/:]+)", to)) is None:
        raise BadArguments(f"--to {to}: must be NAME:PORT or NAMESPACE/NAME:PORT, for a pod or a Service")
    return source, (target[1] or "", target[2]), target[3]


def _read_object(words: Sequence[str]) -> tuple[str, str]:
    parts = "/".join(words).split("/")
    if len(parts) > 2 or not all(parts):
        raise BadArguments(f"{' '.join(words)!r}: give one object as KIND/NAME, and its namespace with -n")
    return parts[0] if len(parts) == 2 else "pod", parts[-1]
