"""The kubelet or the runtime cannot start a container, or its program cannot be executed."""

import posixpath
import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.objects.pods import node_name
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import NOT_STARTED, Container, containers
from kajitori.why.facts.errors import classify
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.mounts import mount_at, paths_in
from kajitori.why.facts.status import quoted
from kajitori.why.facts.variables import variables_of
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import put
from kajitori.why.view import View

_OTHERS = (
    "CreateContainerConfigError",
    "CreateContainerError",
    "RunContainerError",
    "PostStartHookError",
    "ImageInspectError",
)
_FORMAT = re.compile("(?i)exec format error")
_OF_THE_RUNTIME = {
    "architecture": _FORMAT.pattern,
    "mount": "error mounting.*(not a directory|is a directory|read-only file system)",
    "runtime": r"error running (\w+ )?hook|unable to apply cgroup",
    "timeout": "context canceled|deadline exceeded|timed out",
    "command": r'\bexec(: \\?"| user process| /)|executable file .{0,200}not found',
    "config": r'(configmap|secret) "[^"]*" not found|couldn.t find key|no command specified',
}


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for each in containers(pod):
        about, ended = {"container": each.name, "node": node_name(pod)}, each.failure(view.now_s) or {}
        reason, message = each.waiting.get("reason", ""), each.waiting.get("message") or ""
        if "breaks non-root policy" in message:
            yield Observation("user_zero", about, [Evidence(Message("status"), message)], reason=reason)
        elif "runAsNonRoot" in message:
            commands = await each.edit(view, lambda spec: put(spec, "securityContext.runAsUser", 65532))
            yield Observation("root", about, [Evidence(Message("status"), message)], commands, reason=reason)
        elif ended and (hook := each.event(await view.warnings(pod), "FailedPostStartHook")):
            yield Observation("hook", about, [quoted(hook)])
        elif ended and (match := (log := await log_of(each, view)).search(_FORMAT)):
            yield Observation("architecture", about, [log.evidence(match)])
        elif ended.get("reason") in NOT_STARTED:
            error, command = ended.get("message") or "", each.spec.get("command") or [""]
            case = classify(error, _OF_THE_RUNTIME)
            if case == "command" and len(command) == 1 and " " in command[0].strip() and not each.spec.get("args"):
                commands = await each.edit(view, lambda spec: spec.update(command=["sh", "-c", *spec["command"]]))
                yield Observation("one_word", about, [each.exit_evidence(ended)], commands)
            elif nested := _find_missing_mount_point(each, error):
                yield Observation("mount_point", about | nested, [each.exit_evidence(ended)])
            elif "$PATH" in error and (path := (await variables_of(each, view)).get("PATH")):
                yield Observation("path", about | {"path": path.value}, [each.exit_evidence(ended)])
            else:
                yield Observation(
                    case,
                    about | {"code": ended.get("exitCode"), "error": error},
                    [each.exit_evidence(ended)],
                    reason="StartError",
                )
        elif reason in _OTHERS:
            about |= {"error": message or reason, "code": ended.get("exitCode", "none")}
            yield Observation(classify(message, _OF_THE_RUNTIME), about, reason=reason)


def _find_missing_mount_point(container: Container, error: str) -> dict[str, str]:
    """Return the mount that the runtime's error names, with the read-only volume around it; empty without one."""
    if "read-only file system" not in error.lower():
        return {}
    for path in map(posixpath.normpath, paths_in(error)):
        inner, outer = mount_at(container, path), mount_at(container, posixpath.dirname(path))
        if inner and outer and inner.path == path:
            return {
                "volume": inner.name,
                "path": path,
                "outer": outer.name,
                "directory": outer.path,
                "missing": outer.file_at(path),
            }
    return {}
