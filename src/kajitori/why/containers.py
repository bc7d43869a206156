"""Why a pod that has a node does not run, from its status and its events. Pure."""

from collections.abc import Iterator, Sequence

from kajitori.api.meta import Object, condition_is, condition_of, name_of, namespace_of
from kajitori.api.objects.pods import phase
from kajitori.api.times import parse_timestamp
from kajitori.api.values.images import full_repository, parse_image
from kajitori.why.explanation import Category, Cause

_PULL = "check the image's name and tag, that the node can reach the registry, and the pod's imagePullSecrets"
_CONFIG = "create the missing ConfigMap, Secret or key, or correct the container's env and securityContext"
_COMMAND = "check that the container's command exists in the image and is executable"
_WAITING: dict[str, tuple[Category, str]] = {
    "ErrImagePull": ("image", _PULL),
    "ImagePullBackOff": ("image", _PULL),
    "RegistryUnavailable": ("image", _PULL),
    "ImageInspectError": ("image", "remove the damaged image from the node"),
    "InvalidImageName": ("image", "correct the image reference; repository names are lower case"),
    "ErrImageNeverPull": ("image", "load the image with `kajitori image load`, or change imagePullPolicy"),
    "CreateContainerConfigError": ("config", _CONFIG),
    "CreateContainerError": ("config", "check the container's command, mounts and securityContext"),
    "RunContainerError": ("config", _COMMAND),
    "PostStartHookError": ("config", "correct the container's postStart hook"),
}
_VOLUME = "create the ConfigMap, Secret, claim or path that the volume refers to, or check its driver"
_SETUP_EVENTS: dict[str, tuple[Category, str]] = {
    "FailedMount": ("volume", _VOLUME),
    "FailedMapVolume": ("volume", _VOLUME),
    "FailedAttachVolume": ("volume", "check the CSI driver, and whether the volume is attached to another node"),
    "FailedPrepareDynamicResources": ("device", "check that the device's DRA driver is running on the node"),
    "FailedCreatePodSandBox": ("network", "check the node's container runtime and pod network"),
    "NetworkNotReady": ("network", "check the node's pod network"),
}
_FAILED: dict[str, tuple[Category, str]] = {
    "Evicted": ("node", "raise the pod's requests or limits, or free resources on the node"),
    "DeadlineExceeded": ("workload", "raise spec.activeDeadlineSeconds"),
    "UnexpectedAdmissionError": ("device", "check the device plugin on the node, and recreate the pod"),
}
_REJECTED: tuple[Category, str] = ("node", "recreate the pod without nodeName, so that the scheduler picks a node")
_PROBE = "check the probe's path, port and command, or give the application more time (startupProbe, failureThreshold)"
RECENT_S = 600
"""A container that has run this long since its last exit counts as stable, as for the kubelet's backoff."""
_NOT_RUN = {126: "could not execute a file", 127: "did not find a command or a shared library"}


def restarted(pod: Object, now_s: float) -> list[Object]:
    """The statuses of containers that run again after a recent exit."""
    status = pod.get("status") or {}
    return [
        each
        for each in (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ()))
        if "running" in (each.get("state") or {})
        and (ended := _last_exit(each).get("finishedAt"))
        and now_s - parse_timestamp(ended) < RECENT_S
    ]


def restart_causes(pod: Object, events: Sequence[Object], now_s: float) -> list[Cause]:
    return [
        _of_exit(pod, each, _last_exit(each), [event for event in events if _concerns(event, each["name"])])
        for each in restarted(pod, now_s)
    ]


def _last_exit(status: Object) -> Object:
    return (status.get("lastState") or {}).get("terminated") or {}


def runtime_causes(pod: Object, events: Sequence[Object], images: Sequence[str] = ()) -> list[Cause]:
    """`events` are the pod's, the latest first. `images` are the names of the images on its node."""
    status = pod.get("status") or {}
    if phase(pod) == "Failed" and status.get("reason"):
        category, fix = _FAILED.get(status["reason"], _REJECTED)
        return [Cause(category, status["reason"], status.get("message") or status["reason"], fix)]
    warnings = [event for event in events if event.get("type") == "Warning"]
    initialized = condition_is(pod, "Initialized")
    inits, containers = status.get("initContainerStatuses") or [], status.get("containerStatuses") or []
    found = [cause for each in (*inits, *containers) if (cause := _of_container(pod, each, warnings, images))]
    if not found and not initialized:
        running = (each["name"] for each in inits if "running" in (each.get("state") or {}))
        found += [
            Cause("workload", "Initializing", f"init container {n} has not finished", _logs(pod, n)) for n in running
        ]
    if not found and phase(pod) == "Pending":
        found += _of_setup(warnings, [*inits, *containers])
    return found + list(_of_readiness_gates(pod))


def _of_container(pod: Object, status: Object, warnings: Sequence[Object], images: Sequence[str]) -> Cause | None:
    name, state = status["name"], status.get("state") or {}
    waiting, own = state.get("waiting") or {}, [event for event in warnings if _concerns(event, name)]
    reason = waiting.get("reason", "")
    if reason in _WAITING:
        category, fix = _WAITING[reason]
        if category == "image" and (similar := _similar(_container(pod, name).get("image") or "", images)):
            fix = f"the node has {', '.join(similar)}: use that name, or {fix}"
        # The status of a backoff only says that there is one; the event has the error.
        error = _message(own, "Failed", "Failed to pull") if reason == "ImagePullBackOff" else ""
        return Cause(category, reason, f"container {name}: {error or waiting.get('message') or reason}", fix)
    ended = state.get("terminated") or {}
    if reason == "CrashLoopBackOff" or ended.get("exitCode"):
        return _of_exit(pod, status, ended or _last_exit(status), own)
    if "running" not in state or status.get("ready"):
        return None
    spec = _container(pod, name)
    probe = "readiness" if status.get("started", True) else "startup"
    if not spec.get(f"{probe}Probe"):
        return None
    message = _message(own, "Unhealthy", probe.capitalize()) or f"the {probe} probe has not succeeded yet"
    return Cause("probe", "Unhealthy", f"container {name}: {message}", _PROBE)


def _similar(image: str, images: Sequence[str]) -> list[str]:
    """Images that differ from the wanted one only in their registry and folder, or else also in their tag."""
    if (wanted := parse_image(image)) is None:
        return []
    tag, repository = wanted.tag or "latest", full_repository(wanted.repository)
    others = {
        name: found.tag
        for name in images
        if (found := parse_image(name)) is not None
        and found.tag
        and found.repository.rpartition("/")[2] == repository.rpartition("/")[2]
        and (full_repository(found.repository), found.tag) != (repository, tag)
    }
    return sorted([name for name in others if others[name] == tag] or others)[:3]


def _of_exit(pod: Object, status: Object, ended: Object, warnings: Sequence[Object]) -> Cause:
    name, code, restarts = status["name"], ended.get("exitCode"), status.get("restartCount") or 0
    title = f"container {name}" + (f" (restarts: {restarts})" if restarts else "")
    logs = _logs(pod, name, is_previous="terminated" not in status["state"])
    if ended.get("reason") == "OOMKilled":
        limit = ((_container(pod, name).get("resources") or {}).get("limits") or {}).get("memory")
        fix = f"raise its memory limit above {limit}, or reduce its usage" if limit else "free memory on the node"
        return Cause("crash", "OOMKilled", f"{title} ran out of memory", fix)
    probe = _message(warnings, "Unhealthy", "Liveness") or _message(warnings, "Unhealthy", "Startup")
    if probe and code in (0, 2, 137, 143):
        return Cause("probe", "Unhealthy", f"{title} was stopped by its probe: {probe}", f"{_PROBE}; {logs}")
    detail = f": {ended['message'].strip()}" if ended.get("message") else ""
    if ended.get("reason") in ("StartError", "ContainerCannotRun"):
        return Cause("config", "StartError", f"{title} could not run its command (exit code {code}){detail}", _COMMAND)
    if code in _NOT_RUN:
        message = f"{title} exited with code {code}, which usually means that it {_NOT_RUN[code]}{detail}"
        return Cause("config", "StartError", message, f"{logs}; then correct the image or the command")
    fix = f"{logs}; if the process is meant to exit, use a Job" if code == 0 else logs
    reason = "CrashLoopBackOff" if "waiting" in status["state"] else ended.get("reason") or "Error"
    return Cause("crash", reason, f"{title} exited with code {code}{detail}", fix)


def _of_setup(warnings: Sequence[Object], statuses: Sequence[Object]) -> Iterator[Cause]:
    """The latest event of each step before the containers start; without one, the kubelet's own message."""
    latest = {event.get("reason", ""): event for event in reversed(warnings)}
    known = [(reason, each) for reason, each in _SETUP_EVENTS.items() if reason in latest]
    for reason, (category, fix) in known:
        yield Cause(category, reason, latest[reason].get("message") or reason, fix)
    if known:
        return
    for status in statuses:
        waiting = (status.get("state") or {}).get("waiting") or {}
        if waiting.get("message"):
            yield Cause(
                "workload", waiting.get("reason") or "Waiting", f"container {status['name']}: {waiting['message']}"
            )
    for reason, event in latest.items():
        if reason != "FailedScheduling":
            yield Cause("workload", reason or "Warning", event.get("message") or "")


def _of_readiness_gates(pod: Object) -> Iterator[Cause]:
    for gate in pod["spec"].get("readinessGates") or ():
        kind = gate["conditionType"]
        if phase(pod) == "Running" and not condition_is(pod, kind):
            state = (condition_of(pod, kind) or {}).get("status") or "not set"
            fix = "check the controller that sets this condition"
            yield Cause("probe", "ReadinessGatesNotReady", f"readiness gate {kind} is {state}", fix)


def _container(pod: Object, name: str) -> Object:
    containers = [*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"]]
    return next((each for each in containers if each["name"] == name), {})


def _concerns(event: Object, container: str) -> bool:
    path = event["involvedObject"].get("fieldPath") or ""
    return not path or path.endswith(f"{{{container}}}")


def _message(events: Sequence[Object], reason: str, beginning: str) -> str:
    messages = (event.get("message") or "" for event in events if event.get("reason") == reason)
    return next((message.strip() for message in messages if message.startswith(beginning)), "")


def _logs(pod: Object, container: str, *, is_previous: bool = False) -> str:
    previous = " --previous" if is_previous else ""
    return f"read its log: `kubectl logs -n {namespace_of(pod)} {name_of(pod)} -c {container}{previous}`"
