"""The last lines of a container's log."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from urllib.parse import urlencode

from kajitori.api.kinds import core
from kajitori.api.meta import name_of, namespace_of, uid_of
from kajitori.api.objects.pods import node_name
from kajitori.client.interface import Disconnected
from kajitori.client.verbs import error_of
from kajitori.client.wire import WireResponse
from kajitori.kit.clock import within
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import RECENT_S, Container
from kajitori.why.view import Unreadable, View

_LINES_READ, _LINES_QUOTED, _LINE_MAX, _BYTES_MAX = 60, 6, 400, 256 << 10
_LOGS_MAX = 200
TIMEOUT_S = 15.0
_COLORS = re.compile(r"\x1b\[[0-9;]*m")
_ERROR = re.compile(
    r"error|fatal|panic|exception|emerg|fail|denied|cannot|can't|could not|unable|not (found|set)|no such|missing",
    re.IGNORECASE,
)
_FRAME = re.compile(r"\s+(at |File \"|\.\.\. )|\t")


@dataclass(frozen=True, slots=True)
class Log:
    source: str
    lines: Sequence[str] = ()

    def search(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        """The match in the latest line that has one."""
        return next(filter(None, map(pattern.search, reversed(self.lines))), None)

    @property
    def gist(self) -> str:
        """The last line that reports an error, or else the last line."""
        errors = (line for line in reversed(self.lines) if _ERROR.search(line) and not _FRAME.match(line))
        return next(errors, self.lines[-1] if self.lines else "").strip()

    def evidence(self, match: re.Match[str] | None = None) -> Evidence:
        """The line of a match, or else the last lines."""
        if match:
            return Evidence(self.source, match.string)
        last = list(dict.fromkeys(reversed(self.lines)))[:_LINES_QUOTED][::-1]
        earlier = [] if not last or self.gist in map(str.strip, last) else [self.gist, "..."]
        return Evidence(self.source, "\n".join([*earlier, *last]))


async def log_of(container: Container, view: View) -> Log:
    """That of the failed run, if there is one. Empty, with a note, if it cannot be read."""
    is_troubled = container.is_troubled(view.now_s)
    if not is_troubled and not container.is_running:
        return Log("")
    is_previous = bool(container.failure(view.now_s)) and "terminated" not in container.state
    source = f"{'previous ' if is_previous else ''}log of {name_of(container.pod)}, container {container.name}"
    query: dict[str, object] = {"container": container.name, "tailLines": _LINES_READ, "limitBytes": _BYTES_MAX}
    query |= {"previous": "true"} if is_previous else {} if is_troubled else {"sinceSeconds": RECENT_S}

    async def read() -> Log:
        view.spend("logs of failing containers" if is_troubled else "logs of ready containers", _LOGS_MAX)
        path = f"{core.POD.path(namespace_of(container.pod), name_of(container.pod), 'log')}?{urlencode(query)}"
        try:
            code, headers, body = await within(view.clock, TIMEOUT_S, view.client.raw("GET", path))
        except (TimeoutError, Disconnected) as error:
            raise Unreadable(f"logs on {node_name(container.pod)} were not read: {error}") from None
        if code == 403:
            raise Unreadable("logs were not read: this needs the permission to get pods/log")
        if code != 200:
            if not is_troubled:  # simulated nodes have no logs
                return Log(source)
            raise Unreadable(f"the {source} was not read: {error_of(WireResponse(code, headers, body)).message}")
        lines = _COLORS.sub("", body.decode(errors="replace")).splitlines()[-_LINES_READ:]
        return Log(source, [line[:_LINE_MAX].rstrip() for line in lines if line.strip()])

    try:
        return await view.once(("log", uid_of(container.pod), container.name), read)
    except Unreadable as error:
        view.note(str(error))
        return Log(source)
