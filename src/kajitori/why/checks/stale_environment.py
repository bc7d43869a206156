"""A failing container started before the ConfigMap or Secret of its variables changed. A ready one gets a note."""

from contextlib import suppress

from kajitori.api.kinds import core
from kajitori.api.meta import Object, namespace_of
from kajitori.why.check import Finding, Findings, Rank, Text, check
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import containers
from kajitori.why.facts.references import references_of
from kajitori.why.repairs import restart
from kajitori.why.view import Unreadable, View


@check(
    "config",
    core.POD,
    rank=Rank.GENERAL,
    stale=Text(
        "StaleEnvironment",
        "container {container} started before {source} changed at {time}, and still has the old variables",
        "restart the pod",
    ),
)
async def find(pod: Object, view: View) -> Findings:
    for each in containers(pod):
        is_troubled = each.is_troubled(view.now_s)
        if not each.started_at or (view.is_scan and not is_troubled):
            continue
        for kind, name in dict.fromkeys(one[:2] for one in references_of({"containers": [each.spec]})):
            with suppress(Unreadable):
                source = await view.get(core.SECRET if kind == "Secret" else core.CONFIG_MAP, name, namespace_of(pod))
                writes = source["metadata"].get("managedFields") or () if source else ()
                time = max((one.get("time", "") for one in writes if "f:data" in one.get("fieldsV1", ())), default="")
                if source and time > each.started_at and is_troubled:
                    about = {"container": each.name, "source": Ref.of(source), "time": time}
                    yield Finding("stale", about, commands=await restart(view, pod))
                elif time > each.started_at:
                    view.note(f"{kind} {name} changed at {time}; container {each.name} sees that only after a restart")
