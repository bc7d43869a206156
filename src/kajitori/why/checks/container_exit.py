"""A container has exited within the last ten minutes. The check quotes its log, and recognizes common errors in it."""

import re
from functools import partial

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.why.check import Finding, Findings, Rank, Text, check
from kajitori.why.explanation import State
from kajitori.why.facts.containers import containers
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import closest
from kajitori.why.facts.status import status_of
from kajitori.why.view import View

_EXITED = "container {container} (restarts: {restarts}) exited with code {code}"
_LOG = "read its log: `kubectl logs -n {namespace} {pod} -c {container}{previous}`"
_PATTERNS = {
    "read_only": re.compile(r"(?i)read-only file system"),
    "port_in_use": re.compile(r"(?i)address (already )?in use|EADDRINUSE"),
    "privileged_port": re.compile(r"(?i)(bind|listen).{0,80}permission denied|listen EACCES"),
    "permission": re.compile(r"(?i)permission denied|EACCES|operation not permitted"),
    "variable": re.compile(
        r"(?:KeyError: '|(?i:variable|missing|required|env)\W{1,3})([A-Z][A-Z0-9_]{2,60})\b"
        r"|\b([A-Z][A-Z0-9_]{2,60})\W{1,3}(?:is |must be |parameter |environment variable )"
        r"(?:not set|required|missing|set|unset|empty|undefined|not defined)"
    ),
    "disk": re.compile(r"(?i)no space left on device"),
    "credentials": re.compile(r"(?i)authentication failed|access denied for user|WRONGPASS|NOAUTH|invalid password"),
    "file": re.compile(r"(?i)no such file or directory|ENOENT"),
}


@check(
    "crash",
    core.POD,
    rank=Rank.GENERAL,
    finished=Text(
        "",
        _EXITED + ", and restartPolicy Always restarts it",
        "keep the process in the foreground; if it is meant to exit, use a Job",
    ),
    not_run=Text(
        "StartError",
        _EXITED + ", which usually means that a command or a shared library is missing or not executable{gist}",
        "correct the image or the command",
        "config",
    ),
    read_only=Text(
        "",
        _EXITED + ", because it writes to a read-only file system{gist}",
        "mount a writable volume, such as an emptyDir, at that path",
    ),
    port_in_use=Text(
        "",
        _EXITED + ", because its port is in use{gist}",
        "choose another port: the containers of a pod share their ports, and with hostNetwork those of the node",
    ),
    privileged_port=Text(
        "",
        _EXITED + ", because it may not bind its port{gist}",
        "listen on a port above 1023, or set the sysctl net.ipv4.ip_unprivileged_port_start",
    ),
    permission=Text(
        "",
        _EXITED + ", because its user lacks a permission{gist}",
        "set securityContext.fsGroup for a volume, or runAsUser to the owner of the files",
    ),
    variable=Text(
        "", _EXITED + ", because it lacks the variable {variable}{gist}", "set {variable} in the container's env"
    ),
    misspelled_variable=Text(
        "", _EXITED + ", because it lacks the variable {variable}; it has {similar}", "rename {similar} to {variable}"
    ),
    disk=Text(
        "", _EXITED + ", because a volume or the node's disk is full{gist}", "enlarge the volume, or delete data"
    ),
    credentials=Text(
        "",
        _EXITED + ", because a server rejects its credentials{gist}",
        "correct the password in its Secret or on the server, and restart the pod",
    ),
    file=Text(
        "",
        _EXITED + ", because a file is missing{gist}",
        "correct the path, or the volumeMount that should provide the file or that hides it",
    ),
    logged=Text("", _EXITED + "{gist}", "correct what the log reports; " + _LOG),
    silent=Text("", _EXITED, _LOG),
)
async def find(pod: Object, view: View) -> Findings:
    for each in containers(pod):
        ended = each.failure(view.now_s)
        if not ended or ended.get("reason") in ("StartError", "ContainerCannotRun") or status_of(pod).get("reason"):
            continue
        log, code = await log_of(each, view), ended.get("exitCode")
        if "exec format error" in log.gist or each.event(await view.warnings(pod), "FailedPostStartHook"):
            continue  # container-start reports these
        gist = log.gist or (ended.get("message") or "").strip()
        about = {"container": each.name, "restarts": each.restarts, "code": code, "gist": f": {gist}" if gist else ""}
        about |= {
            "namespace": namespace_of(pod),
            "pod": name_of(pod),
            "previous": "" if "terminated" in each.state else " --previous",
        }
        case, match = next(
            ((c, m) for c, p in _PATTERNS.items() if (m := p.search(gist))), ("logged" if gist else "silent", None)
        )
        case, commands = {0: "finished", 126: "not_run", 127: "not_run"}.get(code or 0, case), []
        if case == "variable" and match:
            about["variable"] = wanted = match[1] or match[2]
            names = [one["name"] for one in each.spec.get("env") or ()]
            if wanted in names:
                case = "logged"
            elif similar := closest(wanted, names):
                case, about["similar"] = "misspelled_variable", similar
                commands = await each.edit(view, partial(_rename, similar, wanted))
        reason = "CrashLoopBackOff" if each.waiting else ended.get("reason") or "Error"
        state: State = "progressing" if each.restarts == 1 and each.status.get("ready") else "broken"
        evidence = [each.exit_evidence(ended), log.evidence()]
        yield Finding(case, about, evidence, commands, reason="" if case == "not_run" else reason, state=state)


def _rename(old: str, new: str, container: Object) -> None:
    {each["name"]: each for each in container["env"]}[old]["name"] = new
