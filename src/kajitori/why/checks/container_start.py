"""The kubelet or the runtime cannot start a container, or its program cannot be executed."""

import posixpath
import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.api.objects.pods import node_name
from kajitori.kit.translations import Message
from kajitori.why.check import Text, check, unrecognized
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import NOT_STARTED, Container, containers
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.mounts import mount_at, paths_in
from kajitori.why.facts.status import quoted
from kajitori.why.facts.variables import variables_of
from kajitori.why.observations import Failure, Observations
from kajitori.why.repairs import put
from kajitori.why.view import View

_CANNOT = "container {container} "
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


@check(
    "config",
    core.POD,
    root=Text(
        "",
        _CANNOT + "has runAsNonRoot, but its image's user is root or not numeric",
        "set securityContext.runAsUser to a user ID that the image supports",
    ),
    user_zero=Text(
        "",
        _CANNOT + "has both runAsNonRoot and runAsUser: 0",
        "set runAsUser to another ID, or set runAsNonRoot to false for this container",
    ),
    architecture=Text(
        "StartError",
        _CANNOT
        + "fails with an exec format error: it is built for another CPU architecture, or is a script without #!",
        "build the image for the node's platform, or add the #! line",
    ),
    one_word=Text(
        "StartError",
        _CANNOT + "has a whole command line as the first word of its command",
        "split it into words, or run it with sh -c",
    ),
    command=Text(
        "StartError",
        _CANNOT + "could not run its command (exit code {code}): {error}",
        "check that the command exists in the image and is executable, and that no mount hides it",
    ),
    path=Text(
        "StartError",
        _CANNOT + "does not find its command, and its variable PATH replaces that of the image with {path}",
        "add the image's directories to PATH, in which $PATH is not expanded; or give the command's full path",
    ),
    mount=Text(
        "StartError",
        _CANNOT + "mounts a file onto a directory or the reverse, or into a read-only volume: {error}",
        "for one file, give its full path as mountPath and its key as subPath; for a directory, leave out subPath",
        "volume",
    ),
    mount_point=Text(
        "StartError",
        _CANNOT + "mounts volume {volume} at {path}, but the read-only volume {outer} has no mount point {missing}",
        "mount {volume} outside {directory}, or create {missing} in volume {outer} first",
        "volume",
    ),
    hook=Text(
        "PostStartHookError", _CANNOT + "is killed because its postStart hook fails", "correct or remove the hook"
    ),
    runtime=Text(
        "StartError",
        _CANNOT + "fails in the node's container runtime: {error}",
        "repair the runtime, or its hook such as a GPU toolkit, on the node",
        "node",
    ),
    timeout=Text(
        "StartError",
        _CANNOT + "was not started in time by the container runtime of node {node}: {error}",
        "check the load on that node, and the log of its container runtime",
        "node",
    ),
    config=Text(
        "",
        "container {container}: {error}",
        "correct what the message names in the container's env, mounts or securityContext",
    ),
    other=unrecognized(
        "container {container}: {error}",
        "see what it names, and the logs of the kubelet and the runtime on node {node}",
    ),
)
async def find(pod: Object, view: View) -> Observations:
    for each in containers(pod):
        about, ended = {"container": each.name, "node": node_name(pod)}, each.failure(view.now_s) or {}
        reason, message = each.waiting.get("reason", ""), each.waiting.get("message") or ""
        if "breaks non-root policy" in message:
            yield Failure("user_zero", about, [Evidence(Message("status"), message)], reason=reason)
        elif "runAsNonRoot" in message:
            commands = await each.edit(view, lambda spec: put(spec, "securityContext.runAsUser", 65532))
            yield Failure("root", about, [Evidence(Message("status"), message)], commands, reason=reason)
        elif ended and (hook := each.event(await view.warnings(pod), "FailedPostStartHook")):
            yield Failure("hook", about, [quoted(hook)])
        elif ended and (match := (log := await log_of(each, view)).search(_FORMAT)):
            yield Failure("architecture", about, [log.evidence(match)])
        elif ended.get("reason") in NOT_STARTED:
            error, command = ended.get("message") or "", each.spec.get("command") or [""]
            case = _classify_error(error)
            if case == "command" and len(command) == 1 and " " in command[0].strip() and not each.spec.get("args"):
                commands = await each.edit(view, lambda spec: spec.update(command=["sh", "-c", *spec["command"]]))
                yield Failure("one_word", about, [each.exit_evidence(ended)], commands)
            elif nested := _find_missing_mount_point(each, error):
                yield Failure("mount_point", about | nested, [each.exit_evidence(ended)])
            elif "$PATH" in error and (path := (await variables_of(each, view)).get("PATH")):
                yield Failure("path", about | {"path": path.value}, [each.exit_evidence(ended)])
            else:
                yield Failure(
                    case,
                    about | {"code": ended.get("exitCode"), "error": error},
                    [each.exit_evidence(ended)],
                    reason="StartError",
                )
        elif reason in _OTHERS:
            about |= {"error": message or reason, "code": ended.get("exitCode", "none")}
            yield Failure(_classify_error(message), about, reason=reason)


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


def _classify_error(error: str) -> str:
    return next((case for case, words in _OF_THE_RUNTIME.items() if re.search(words, error)), "other")
