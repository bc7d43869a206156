"""A container has exited within the last ten minutes. The check quotes its log, and recognizes common errors in it.

An exit from which the container has recovered is only a note."""

import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of, status_of
from kajitori.api.objects.pods import node_name, phase
from kajitori.api.times import parse_timestamp
from kajitori.why.check import check
from kajitori.why.facts.containers import NOT_STARTED, RECOVERED_FROM, WITH_NODE, Container, containers, is_lost
from kajitori.why.facts.context import context_of
from kajitori.why.facts.errors import KNOWN_ERRORS, LoggedError, failure_of, has_followed_fix
from kajitori.why.facts.log_text import without_numbers
from kajitori.why.facts.logs import NETWORK_ERROR, log_of
from kajitori.why.facts.settings import read_program
from kajitori.why.facts.setup import setup_failures
from kajitori.why.facts.severity import is_error
from kajitori.why.observations import ONGOING, UNDER_WAY, Observation, Observations, Period
from kajitori.why.view import View

_CODES = {0: "finished", 126: "not_run", 127: "not_run", 132: "instruction", 137: "killed", 139: "segfault"}
_BUG = re.compile(
    r"runtime error: |index out of|NullPointerException|\b(Type|Key|Index|Attribute|Name|ZeroDivision)Error\b"
)
"""The errors with which a language's runtime reports a mistake in the program."""
_OF_A_CONNECTION = re.compile(rf"{NETWORK_ERROR.pattern}|reachable|connect|\bdial|unavailable|server selection")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    if await setup_failures(pod, view):
        return  # the containers were stopped with their node, and pod-setup reports why they do not start again
    for each in containers(pod):
        if past := each.status.get(RECOVERED_FROM):
            about = {"container": each.name, "restarts": each.restarts, "code": past.get("exitCode")}
            about |= {"reason": past.get("reason") or "Error", "time": past["finishedAt"]}
            yield Observation("recovered", about, period=Period(until_s=parse_timestamp(past["finishedAt"])))
        ended = each.unexpected_end(view.now_s)
        if not ended or ended.get("reason") in NOT_STARTED or status_of(pod).get("reason"):
            continue
        if is_lost(ended):
            yield Observation(
                "node_restart" if WITH_NODE in ended else "lost",
                {"container": each.name, "restarts": each.restarts, "node": node_name(pod)},
                [each.exit_evidence(ended)],
                period=ONGOING if phase(pod) == "Failed" else UNDER_WAY,
            )
        elif seen := await _describe_exit(each, ended, view):
            yield seen


async def _describe_exit(container: Container, ended: Object, view: View) -> Observation | None:
    pod, code = container.pod, ended.get("exitCode") or 0
    log, failure = await log_of(container, view), await failure_of(container, view)
    assert failure is not None
    if "exec format error" in log.gist or container.event(await view.warnings(pod), "FailedPostStartHook"):
        return None  # container-start reports these
    case = _case(container, code, failure)
    if case not in KNOWN_ERRORS and await container.killing_probe(view):
        return None  # the kubelet has ended it, which probe-failure reports
    case = "logged" if case == "finished" and log.has_error else case
    context = await context_of(container, failure._replace(known=case) if case == "not_run" else failure, view)
    case = "setting" if case == "logged" and context.names else case
    about = {"container": container.name, "restarts": container.restarts, "code": code, "variable": failure.variable}
    about |= {"settings": context.names} if case == "setting" else {}
    about |= {"gist": f": {failure.line}" if failure.line else "", "namespace": namespace_of(pod)}
    about |= {"pod": name_of(pod), "previous": "" if "terminated" in container.state else " --previous"}
    if case == "finished" and (daemon := await _find_daemon(container, view)):
        case, about = "daemon", about | daemon
    reason = "CrashLoopBackOff" if container.waiting else ended.get("reason") or "Error"
    # A single exit is no loop, as long as the container is ready again.
    is_single = container.restarts == 1 and container.status.get("ready")
    return Observation(
        case + _classify_line(failure.line) if case in ("logged", "setting") else case,
        about,
        [container.exit_evidence(ended), log.evidence(), *context.evidence],
        root=context.root,
        reason="" if case == "not_run" else reason,
        period=UNDER_WAY if is_single else ONGOING,
        signature=f"{container.spec.get('image')} {code} {without_numbers(failure.line)}" if log.has_error else "",
    )


def _classify_line(line: str) -> str:
    """Return the variant for an error that is not a known one."""
    if _BUG.search(line):
        return "/bug"
    return "/error" if is_error(line) and not _OF_A_CONNECTION.search(line) else ""


def _case(container: Container, code: int, failure: LoggedError) -> str:
    # The loader exits with 127 for any reason, and .NET and Node.js with 139 if they abort as process 1.
    explains_code = failure.known in ("cpu", "runtime", "heap", "interpreter") or failure.line.startswith(
        "Unhandled exception"
    )
    if (
        failure.known
        and not has_followed_fix(container, failure)
        and (explains_code or code not in (126, 127, 132, 139))
    ):
        return failure.known
    return _CODES.get(code) or ("logged" if failure.line else "silent")


async def _find_daemon(container: Container, view: View) -> dict[str, str]:
    """The program that forks, and the option that keeps it in the foreground. Empty if there is none."""
    command, settings = container.command_text, await read_program(container, view)
    if re.search(r"(^|[/;&] ?|(-c|exec) )nginx( -[cegp] |$)", command) and not re.search(r"daemon\s+off", settings):
        return {"program": "nginx", "option": "-g 'daemon off;'"}
    if re.search(r"daemonize\s+yes", settings):
        return {"program": "Redis", "option": "--daemonize no"}
    return {}
