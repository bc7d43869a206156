"""No other check has found a cause, but the object has recent warnings or has not reached its desired state."""

from kajitori.api.kinds import core
from kajitori.api.meta import Object
from kajitori.why.check import Finding, Findings, Rank, Text, check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.containers import containers
from kajitori.why.facts.status import event_age_s, quoted, state_since, status_of, summary_of
from kajitori.why.kinds import is_a, is_custom, workload_kind
from kajitori.why.view import View

_SETTLING_S, _WARNINGS_S = 300, 300
_HARMLESS = ("FailedScheduling", "FieldsIgnored", "DNSConfigForming")


@check(
    "workload",
    rank=Rank.FALLBACK,
    warning=Text("", "it has a recent warning: {error}", "correct what the event reports"),
    unsettled=Text(
        "Unknown",
        "it {summary}, and the cause is unknown",
        "see `kubectl describe`, and the logs of its controller or node",
    ),
)
async def find(obj: Object, view: View) -> Findings:
    is_settled, summary = summary_of(obj)
    # The warnings of other kinds outlast their faults, which those kinds show in their status.
    if is_settled and not (is_custom(Ref.of(obj).group) and not status_of(obj).get("conditions")):
        return
    recent = (each for each in await view.warnings(obj) if event_age_s(each, view.now_s) < _WARNINGS_S)
    event = next((each for each in recent if each.get("reason") not in _HARMLESS), None)
    if event and not workload_kind(obj):
        yield Finding(
            "warning", {"error": event.get("message") or ""}, reason=event.get("reason") or "Warning", state="unknown"
        )
    elif not is_settled and not (obj["spec"].get("paused") or obj["spec"].get("suspend")):
        times = [
            each.get("lastUpdateTime") or each.get("lastTransitionTime") or ""
            for each in status_of(obj).get("conditions") or ()
        ]
        times += [each.get("time") or "" for each in obj["metadata"].get("managedFields") or ()]
        if state_since(max([obj["metadata"]["creationTimestamp"], *times]), view.now_s, _SETTLING_S) == "broken":
            messages = (
                [Evidence(f"container {e.name}", " ".join(e.waiting.values())) for e in containers(obj)]
                if is_a(obj, core.POD)
                else []
            )
            yield Finding(
                "unsettled", {"summary": summary}, [*messages, *map(quoted, [event] if event else [])], state="unknown"
            )
