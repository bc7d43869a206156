"""The kernel has killed a container for its memory within the last ten minutes, also if it runs again."""

from functools import partial

from kajitori.api.kinds import core
from kajitori.api.meta import Object, annotations_of
from kajitori.api.values import quantity
from kajitori.why.check import Finding, Findings, Text, check
from kajitori.why.explanation import Evidence
from kajitori.why.facts.containers import containers
from kajitori.why.facts.logs import log_of
from kajitori.why.repairs import put
from kajitori.why.view import View

_KILLED = "container {container} (restarts: {restarts}) ran out of memory"


@check(
    "crash",
    core.POD,
    limit=Text("OOMKilled", _KILLED, "raise its memory limit above {limit}, or reduce its usage"),
    node=Text(
        "OOMKilled",
        _KILLED + " without a memory limit",
        "request the memory that it needs, or free memory on the node",
    ),
)
async def find(pod: Object, view: View) -> Findings:
    for each in containers(pod):
        ended = each.failure(view.now_s) or {}
        if ended.get("reason") == "OOMKilled" or "OOM-killed" in (ended.get("message") or ""):
            limit = ((each.spec.get("resources") or {}).get("limits") or {}).get("memory")
            higher = quantity.from_value(max(2 * quantity.value(limit or 0), 64 << 20), "binary")
            commands = (
                await each.edit(view, partial(put, path="resources.limits.memory", value=higher)) if limit else []
            )
            about = {"container": each.name, "restarts": each.restarts, "limit": limit or ""}
            evidence = [each.exit_evidence(ended), (await log_of(each, view)).evidence()]
            evidence.append(
                Evidence("defaults of a LimitRange", annotations_of(pod).get("kubernetes.io/limit-ranger", ""))
            )
            yield Finding("limit" if limit else "node", about, evidence, commands)
