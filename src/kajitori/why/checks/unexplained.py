"""No other check has found a cause, but the object has recent warnings or has not reached its desired state.

An object that looks healthy is reported if a warning is newer than its last change; in a scan, if that repeats."""

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, condition_is, condition_of, namespace_of, status_of, uid_of
from kajitori.api.objects.pods import is_terminal, phase
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.containers import containers
from kajitori.why.facts.probes import has_passed_since, may_lack_events, probe_of
from kajitori.why.facts.status import describe_age, event_age_s, has_lasted, is_idle, last_written, quoted, summary_of
from kajitori.why.kinds import is_a, is_custom, workload_kind
from kajitori.why.observations import UNDER_WAY, Observation, Observations
from kajitori.why.view import View, last_seen

_SETTLING_S, _WARNINGS_S, _REPEATED_WITHIN_S, _REPEATS = 300, 300, 120, 3
_HARMLESS = (
    *("FailedScheduling", "FieldsIgnored", "DNSConfigForming", "UnexpectedJob", "TopologyAwareHintsDisabled"),
    *("FailedToUpdateEndpoint", "FailedToUpdateEndpointSlices", "FailedToRetrieveImagePullSecret", "ProbeWarning"),
)
_VERIFIED = ("BackendUnavailable", "CertificateIgnored", "IngressClassMissing", "IngressClosed", "AnnotationIgnored")
"""These outlast their faults, and other checks look for the faults themselves."""


@check()
async def find(obj: Object, view: View) -> Observations:
    is_settled = summary_of(obj).is_settled
    is_silent = is_custom(Ref.of(obj).group) and not status_of(obj).get("conditions")
    needs_events = is_silent or not is_settled
    events = await view.warnings(obj) if needs_events else (await view.warned(namespace_of(obj))).get(uid_of(obj), [])
    recent = [e for e in events if event_age_s(e, view.now_s) < _WARNINGS_S and e.get("reason") not in _HARMLESS]
    if is_settled and is_a(obj, core.POD) and not may_lack_events(events):
        recent = [each for each in recent if not _is_of_passing_probe(each, obj, view)]
    event = next((each for each in recent if needs_events or _still_holds(each, obj, view)), None)
    if event and (is_settled or not workload_kind(obj)):
        case = "warning" if _is_repeating(event, view.now_s) else "warning/once"
        yield Observation(case, {"error": event.get("message") or ""}, reason=event.get("reason") or "Warning")
    elif is_settled or is_idle(obj) or obj["spec"].get("paused") or obj["spec"].get("suspend"):
        return
    elif has_lasted(last_written(obj), view.now_s, _SETTLING_S):
        every = containers(obj) if is_a(obj, core.POD) else ()
        messages = [Evidence(Message(t"container {each.name}"), " ".join(each.waiting.values())) for each in every]
        yield Observation("unsettled", {"summary": summary_of(obj).text}, [*messages, *map(quoted, recent[:1])])
    elif is_a(obj, core.POD) and phase(obj) == "Pending":
        for latest in (await view.events(obj))[:1]:
            about = {"age": describe_age(event_age_s(latest, view.now_s)), "event": quoted(latest).text}
            yield Observation("starting", about, period=UNDER_WAY)


def _is_repeating(event: Object, now_s: float) -> bool:
    count = (event.get("series") or {}).get("count") or event.get("count") or 1
    return bool(count >= _REPEATS and event_age_s(event, now_s) < _REPEATED_WITHIN_S)


def _still_holds(event: Object, obj: Object, view: View) -> bool:
    if event.get("reason") in _VERIFIED or condition_is(obj, "Complete"):
        return False
    if is_a(obj, core.POD):
        ready_at = (condition_of(obj, "Ready") or {}).get("lastTransitionTime") or ""
        return _is_repeating(event, view.now_s) and not is_terminal(obj) and last_seen(event) > ready_at[:19]
    if is_a(obj, networking.INGRESS, networking.NETWORK_POLICY, core.CONFIG_MAP):  # no status shows their repair
        return last_seen(event) >= last_written(obj, with_status=False)[:19]
    return last_seen(event) > last_written(obj)[:19]


def _is_of_passing_probe(event: Object, pod: Object, view: View) -> bool:
    probes = filter(None, (probe_of(event, each) for each in containers(pod)))
    return any(has_passed_since(each, event_age_s(event, view.now_s)) for each in probes)
