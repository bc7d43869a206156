"""A container is ready, but most of its latest log lines report errors."""

import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.why.check import Finding, Findings, Rank, Text, check
from kajitori.why.facts.containers import containers
from kajitori.why.facts.logs import log_of
from kajitori.why.view import View

_SEVERE = re.compile(r"\b(ERROR|FATAL|CRITICAL)\b|(?i:level\W{1,3}(error|fatal)|\[error\]|^error\b|connection refused)")
_LINES, _ERRORS_MIN = 10, 3


@check(
    "crash",
    core.POD,
    rank=Rank.FALLBACK,
    in_scans=False,
    errors=Text(
        "LoggedErrors",
        "container {container} is ready, but keeps logging errors: {gist}",
        "correct what the log reports",
    ),
)
async def find(pod: Object, view: View) -> Findings:
    for each in (each for each in containers(pod) if each.is_running and each.status.get("ready")):
        log = await log_of(each, view)
        latest = log.lines[-_LINES:]
        errors = [line for line in latest if _SEVERE.search(line)]
        if len(errors) >= max(_ERRORS_MIN, len(latest) / 2) and latest[-1] in errors:
            yield Finding("errors", {"container": each.name, "gist": errors[-1]}, [log.evidence()], state="unknown")
