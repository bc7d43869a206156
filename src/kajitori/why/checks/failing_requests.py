"""Users of an Ingress or a route get errors or wait, or the built-in proxy rejects their requests.

The usage record shows that, also for one path or one pod. Requests for paths that never worked are taken for bots'."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import replace
from functools import reduce

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, namespace_of
from kajitori.api.objects.usage.durations import add_durations, percentile_ms
from kajitori.api.objects.usage.series import REDIRECT_LOOP, Route
from kajitori.api.times import parse_timestamp, timestamp
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.access_log import is_response
from kajitori.why.facts.containers import containers
from kajitori.why.facts.credentials import mask_for
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import listed
from kajitori.why.facts.paths import path_behind
from kajitori.why.facts.request_symptoms import (
    BURST_S,
    OF_THE_PROXY,
    as_owner,
    list_settings,
    list_symptoms,
    rule_of,
)
from kajitori.why.facts.requests import Symptom, Traffic, count_paths, has_waited, is_bearable
from kajitori.why.facts.services import ROUTES, backends_of, healthy_pods_of, port_of
from kajitori.why.facts.settings import find_settings
from kajitori.why.facts.severity import is_error
from kajitori.why.facts.status import GRACE_S, last_written
from kajitori.why.facts.triggers import find_trigger_at
from kajitori.why.facts.usage import DAY_S, LATELY_S, read_usage
from kajitori.why.kinds import owner_key
from kajitori.why.observations import UNDER_WAY, Call, Observation, Observations, Part, Period, Witness
from kajitori.why.view import View

_DELAYS = ("slow", "timeout")
_UNLESS_SERVED = ("rejected/always", "https_only")
"""These count only if nothing has succeeded for a day."""
_TOPICS = {
    "loop": r"return 30[1278]|redirect|\$scheme|forwarded.proto|(root|base|site).?url|force.?(ssl|https)",
    "too_large": r"max.?(body|content|request|file|upload)|header.?buffer",
    "rejected": r"rewrite|(root|base).?(url|path)|\b(allow|deny) |auth_(basic|request) |authorization (''|\"\")",
}
"""By case, the settings of the pods that can cause it."""
_OF_A_RULE = (Part.of_rule, Part.below_rule)
_LINES_MAX = 4


@check(networking.INGRESS, *ROUTES, reads_usage=True)
async def find(front: Object, view: View) -> Observations:
    for name, own in (await _read_traffic(front, LATELY_S, view)).items():
        namespace, _, own_name = name.rpartition("/")
        ref = Ref.to(core.SERVICE, own_name, namespace or namespace_of(front))
        for case, symptom in await _find_symptoms(own, front, LATELY_S, view):
            is_recent = view.is_past or symptom.episode.until_s >= view.now_s - 2 * own.pause_s
            if is_recent and (confirmed := await _confirm(case, symptom, front, ref, view)):
                seen = _describe(confirmed, symptom, own, front, ref)
                period = await _find_period(symptom, own, front, ref, view)
                if period == Period():
                    period = Period(await _find_earlier_onset(front, name, case, view))
                yield await _complete(replace(seen, period=period), symptom, front, ref, view)


async def _confirm(case: str, symptom: Symptom, front: Object, service: Ref, view: View) -> str | None:
    """Return the case as the earlier requests and the journal leave it; None if it is no symptom after all."""
    if case in _UNLESS_SERVED and await _has_served(front, symptom, view):
        return None
    if case == "mixed":
        return "rejected" if await _began_with_change(symptom, front, service, view) else case
    if case == "redirected/some":  # visitors who have not logged in get those all the time
        return case if await _began_with_change(symptom, front, service, view) else None
    return case


async def _complete(seen: Observation, symptom: Symptom, front: Object, service: Ref, view: View) -> Observation:
    if seen.period.until_s is not None:
        ended = {"until": timestamp(seen.period.until_s), "since": timestamp(symptom.episode.since_s)}
        past = "ended_delay" if seen.case in _DELAYS else "ended" if service.name else "ended_no_rule"
        return replace(seen, case=past, parameters={**seen.parameters, **ended})
    if seen.case == "slow" and seen.period == Period() and is_bearable(symptom):  # it has no onset
        return replace(seen, case="slow/always")
    if seen.case == "errors":
        return replace(seen, call=await _describe_call(front, service, view))
    if topic := _TOPICS.get(seen.case.partition("/")[0]):
        return replace(seen, evidence=[*seen.evidence, *await _quote_pods(service, topic, symptom, view)])
    return seen


async def _read_traffic(front: Object, back_s: int, view: View) -> dict[str, Traffic]:
    """By the name of the Service, which is empty for the requests that have matched no rule."""
    record = await read_usage("requests", namespace_of(front), view, back_s)
    if record is None:
        return {}
    by_service = defaultdict(list)
    for each in record.requests:
        if each.key.owner == as_owner(front):
            by_service[each.key.service].append(each)
    return {name: Traffic.of(series, record.step_s) for name, series in sorted(by_service.items())}


async def _find_symptoms(own: Traffic, front: Object, back_s: int, view: View) -> list[tuple[str, Symptom]]:
    """Many Ingresses may share a host, so its successes are summed once. The record has no host for a route."""
    places = frozenset(each.route.host or each.route.owner for each in own.points if each.route.status >= 300)

    async def sum_successes() -> Traffic:
        record = await read_usage("requests", namespace_of(front), view, back_s)
        served = (each for each in (record.requests if record else ()) if each.key.status < 300)
        series = [each for each in served if (each.key.host or each.key.owner) in places]
        return Traffic.of(series, own.step_s).summed(Route(""))

    successes = await view.once(("successes", namespace_of(front), back_s, places), sum_successes)
    return list(list_symptoms(own, successes, front))


async def _began_with_change(symptom: Symptom, front: Object, service: Ref, view: View) -> bool:
    onset_s = symptom.episode.onset_s
    write = await find_trigger_at(front, [service], onset_s, view, is_misrouted=True) if onset_s else None
    return bool(write and onset_s and onset_s - write.time_s <= GRACE_S)


async def _has_served(front: Object, symptom: Symptom, view: View) -> bool:
    """Whether a pod has given a success by one of the symptom's rules."""
    rules = {rule_of(each.route) for each in symptom.points}
    points = (each for traffic in (await _read_traffic(front, DAY_S, view)).values() for each in traffic.points)
    served = (each.route for each in points if each.route.status < 400)
    return any(each.reason == "via_upstream" and rule_of(each) in rules for each in served)


async def _find_period(symptom: Symptom, traffic: Traffic, front: Object, ref: Ref, view: View) -> Period:
    episode = symptom.episode
    service = None if view.is_past else await view.find(core.SERVICE, ref.name, ref.namespace)
    ready = [last_written(each) for each in await healthy_pods_of(service, view)] if service else []
    # Without a request since, a change of the rule, the Service or all its ready pods may have ended the failure.
    changed = max(last_written(front, with_status=False), last_written(service or front), min(ready, default=""))
    is_outdated = (
        not view.is_past and (service or not ref.name) and episode.until_s - traffic.step_s <= parse_timestamp(changed)
    )
    if episode.has_ended or is_outdated or episode.until_s < view.now_s - traffic.pause_s:
        return Period(until_s=episode.until_s)

    # While pods come and go, the proxy loses some connections.
    is_rolling = ready and parse_timestamp(max(ready)) > episode.since_s - GRACE_S
    lacks_pods = all(each.route.status >= 500 and each.route.reason != "via_upstream" for each in symptom.points)
    is_partial = 2 * episode.affected < episode.total
    usual_s = BURST_S if episode.is_burst else GRACE_S if is_rolling and lacks_pods and is_partial else 0
    return UNDER_WAY if episode.until_s - episode.since_s < usual_s else Period(episode.onset_s)


async def _find_earlier_onset(front: Object, service: str, case: str, view: View) -> int | None:
    """Return when a symptom began that is older than the fine record's period."""
    own = (await _read_traffic(front, DAY_S, view)).get(service)
    found = await _find_symptoms(own, front, DAY_S, view) if own else []
    return next((symptom.episode.onset_s for each, symptom in found if each == case), None)


async def _describe_call(front: Object, service: Ref, view: View) -> Call:
    found = await view.find(core.SERVICE, service.name, service.namespace)
    ports = (port_of(found, each.port) for each in backends_of(front) if found and each.name == service.name)
    return Call("", service, next((each["port"] for each in ports if each), 0), "TCP", service.name, Witness.LOG)


async def _quote_pods(service: Ref, topic: str, symptom: Symptom, view: View) -> list[Evidence]:
    """Quote their settings on this topic or for the affected paths, and the errors that they log about these."""
    paths = [path for path, _ in symptom.paths.most_common(3) if path.strip("/")]
    topic = "|".join([topic, *(rf" /{re.escape(each.split('/')[1])}\b" for each in paths if each.startswith("/"))])
    found = []
    pods = {owner_key(each): each for each in (await path_behind([service], view)).pods}
    for container in (each for pod in pods.values() for each in containers(pod)):
        mask, log = await mask_for(container.pod, view), await log_of(container, view)
        errors = [e for e in log.statements if any(path in e for path in paths) and is_error(e) and not is_response(e)]
        found += [Evidence(log.source, mask.hide(each)) for each in errors[-1:]]
        if settings := await find_settings(container, "", "", topic, view):
            text = mask.hide("\n".join(map(str, settings)))
            found.append(Evidence(Message(t"related settings of container {container.name}"), text))
    return found[:_LINES_MAX]


def _describe(case: str, symptom: Symptom, traffic: Traffic, front: Object, service: Ref) -> Observation:
    episode, _, judge = symptom
    statuses, pods = Counter[int](), Counter[str]()
    for each in symptom.points:
        statuses[each.route.status] += judge(each.route, each.requests)
        pods[each.route.pod] += judge(each.route, each.requests)
    total = sum(each.requests.requests for each in traffic.during(episode))
    about: Object = {"service": service.name, "count": statuses.total(), "total": total}
    about["status"] = statuses.most_common(1)[0][0]
    if case in ("mixed", "rejected/path") or not service.name:
        about["paths"] = listed(path for path, _ in symptom.paths.most_common(3))
    label = Message(t"requests since {timestamp(episode.since_s)}")
    evidence = [Evidence(label, "\n".join(_quote_outcomes(symptom)))]

    if (name := case.partition("/")[0]) in OF_THE_PROXY:
        own = list_settings(name, front)
        about["settings"] = listed(own) if own else Message("its rule")
        evidence.append(Evidence(Message("annotations"), "\n".join(f"{name}: {text}" for name, text in own.items())))

    # Only a failure of most requests concerns every URL of its rules.
    rules = {each.route.path for each in symptom.points} if 2 * statuses.total() > total else ()
    parts = [Part.of_requests(service), *(part(Ref.of(front), each) for each in sorted(rules) for part in _OF_A_RULE)]
    parts += [Part.of_requests(Ref.to(core.POD, pod, service.namespace)) for pod, _ in pods.most_common(1) if pod]
    host = symptom.points[0].route.host if case == "no_rule" else ""  # any of its Ingresses may get these
    is_slow = case in _DELAYS or (case == "errors" and has_waited(symptom))
    return Observation(case, about, evidence, parts=parts, is_slow=is_slow, signature=host)


def _quote_outcomes(symptom: Symptom) -> Iterator[str]:
    """Yield a line for each of the most frequent outcomes, with its pod, its longer durations and its paths."""
    judge, by_route = symptom.judge, defaultdict(list)
    for each in symptom.points:
        by_route[each.route].append(each)
    counts = Counter({route: sum(judge(route, each.requests) for each in own) for route, own in by_route.items()})
    for route, count in counts.most_common(_LINES_MAX):
        paths = sum((count_paths(each, judge) for each in by_route[route]), Counter[str]())
        durations = reduce(add_durations, (each.requests.durations for each in by_route[route]))
        is_of_pod = route.reason == "via_upstream" or (route.pod and route.reason == REDIRECT_LOOP)
        source = f"pod {route.pod}".strip() if is_of_pod else f"the proxy ({route.reason})"
        target = ", ".join(path for path, _ in paths.most_common(3)) or f"{route.host}{route.path}"
        yield f"{count}x {route.status} from {source}, p99 {percentile_ms(durations, 0.99) or 0:.0f} ms: {target}"
