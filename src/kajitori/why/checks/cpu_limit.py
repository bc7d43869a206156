"""A container uses all the CPU that its limit allows, so it is throttled and slow.

A scan reports a container that fails its probes or restarts, and has a note for any other."""

from contextlib import suppress

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.api.values import quantity
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import containers
from kajitori.why.view import Unreadable, View

_THROTTLED_SHARE = 0.9


@check(
    "workload",
    core.POD,
    throttled=Text(
        "Throttled",
        "container {container} uses {used} of its CPU limit of {limit}, so it is throttled",
        "raise or remove its CPU limit, unless it may be slow",
    ),
)
async def find(pod: Object, view: View) -> Findings:
    running = (each for each in containers(pod) if each.is_running)
    limits = {e.name: cpu for e in running if (cpu := ((e.spec.get("resources") or {}).get("limits") or {}).get("cpu"))}
    metrics = None
    with suppress(Unreadable):
        if limits and (resource := await view.kind("metrics.k8s.io", "PodMetrics")):
            if view.is_scan:  # one request serves all pods of the namespace
                await view.all(resource, namespace_of(pod))
            metrics = await view.get(resource, name_of(pod), namespace_of(pod))
    for each in (metrics or {}).get("containers") or ():
        used, limit = quantity.milli(each["usage"].get("cpu", 0)), limits.get(each["name"], 0)
        if used >= _THROTTLED_SHARE * quantity.milli(limit) > 0:
            about = {"container": each["name"], "used": quantity.from_milli(used), "limit": limit}
            is_troubled = any(one.name == each["name"] and one.is_troubled(view.now_s) for one in containers(pod))
            if is_troubled or not view.is_scan:
                yield Finding("throttled", about, state="unknown")
            else:
                workload = Ref.of((await view.owners(pod))[-1])
                view.note(f"{workload}: container {each['name']} is throttled at its CPU limit of {limit}")
