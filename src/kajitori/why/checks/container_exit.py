"""A container has exited within the last ten minutes. The check quotes its log, and recognizes common errors in it."""

import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of, status_of
from kajitori.api.objects.pods import node_name, phase
from kajitori.api.times import parse_timestamp
from kajitori.why.check import Finding, Findings, Rank, Text, check
from kajitori.why.facts.containers import Container, containers, has_ended_with_node, is_lost, run_time_s
from kajitori.why.facts.context import context_of
from kajitori.why.facts.errors import KNOWN_ERRORS, Failure, failure_of, has_followed_fix
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.settings import read_program
from kajitori.why.facts.setup import setup_failures
from kajitori.why.facts.status import GRACE_S
from kajitori.why.view import View

_EXITED = "container {container} (restarts: {restarts}) exited with code {code}"
_LOG = "read its log: `kubectl logs -n {namespace} {pod} -c {container}{previous}`"
_NODE = "if nobody restarted the node or the cluster, check the logs of node {node} and of its container runtime"
_CODES = {0: "finished", 126: "not_run", 127: "not_run", 132: "instruction", 137: "killed", 139: "segfault"}
_KNOWN = {name: Text("", f"{_EXITED}, because {each.cause}{{gist}}", each.fix) for name, each in KNOWN_ERRORS.items()}


@check(
    "crash",
    core.POD,
    rank=Rank.GENERAL,
    cases=_KNOWN,
    finished=Text(
        "",
        _EXITED + ", and restartPolicy Always restarts it",
        "keep the process in the foreground; if it is meant to exit, use a Job",
    ),
    daemon=Text("", _EXITED + ", because {program} moves to the background", "start it with `{option}`"),
    not_run=Text(
        "StartError",
        _EXITED + ", which usually means that a command or a shared library is missing or not executable{gist}",
        "correct the image or the command",
        "config",
    ),
    instruction=Text("", _EXITED + " (SIGILL): the node's CPU lacks an instruction", "use a build for this CPU"),
    killed=Text(
        "",
        _EXITED + " (SIGKILL), which no probe has caused{gist}",
        "if a child process ran out of memory, raise the memory limit; " + _LOG,
    ),
    segfault=Text(
        "", _EXITED + " (SIGSEGV): its program has crashed{gist}", "use another version or base image; " + _LOG
    ),
    logged=Text("", _EXITED + "{gist}", "correct what the log reports; " + _LOG),
    setting=Text("", _EXITED + "{gist}", "check the settings that the error refers to: {settings}"),
    silent=Text("", _EXITED, _LOG),
    lost=Text(
        "ContainerLost",
        "container {container} (restarts: {restarts}) ended without an exit code of its own, "
        "as happens when its node is restarted",
        _NODE,
        "node",
    ),
    node_restart=Text(
        "NodeRestarted", "container {container} (restarts: {restarts}) was restarted with its node", _NODE, "node"
    ),
)
async def find(pod: Object, view: View) -> Findings:
    if await setup_failures(pod, view):
        return  # the containers were stopped with their node, and pod-setup reports why they do not start again
    for each in containers(pod):
        ended = each.unexpected_end(view.now_s)
        if not ended or ended.get("reason") in ("StartError", "ContainerCannotRun") or status_of(pod).get("reason"):
            continue
        if is_lost(ended):
            yield Finding(
                "node_restart" if has_ended_with_node(ended) else "lost",
                {"container": each.name, "restarts": each.restarts, "node": node_name(pod)},
                [each.exit_evidence(ended)],
                state="broken" if phase(pod) == "Failed" else "progressing",
            )
            continue
        log, failure, code = await log_of(each, view), await failure_of(each, view), ended.get("exitCode") or 0
        assert failure is not None
        if "exec format error" in log.gist or each.event(await view.warnings(pod), "FailedPostStartHook"):
            continue  # container-start reports these
        case = _case(each, code, failure)
        case = "logged" if case == "finished" and log.has_error else case
        context = await context_of(each, failure._replace(known=case) if case == "not_run" else failure, view)
        case = "setting" if case == "logged" and context.names else case
        about = {"container": each.name, "restarts": each.restarts, "code": code, "variable": failure.variable}
        about |= {"settings": context.names} if case == "setting" else {}
        about |= {"gist": f": {failure.line}" if failure.line else "", "namespace": namespace_of(pod)}
        about |= {"pod": name_of(pod), "previous": "" if "terminated" in each.state else " --previous"}
        if case == "finished" and (daemon := await _find_daemon(each, view)):
            case, about = "daemon", about | daemon
        reason = "CrashLoopBackOff" if each.waiting else ended.get("reason") or "Error"
        yield Finding(
            case,
            about,
            [each.exit_evidence(ended), log.evidence(), *context.evidence],
            reason="" if case == "not_run" else reason,
            state="progressing" if _has_recovered(each, ended, view.now_s) else "broken",
            is_symptom=case in ("connection", "hangup", "server_error"),
        )


def _case(container: Container, code: int, failure: Failure) -> str:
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
    command, settings = " ".join(container.words), await read_program(container, view)
    if re.search(r"(^|[/;&] ?|(-c|exec) )nginx( -[cegp] |$)", command) and not re.search(r"daemon\s+off", settings):
        return {"program": "nginx", "option": "-g 'daemon off;'"}
    if re.search(r"daemonize\s+yes", settings):
        return {"program": "Redis", "option": "--daemonize no"}
    return {}


def _has_recovered(container: Container, ended: Object, now_s: float) -> bool:
    """After a single exit, or when it has run far longer than the last time."""
    if not container.status.get("ready"):
        return False
    ran_s, up_s = run_time_s(ended), now_s - parse_timestamp(container.started_at) if container.started_at else 0
    return container.restarts == 1 or (ran_s is not None and up_s > max(2 * GRACE_S, 10 * ran_s))
