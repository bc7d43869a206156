"""A container with its status, its recent exit and its events."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from kajitori.api.meta import Object, annotations_of, status_of
from kajitori.api.objects.pods import containers_of, is_sidecar, is_terminal, phase
from kajitori.api.times import parse_timestamp
from kajitori.api.well_known import ANNOTATION_LIMIT_RANGER
from kajitori.kit.translations import Message
from kajitori.why.explanation import Evidence
from kajitori.why.facts.status import has_lasted
from kajitori.why.repairs import Command, Edit, edit_pods
from kajitori.why.view import View

RECENT_S = 600
"""A container that has run this long since its last exit counts as stable, as for the kubelet's backoff."""
NOT_STARTED = ("StartError", "ContainerCannotRun")
"""The reasons with which a container ends before its program runs."""
_RESPONSES = ("HTTP response", "statuscode")
_STOPPED = (0, 1, 2, 130, 137, 143)
"""The exit codes of a process that the kubelet has stopped; npm and others exit with 1 on SIGTERM."""
_LOST = ("Unknown", "ContainerStatusUnknown")
"""The reasons that containerd and the kubelet give for a container that is gone without an exit code."""
WITH_NODE, RECOVERED_FROM = "endedWithNode", "recoveredFrom"
"""The keys that `recovery.mark_restarts` adds to a terminated state and to a container's status."""


@dataclass(frozen=True, slots=True)
class Container:
    pod: Object
    spec: Object
    status: Object
    is_init: bool
    """Whether it has to finish before the others start; false for a sidecar."""

    @property
    def name(self) -> str:
        return str(self.spec["name"])

    @property
    def state(self) -> Object:
        return self.status.get("state") or {}

    @property
    def waiting(self) -> Object:
        return self.state.get("waiting") or {}

    @property
    def is_running(self) -> bool:
        return "running" in self.state

    @property
    def started_at(self) -> str | None:
        return (self.state.get("running") or {}).get("startedAt")

    @property
    def restarts(self) -> int:
        return self.status.get("restartCount") or 0

    @property
    def words(self) -> list[str]:
        """Its command and its arguments."""
        return [*(self.spec.get("command") or ()), *(self.spec.get("args") or ())]

    @property
    def command_text(self) -> str:
        return " ".join(self.words)

    def quote_command(self) -> Evidence:
        return Evidence(Message("command"), self.command_text)

    def quote_command_by_name(self) -> Evidence:
        """For a finding that is not about this container alone."""
        return Evidence(Message(t"command of {self.name}"), self.command_text)

    def limit(self, resource: str) -> Any:
        return ((self.spec.get("resources") or {}).get("limits") or {}).get(resource)

    def security(self, field: str) -> Any:
        """A field of its securityContext, or else of the pod's."""
        return {**(self.pod["spec"].get("securityContext") or {}), **(self.spec.get("securityContext") or {})}.get(
            field
        )

    def failure(self, now_s: float) -> Object | None:
        """The unexpected end of its process. A lost container has not failed, and its log shows no cause."""
        ended = self.unexpected_end(now_s)
        return None if ended and is_lost(ended) else ended

    def unexpected_end(self, now_s: float) -> Object | None:
        """The terminated state of a run that should not have ended: the current one, or a recent one."""
        if ended := self.state.get("terminated"):
            is_service = not self.is_init and self.pod["spec"].get("restartPolicy", "Always") == "Always"
            is_stopped_sidecar = is_sidecar(self.spec) and phase(self.pod) == "Failed"
            return ended if (ended.get("exitCode") or is_service) and not is_stopped_sidecar else None
        last: Object | None = (self.status.get("lastState") or {}).get("terminated")
        if not last:
            return None
        if self.waiting.get("reason") in ("CrashLoopBackOff", "RunContainerError"):
            return last
        # A leak takes as long again to reach the limit.
        is_leak = last.get("reason") == "OOMKilled" and self.restarts > 1
        stable_s = max(RECENT_S, 2 * (run_time_s(last) or 0) if is_leak else 0)
        is_recent = last.get("finishedAt") and now_s - parse_timestamp(last["finishedAt"]) < stable_s
        return last if self.is_running and is_recent else None

    def is_troubled(self, now_s: float) -> bool:
        """Whether its process has failed, or runs without becoming ready."""
        return bool(self.failure(now_s)) or (self.is_running and not self.status.get("ready"))

    def is_stuck(self, now_s: float) -> bool:
        """Whether its program exits, or has run for a while without becoming ready."""
        ended = self.failure(now_s) or {}
        if self.status.get("ready") or ended.get("reason") in ("OOMKilled", *NOT_STARTED):
            return False
        return bool(ended) or (self.is_running and has_lasted(self.started_at, now_s))

    def exit_evidence(self, ended: Object) -> Evidence:
        when = f" at {ended['finishedAt']}" if ended.get("finishedAt") else ""
        line = f"{ended.get('reason') or 'Error'}, exit code {ended.get('exitCode')}{when}; restarts: {self.restarts}"
        return Evidence(Message("last termination"), f"{line}\n{ended.get('message') or ''}".strip())

    def event(self, events: Sequence[Object], reason: str, beginning: str = "") -> Object:
        """The first such event about this container; empty if there is none."""
        for each in events:
            path = each["involvedObject"].get("fieldPath") or ""
            is_own = not path or path.endswith(f"{{{self.name}}}")
            if is_own and each.get("reason") == reason and (each.get("message") or "").startswith(beginning):
                return each
        return {}

    async def killing_probe(self, view: View) -> tuple[str, Object] | None:
        """The field and the event of the probe that caused the last exit."""
        ended = self.failure(view.now_s)
        if not ended or ended.get("exitCode") not in _STOPPED or ended.get("reason") == "OOMKilled":
            return None
        for kind in ("liveness", "startup"):
            probe = self.spec.get(f"{kind}Probe")
            events = sorted(await view.warnings(self.pod) if probe else [], key=_rank_probe_event)
            if probe and (event := self.event(events, "Unhealthy", kind.capitalize())):
                # A process that exits by itself also fails a probe now and then, but before the threshold.
                least_s = probe.get("initialDelaySeconds", 0)
                least_s += (probe.get("failureThreshold", 3) - 1) * probe.get("periodSeconds", 10)
                if (ran_s := run_time_s(ended)) is None or ran_s >= least_s - 1:
                    return f"{kind}Probe", event
        return None

    async def failing_probe(self, view: View) -> tuple[str, Object] | None:
        """Also a probe that only keeps the container from being ready. Its event may be empty."""
        if killing := await self.killing_probe(view):
            return killing
        kind = "readiness" if self.status.get("started", True) else "startup"
        if self.is_running and not self.status.get("ready") and self.spec.get(f"{kind}Probe"):
            return f"{kind}Probe", self.event(await view.warnings(self.pod), "Unhealthy", kind.capitalize())
        return None

    async def edit(self, view: View, edit: Edit) -> list[Command]:
        """Changes the container in the template that it comes from."""
        return await edit_pods(view, self.pod, lambda spec: edit(container_named(spec, self.name)))


def _rank_probe_event(event: Object) -> tuple[bool, bool]:
    """A closed port or an exited container during the restart says less than the result that caused it."""
    message = event.get("message") or ""
    return not any(each in message for each in _RESPONSES), "probe errored" in message


def containers(pod: Object, *, with_completed: bool = False) -> Iterator[Container]:
    """A pod that has completed has no containers, except with `with_completed`."""
    if phase(pod) == "Succeeded" and not with_completed:
        return
    for field, status_field in (("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")):
        for spec in pod["spec"].get(field) or ():
            status: Object = next((e for e in status_of(pod).get(status_field) or () if e["name"] == spec["name"]), {})
            yield Container(pod, spec, status, field == "initContainers" and not is_sidecar(spec))


def quote_commands(template: Object) -> list[Evidence]:
    every = (Container(template, each, {}, is_init=False) for each in template["spec"]["containers"])
    return [each.quote_command_by_name() for each in every]


def probe_targets(container: Object) -> list[Object]:
    """The actions of its probes, such as an `httpGet`."""
    probes = (container.get(field) or {} for field in ("startupProbe", "livenessProbe", "readinessProbe"))
    return [action for probe in probes for action in probe.values() if isinstance(action, dict)]


def quote_default_limits(pod: Object) -> Evidence:
    return Evidence(Message("defaults of a LimitRange"), annotations_of(pod).get(ANNOTATION_LIMIT_RANGER, ""))


def container_named(pod_spec: Object, name: str) -> Object:
    """Raises KeyError."""
    return {each["name"]: each for each in containers_of(pod_spec)}[name]


def volume_named(pod_spec: Object, name: str) -> Object:
    """Raises KeyError."""
    every: list[Object] = pod_spec["volumes"]
    return {each["name"]: each for each in every}[name]


def has_restarted(pod: Object, now_s: float) -> bool:
    """Whether a container runs again after a recent exit."""
    status = status_of(pod)
    every = (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ()))
    if not any(each.get("restartCount") for each in every):  # a scan asks this for every pod
        return False
    return any(each.restarts and each.is_running and each.unexpected_end(now_s) for each in containers(pod))


def is_lost(ended: Object) -> bool:
    """Whether the container disappeared, as in a reboot. Its exit code is then made up."""
    return ended.get("reason") in _LOST or WITH_NODE in ended


def run_time_s(ended: Object) -> float | None:
    times = ended.get("startedAt"), ended.get("finishedAt")
    return parse_timestamp(times[1]) - parse_timestamp(times[0]) if times[0] and times[1] else None


def port_number(container: Object, port: int | str, protocol: str = "TCP") -> int | None:
    """None for a name that the container does not declare."""
    if isinstance(port, int):
        return port
    named = (each for each in container.get("ports") or () if each.get("name") == port)
    return next((each["containerPort"] for each in named if each.get("protocol", "TCP") == protocol), None)


def pod_ips(pod: Object) -> list[str]:
    """A finished pod has given its addresses back."""
    return [] if is_terminal(pod) else [each["ip"] for each in status_of(pod).get("podIPs") or ()]


def declared_ports(pod: Object) -> list[Object]:
    return [port for each in containers_of(pod["spec"]) for port in each.get("ports") or ()]


def is_scraped(port: int, pod: Object) -> bool:
    """Whether the pod announces this as the port of its metrics."""
    return annotations_of(pod).get("prometheus.io/port") == str(port)


def target_port(port: Object, pod: Object) -> int | None:
    """Return the number in this pod to which the port of a Service leads."""
    target = port.get("targetPort") or port["port"]
    return port_number({"ports": declared_ports(pod)}, target, port.get("protocol", "TCP"))
