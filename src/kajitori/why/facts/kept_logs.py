"""Reads the logs that nodes keep of a workload's deleted pods and replaced containers."""

from dataclasses import dataclass, replace

from kajitori.api.errors import Forbidden, StatusError
from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.api.objects.kept_logs import Run
from kajitori.api.times import parse_timestamp
from kajitori.client.interface import Disconnected
from kajitori.history.kept_logs import LogQuery, read_kept_runs
from kajitori.kit.clock import within
from kajitori.kit.translations import Message
from kajitori.why.explanation import Evidence
from kajitori.why.facts.credentials import has_newer_secret
from kajitori.why.facts.log_text import Log, TimedLine
from kajitori.why.facts.logs import TIMEOUT_S, clean_line
from kajitori.why.kinds import is_a
from kajitori.why.view import Unreadable, View

_LINES_MAX, _BYTES_MAX = 600, 4 << 20


@dataclass(frozen=True, slots=True)
class KeptRun:
    """One run of a container that has ended. `facts` has its pod, container, revision and exit code."""

    facts: Run
    lines: list[TimedLine]
    """The last ones, without colours and empty lines."""
    may_be_quoted: bool = True
    """False if it ran with earlier values of a Secret, which cannot be masked. Its `log` is empty then."""

    @property
    def has_failed(self) -> bool:
        """Whether it ended by itself with an error, or never started."""
        return not self.facts["started"] or (bool(self.facts["exitCode"]) and not self.facts["stopped"])

    @property
    def log(self) -> Log:
        source = Message(t"kept log of {self.facts['pod']}, container {self.facts['container']}")
        lines = self.lines if self.may_be_quoted else []
        return Log(source, [each.text for each in lines], times={each.text.strip(): each.time_s for each in lines})


async def kept_runs_of(obj: Object, view: View) -> list[KeptRun]:
    """Return the runs of a pod or a workload in the order in which they ended, without those of an earlier object of
    its name. A note says if they could not be read."""
    runs = await _runs_named(obj["kind"], name_of(obj), namespace_of(obj), view)
    own = []
    for run in (each for each in runs if _belongs_to(each.facts, obj)):
        is_outdated = bool(run.lines) and await has_newer_secret(obj, parse_timestamp(run.facts["started"]), view)
        own.append(replace(run, may_be_quoted=not is_outdated))
    return own


async def last_failed_run(obj: Object, view: View) -> KeptRun | None:
    return next((each for each in reversed(await kept_runs_of(obj, view)) if each.has_failed), None)


async def quote_last_run(obj: Object, view: View) -> list[Evidence]:
    return [each.log.evidence() for each in (await kept_runs_of(obj, view))[-1:] if each.log.lines]


async def has_kept_logs(kind: str, name: str, namespace: str, view: View) -> bool:
    """Whether a node has lines of an object with this name, which may be gone."""
    return any(each.lines for each in await _runs_named(kind, name, namespace, view))


async def _runs_named(kind: str, name: str, namespace: str, view: View) -> list[KeptRun]:
    if view.is_offline or not view.has_programs:
        return []
    query = LogQuery(namespace=namespace, tail_lines=_LINES_MAX, limit_bytes=_BYTES_MAX)
    query = replace(query, pod=name) if kind == core.POD.kind else replace(query, owners=[f"{kind}/{name}"])
    return await view.or_note(view.once(("kept logs", kind, namespace, name), lambda: _read(query, view))) or []


async def _read(query: LogQuery, view: View) -> list[KeptRun]:
    try:
        kept = await within(view.clock, TIMEOUT_S, read_kept_runs(view.client, query))
    except Forbidden:
        raise Unreadable(Message("logs were not read: this needs the permission to get pods/log")) from None
    except (StatusError, Disconnected, TimeoutError) as error:
        reason = str(error) or "timed out"
        raise Unreadable(Message(t"the logs of deleted pods were not read: {reason}")) from None
    for node in kept.unread:
        view.note(Message(t"the logs of deleted pods on {node} were not read: it did not respond"))
    return [KeptRun(run, _clean_lines(run)) for run in kept.runs]


def _clean_lines(run: Run) -> list[TimedLine]:
    lines = (TimedLine(parse_timestamp(time), clean_line(text)) for time, text in run.get("lines", ()))
    return [each for each in lines if each.text]


def _belongs_to(run: Run, obj: Object) -> bool:
    if is_a(obj, core.POD):
        return run["podUid"] == uid_of(obj)
    if run["owners"][0] == f"{obj['kind']}/{name_of(obj)}":
        return run["ownerUid"] == uid_of(obj)
    return parse_timestamp(run["podCreated"]) >= parse_timestamp(obj["metadata"]["creationTimestamp"])
