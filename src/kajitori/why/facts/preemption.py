"""Preemptions, as the scheduler has recorded them in the events and conditions of its victims."""

import re
from contextlib import suppress
from typing import NamedTuple

from kajitori.api.kinds import core
from kajitori.api.meta import Object, condition_of, namespace_of, uid_of
from kajitori.api.times import parse_timestamp
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.status import event_age_s, quoted
from kajitori.why.view import Unreadable, View, last_seen

_PREEMPTOR = re.compile(r"Preempted by pod (\S+)")
_REPLACED_WITHIN_S = 120
"""A StatefulSet creates the next pod only after the victim's grace period."""


class Preemption(NamedTuple):
    victim: str
    preemptor: str
    evidence: Evidence


async def find_preemption(pod: Object, view: View) -> Preemption | None:
    """Return the preemption of the pod that this one replaces."""
    prefix, created_s = pod["metadata"].get("generateName"), parse_timestamp(pod["metadata"]["creationTimestamp"])
    if not prefix or len(await view.owners(pod)) < 2:
        return None
    for event in await _list_preemptions(namespace_of(pod), view):
        victim = event["involvedObject"].get("name", "")
        is_sibling = victim.startswith(prefix) and "-" not in victim.removeprefix(prefix)
        if is_sibling and abs(view.now_s - event_age_s(event, view.now_s) - created_s) < _REPLACED_WITHIN_S:
            return Preemption(victim, await _describe_preemptor(event, view), quoted(event))
    return None


async def has_preempted(pod: Object, node: str, view: View) -> bool:
    """Whether victims of the pod are on record. Those of other namespaces may not be readable."""
    with suppress(Unreadable):
        conditions = (condition_of(each, "DisruptionTarget") or {} for each in await view.pods_on(node))
        is_making_way = any(each.get("reason") == "PreemptionByScheduler" for each in conditions)
        if not is_making_way:
            return False
    events = await _list_preemptions("", view) or await _list_preemptions(namespace_of(pod), view)
    return any(uid_of(pod) in (each.get("message") or "") for each in events)


async def _list_preemptions(namespace: str, view: View) -> list[Object]:
    """The latest first."""
    return sorted(await view.some(core.EVENT, namespace, fields="reason=Preempted"), key=last_seen, reverse=True)


async def _describe_preemptor(event: Object, view: View) -> str:
    related = event.get("related") or {}
    pod = await view.find(core.POD, related.get("name", ""), related.get("namespace", ""))
    if pod is None:
        match = _PREEMPTOR.search(event.get("message") or "")
        name = f"{related.get('namespace')}/{related['name']}" if related.get("name") else match and match[1]
        return f"pod {name}" if name else "another pod"
    priority = f"priority {pod['spec'].get('priority', 0)}"
    if name := pod["spec"].get("priorityClassName"):
        priority = f"PriorityClass {name}, {priority}"
    return f"{Ref.of(await view.workload_of(pod))} ({priority})"
