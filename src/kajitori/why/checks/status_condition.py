"""An object of any kind reports a failure in its conditions or its phase. This covers custom resources."""

import re

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.why.check import Finding, Findings, Rank, Text, check
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import RECENT_S
from kajitori.why.facts.status import state_since, status_of
from kajitori.why.kinds import WORKLOADS, is_a, is_custom
from kajitori.why.view import View

_GOOD = re.compile(
    r"(Ready|Available|Established|Accepted|Programmed|ResolvedRefs|Synced|Healthy|Succeeded|Reconciled|AbleToScale|Valid)$"
)
_BAD = re.compile(r"(Failed|Failure|Error|Degraded|Stalled|Denied|Conflicted|Pressure|Unavailable|NotReady|Deadlock)$")
_BAD_PHASE = re.compile(r"(?i)fail|error|degraded|lost|unhealthy|invalid|crash")
_OPEN_PHASE = re.compile(r"(?i)pending|creating|provisioning|initializing|progressing|waiting|unknown")
_FIX = "correct what it reports; the log of its controller may say more"


@check(
    "workload",
    rank=Rank.GENERAL,
    condition=Text("", "its condition {type} is {status}: {error}", _FIX),
    pressure=Text(
        "",
        "the node has {type}: {error}",
        "free that resource on the node; until then, pods are evicted or rejected",
        "node",
    ),
    phase=Text("", "its {field} is {phase}{error}", _FIX),
    unobserved=Text(
        "NotObserved",
        "no controller has reported on its current spec",
        "check that its operator is running and watches this namespace",
    ),
)
async def find(obj: Object, view: View) -> Findings:
    if is_a(obj, core.POD, core.SERVICE, core.PERSISTENT_VOLUME_CLAIM, *WORKLOADS):  # these have checks of their own
        return
    status, created = status_of(obj), obj["metadata"].get("creationTimestamp")
    holders = [status, *(e for key in ("parents", "listeners", "ancestors") for e in _documents(status.get(key)))]
    conditions = [each for holder in holders for each in _documents(holder.get("conditions"))]
    for each in conditions:
        kind, value = str(each.get("type")), str(each.get("status"))
        is_bad = value == "True" if _BAD.search(kind) else bool(_GOOD.search(kind)) and value != "True"
        if is_bad and not (is_a(obj, core.NODE) and kind == "Ready"):
            about = {"type": kind, "status": value, "error": each.get("message") or each.get("reason") or "no message"}
            state = state_since(each.get("lastTransitionTime"), view.now_s) if value == "Unknown" else "broken"
            case = "pressure" if is_a(obj, core.NODE) and kind.endswith("Pressure") else "condition"
            yield Finding(case, about, reason=str(each.get("reason") or kind), state=state, is_symptom=True)
    for key in ("phase", "state", "status", "health"):
        if isinstance(value := status.get(key, 0), str) and (_BAD_PHASE.search(value) or _OPEN_PHASE.fullmatch(value)):
            about = {"field": key, "phase": value, "error": f": {status['message']}" if status.get("message") else ""}
            state = "broken" if _BAD_PHASE.search(value) else state_since(created, view.now_s, RECENT_S)
            yield Finding("phase", about, reason=value, state=state, is_symptom=True)
    if isinstance(error := status.get("error"), dict) and error.get("message"):
        yield Finding("phase", {"field": "error", "phase": "set", "error": f": {error['message']}"}, reason="Error")
    observed = status.get("observedGeneration")
    is_behind = isinstance(observed, int) and observed < obj["metadata"].get("generation", 0)
    if (
        is_custom(Ref.of(obj).group)
        and not view.is_scan
        and (is_behind or (not status and await _has_status(obj, view)))
    ):
        yield Finding("unobserved", state="unknown")


def _documents(value: object) -> list[Object]:
    return [each for each in value if isinstance(each, dict)] if isinstance(value, list) else []


async def _has_status(obj: Object, view: View) -> bool:
    resource = await view.kind(Ref.of(obj).group, obj["kind"])
    return bool(resource and resource.has_subresource("status"))
