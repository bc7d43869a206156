"""Reads the end of a container's log."""

import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import NamedTuple
from urllib.parse import urlencode

from kajitori.api.kinds import core
from kajitori.api.meta import Object, condition_is, name_of, namespace_of, uid_of
from kajitori.api.objects.components import is_component_pod
from kajitori.api.objects.pods import node_name
from kajitori.api.times import timestamp
from kajitori.client.interface import Disconnected
from kajitori.client.verbs import error_of
from kajitori.client.wire import WireResponse
from kajitori.kit.clock import within
from kajitori.kit.translations import Message
from kajitori.why.explanation import LogLabel
from kajitori.why.facts.containers import RECENT_S, Container
from kajitori.why.facts.json_lines import fit_record
from kajitori.why.facts.log_text import Log, TimedLine
from kajitori.why.log_times import split_time
from kajitori.why.view import Unreadable, View


class _Extent(NamedTuple):
    lines: int
    size_bytes: int


class Excerpt(NamedTuple):
    lines: Sequence[TimedLine]
    is_whole: bool
    """It has all the lines that were asked for."""


_BUDGET_LINES = 100_000
"""The examined objects share these lines, from the last ten minutes of their running containers."""
_GLANCE = _Extent(60, 256 << 10)
"""The least share, which shows whether errors go on."""
_TRACES = _Extent(600, 256 << 10)
"""If a few stack traces fill a glance."""
_END = _Extent(200, 256 << 10)
"""A stack trace of Java can be this long."""
_WINDOW_BYTES = 16 << 20
_LINE_MAX, _WINDOWS_MAX = 1000, 10
CUT_HEADER = "x-kajitori-cut"
"""With this header, a dump says that it has not kept all the lines that were asked for."""
TIMEOUT_S = 15.0
_COLORS = re.compile(r"\x1b\[[0-9;]*m")
NETWORK_ERROR = re.compile(
    r"(?i)connection refused|ECONNREFUSED|timed? ?out(?![\w=]|\W{1,3}\d)|ETIMEDOUT|no such host"
    r"|Timeout(Error|Exception)|:\d+ refused|\bENOTFOUND|EAI_AGAIN|NXDOMAIN|bad address"
    r"|(not|n't|to) (resolve|connect|translate|reach)|name resolution|not known|unknown ?host|unreachable|no route to"
    r"|host not found|waiting for|no resolvable|connection (error|failed)|link failure|no address associated"
)


async def log_of(container: Container, view: View, *, with_finished: bool = False) -> Log:
    """That of the failed run, if there is one. A note says if it was read in part, or not at all."""
    is_troubled = container.is_troubled(view.now_s)
    has_failed = is_troubled and bool(container.failure(view.now_s))
    has_program = view.has_programs and not is_component_pod(container.pod)
    if not has_program or not (is_troubled or container.is_running or with_finished):
        return Log("")
    is_previous = has_failed and "terminated" not in container.state
    recent: Object = {"sinceSeconds": RECENT_S}
    query = {"previous": "true"} if is_previous else {} if is_troubled or with_finished else recent

    async def read() -> tuple[Log, str]:
        source = _label_of(container, is_previous=is_previous)
        share = _BUDGET_LINES // max(view.subject_count, 1)
        extent = _END if has_failed or share >= _END.lines else _GLANCE
        end, is_whole = await _read_end(container, source, query, extent, view)
        if not is_whole and extent is _GLANCE and _is_mostly_traces(end):
            extent = _TRACES
            end, is_whole = await _read_end(container, source, query, extent, view)
        if not is_whole and extent is _END and container.is_running and not has_failed:
            with suppress(Unreadable):
                view.spend(Message("long logs"), _WINDOWS_MAX)
                window, is_whole = await _read_end(container, source, recent, _Extent(share, _WINDOW_BYTES), view)
                end = max(window, end, key=lambda each: len(each.lines))
        lines = end.lines
        note = Message(t"only the last {len(lines)} lines of the {source} were read")
        if view.subject_count > 1:
            note = Message("of longer logs, only the end was read: name an object to have more read")
        judged = max(extent.lines, _END.lines)
        return Log(source, lines[-judged:], lines[:-judged], end.times, end.timed), "" if is_whole else note

    key = ("log", uid_of(container.pod), container.name, is_previous)
    log, note = await view.read_log(key, read) or (Log(_label_of(container, is_previous=is_previous)), "")
    if note:
        view.note(note)
    return log


def _label_of(container: Container, *, is_previous: bool) -> LogLabel:
    label = Message(t"log of {name_of(container.pod)}, container {container.name}")
    return LogLabel.of(name_of(container.pod), Message(t"previous {label}") if is_previous else label)


def _is_mostly_traces(log: Log) -> bool:
    return 2 * sum(each[0].isspace() for each in log.lines) > len(log.lines)


async def _read_end(container: Container, source: str, query: Object, extent: _Extent, view: View) -> tuple[Log, bool]:
    """Also returns whether these are all lines of the query. `limitBytes` cuts off the end, which matters most, so a
    response of that size is followed by a request for fewer lines."""
    count = extent.lines
    while True:
        limits = {"container": container.name, "tailLines": count, "limitBytes": extent.size_bytes}
        response = await _request(container, source, query | limits | {"timestamps": "true"}, view)
        if len(response.body) < extent.size_bytes or count == 1:
            break
        count = max(min(count, response.body.count(b"\n")) * 3 // 4, 1)
    lines = response.body.decode(errors="replace").splitlines()
    is_whole = len(lines) < count == extent.lines and CUT_HEADER not in response.headers
    return parse_log(source, lines[-count:]), is_whole


def parse_log(source: str, lines: Iterable[str]) -> Log:
    """`lines` begin with the time at which the runtime received them, if that is known."""
    cleaned = ((time_s, clean_line(text)) for time_s, text in map(split_time, lines))
    read = [(time_s, text) for time_s, text in cleaned if text]
    timed = [TimedLine(time_s, text) for time_s, text in read if time_s is not None]
    times = {each.text.strip(): each.time_s for each in timed}
    return Log(source, [text for _, text in read], times=times, timed=timed)


async def read_excerpt(container: Container, since_s: float, view: View, *, from_end: bool = False) -> Excerpt:
    """Return the beginning of a running container's log from this time on, or else its end. Raises Unreadable."""
    source = _label_of(container, is_previous=False)
    query: Object = {"sinceTime": timestamp(since_s)}
    if from_end:
        log, is_whole = await _read_end(container, source, query, _TRACES, view)
        return Excerpt(log.timed, is_whole)
    query |= {"container": container.name, "limitBytes": _END.size_bytes, "timestamps": "true"}
    body = (await _request(container, source, query, view)).body
    return Excerpt(parse_log(source, body.decode(errors="replace").splitlines()).timed, len(body) < _END.size_bytes)


async def _request(container: Container, source: str, query: Object, view: View) -> WireResponse:
    path = f"{core.POD.path(namespace_of(container.pod), name_of(container.pod), 'log')}?{urlencode(query)}"
    try:
        code, headers, body = await ask_node(container.pod, path, view)
    except (TimeoutError, Disconnected) as error:
        raise await report_failure(Message("logs"), container.pod, str(error) or "timed out", view) from None
    response = WireResponse(code, headers, body)
    if code not in (200, 204, 400, 403, 404):
        raise await report_failure(Message("logs"), container.pod, error_of(response).message, view)
    if code == 403:
        raise Unreadable(Message("logs were not read: this needs the permission to get pods/log"))
    if code != 200:
        if not container.is_troubled(view.now_s):  # the pod may have gone since
            return WireResponse(code, {}, b"")
        raise Unreadable(Message(t"the {source} was not read: {error_of(response).message}"))
    if body.startswith(b"unable to retrieve container logs for "):  # the kubelet's own words
        raise Unreadable(Message(t"the {source} was not read: the node no longer has it"))
    return response


async def ask_node(pod: Object, path: str, view: View) -> tuple[int, dict[str, str], bytes]:
    """Get something that the pod's node serves. A node that has timed out once is not asked again, so that it does not
    take that time for each of its pods. Raises TimeoutError and Disconnected."""
    if node_name(pod) in view.silent_nodes:
        raise TimeoutError
    try:
        return await within(view.clock, TIMEOUT_S, view.client.raw("GET", path))
    except TimeoutError:
        view.silent_nodes.add(node_name(pod))
        raise


def clean_line(line: str) -> str:
    """Return a line as `log_of` gives it."""
    return _shorten(fit_record(_COLORS.sub("", line).rstrip(), _LINE_MAX))


def _shorten(line: str) -> str:
    """The ellipsis lets a mask find a credential that was cut."""
    return line if len(line) <= _LINE_MAX else f"{line[:_LINE_MAX]}..."


async def report_failure(what: str, pod: Object, reason: str, view: View) -> Unreadable:
    """A node that is down is a finding, and no failure of the examination."""
    message = Message(t"{what} on {node_name(pod)} were not read: {reason}")
    with suppress(Unreadable):
        if not condition_is(await view.get(core.NODE, node_name(pod)) or {}, "Ready"):
            return Unreadable(message)
    return view.record_failure(message)
