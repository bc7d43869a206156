"""A container holds up its pod: its image is being pulled, its hook or an init container does not end, or a helper
outlives its Job."""

import json

from kajitori.api.kinds import core
from kajitori.api.meta import Object, condition_is, controller_kind_of, status_of
from kajitori.api.objects.pods import is_sidecar
from kajitori.api.times import parse_timestamp
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import Container, containers
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.sockets import sockets_of
from kajitori.why.facts.status import describe_age, event_age_s, has_lasted, quoted
from kajitori.why.observations import Observation, Observations, Period, since
from kajitori.why.view import View, last_seen

_USUAL_PULL_S, _USUAL_HOOK_S = 120, 31
_STEPS = ("Pulling", "Pulled", "Created", "Started")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    every = list(containers(pod))
    finished = [
        e
        for e in every
        if e.spec in pod["spec"]["containers"] and (e.state.get("terminated") or {}).get("exitCode") == 0
    ]
    for each in (each for each in every if each.is_running and not each.failure(view.now_s)):
        if each.is_init:
            log = await log_of(each, view)
            command = each.quote_command()
            about = {"container": each.name, "gist": f": {log.gist}" if log.gist else ""}
            started_s = parse_timestamp(each.started_at) if each.started_at else view.now_s
            about["age"] = describe_age(view.now_s - started_s)
            yield Observation("init", about, [command, log.evidence()], period=since(each.started_at))
        elif finished and not is_sidecar(each.spec) and controller_kind_of(pod) == "Job":
            period = since(finished[0].state["terminated"].get("finishedAt"))
            yield Observation("sidecar", {"container": each.name, "finished": finished[0].name}, period=period)
        elif len(every) == 1 and (ports := await _find_served_ports(each, view)):
            evidence = [each.quote_command()]
            yield Observation("server", {"container": each.name, "ports": listed(ports)}, evidence)
    for each in every:
        if found := await _explain_start(each, view):
            yield found
    for gate in pod["spec"].get("readinessGates") or ():
        if condition_is(pod, "ContainersReady") and not condition_is(pod, gate["conditionType"]):
            yield Observation("gate", {"gate": gate["conditionType"]}, period=since(status_of(pod).get("startTime")))


async def _find_served_ports(container: Container, view: View) -> list[int]:
    """Those of a Job's container that has run for a while. It may only serve metrics."""
    is_of_job = controller_kind_of(container.pod) == "Job"
    if not is_of_job or not has_lasted(container.started_at, view.now_s):
        return []
    sockets = await sockets_of(container.pod, view)
    return sorted(sockets.reachable) if sockets else []


async def _explain_start(container: Container, view: View) -> Observation | None:
    """The status is the same during all steps of a start, so only the latest event shows the current one."""
    if container.waiting.get("reason") not in ("ContainerCreating", "PodInitializing"):
        return None
    events = await view.events(container.pod)
    # Of the events of one second, that of the later step counts.
    steps = filter(None, (container.event(events, reason) for reason in reversed(_STEPS)))
    if (event := max(steps, key=last_seen, default=None)) is None:
        return None
    age_s = event_age_s(event, view.now_s)
    about = {"container": container.name, "age": describe_age(age_s)}
    if event["reason"] == "Pulling":
        about["image"] = container.spec.get("image", "")
        period = Period(view.now_s - age_s, usual_s=_USUAL_PULL_S)
        return Observation("pull", about, [quoted(event)], period=period)
    hook = (container.spec.get("lifecycle") or {}).get("postStart")
    if event["reason"] == "Started" and hook:
        period = Period(view.now_s - age_s, usual_s=_USUAL_HOOK_S)
        return Observation("hook", about, [Evidence(Message("postStart"), json.dumps(hook))], period=period)
    return None
