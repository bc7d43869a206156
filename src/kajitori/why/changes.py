"""Finds the write that preceded a failure, in the journal. Without a journal, nothing is added."""

import copy
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from kajitori.api.errors import StatusError
from kajitori.api.kinds import core
from kajitori.api.meta import Object, uid_of
from kajitori.api.redaction import HIDDEN
from kajitori.api.resource import Resource
from kajitori.api.times import parse_timestamp
from kajitori.history.deletions import find_request
from kajitori.history.reading import NoJournal, changes
from kajitori.kit.translations import Message
from kajitori.why.cases import cases_of
from kajitori.why.check import all_checks
from kajitori.why.decision import is_of_users
from kajitori.why.explanation import Distance, Evidence, Ref
from kajitori.why.facts.behavior import EFFECT_S
from kajitori.why.facts.containers import quote_commands
from kajitori.why.facts.credentials import mask_for
from kajitori.why.facts.managers import manager_of
from kajitori.why.facts.references import references_of
from kajitori.why.facts.status import state_of
from kajitori.why.facts.triggers import find_trigger, find_trigger_at
from kajitori.why.facts.writes import Write
from kajitori.why.findings import Cause, Change, Explanation
from kajitori.why.gate.review import Proposal, review_fix
from kajitori.why.gate.risks import Risk
from kajitori.why.kinds import WORKLOADS, has_pod_spec, is_a
from kajitori.why.masking import hide_change
from kajitori.why.repairs import Command, patch, template_of
from kajitori.why.view import Unreadable, View

_ENTRIES, _FIELDS_MAX = 100, 5
_WITHOUT_CHANGE = ("stopped-component",)
"""Checks whose cause is no write to the API."""
_SOURCES = {"ConfigMap": core.CONFIG_MAP, "Secret": core.SECRET}


async def add_changes(explanations: Sequence[Explanation], view: View) -> None:
    faulty = [each for top in explanations if not top.ok for each in top.walk()]
    measured = await _list_measured_triggers(faulty, view)
    for each in faulty:
        examined = next(iter(each.objects), None)
        for index, cause in enumerate(each.causes):
            is_open = cause.root and cause.fix and cause.state != "progressing" and not cause.change
            if is_open and cause.check not in _WITHOUT_CHANGE:
                with suppress(Unreadable):
                    each.causes[index] = await _add_change(cause, examined, measured.get(_identify(each)), view)


def _identify(found: Explanation) -> Ref:
    """The replicas of a workload share their findings."""
    return Ref.of(found.objects[-1]) if found.objects else Ref("", found.kind, found.namespace, found.name)


async def _list_measured_triggers(faulty: Sequence[Explanation], view: View) -> dict[Ref, Write]:
    """Return the changes with which users' requests began to fail, by the objects behind these requests."""
    found: dict[Ref, Write] = {}
    for front in faulty:
        for cause in (each for each in front.causes if is_of_users(each.verdict.observation)):
            with suppress(Unreadable):
                if write := await _find_measured_trigger(cause, front.objects[0], view):
                    found |= dict.fromkeys((_identify(front), *cause.origin.reaches), write)
    return found


async def _find_measured_trigger(cause: Cause, examined: Object, view: View) -> Write | None:
    seen = cause.verdict.observation
    backends = [each.object for each in seen.parts]
    if not seen.period.since_s:
        return None
    is_misrouted = not (seen.call or seen.is_slow)
    return await find_trigger_at(examined, backends, seen.period.since_s, view, is_misrouted=is_misrouted)


async def _add_change(cause: Cause, examined: Object | None, measured: Write | None, view: View) -> Cause:
    """`measured` is the change with which the requests that depend on the examined object began to fail."""
    assert cause.root is not None
    pod = examined if examined and is_a(examined, core.POD) else None
    is_unread = cases_of(cause.check)[cause.verdict.observation.case].is_unread
    own = trigger = None
    if not any(each.reads_usage for each in all_checks() if each.id == cause.check):
        own = None if cause.is_symptom else await _write_behind(cause.root, view)
        trigger = (await find_trigger(pod, cause.origin.destination, view) if pod else None) or measured
    elif examined:  # a change counts only if the measurements have moved with it
        trigger = await _find_measured_trigger(cause, examined, view) or (measured if pod else None)
    workload = Ref.of(await view.workload_of(pod)) if pod else None
    changed = own.ref if own and not is_unread else None  # a change that nobody has read has broken nothing
    if trigger and not _is_explained_by(cause, trigger.ref, changed, workload):
        trigger = None
    if (write := trigger or own) is None:
        return cause

    is_culprit = not write.only_restarts and (write is trigger or await _has_ended_health(cause.root, write, view))
    if write.is_deletion and cause.case == "misspelled":  # the name was right
        cause = replace(cause, command="", risk=str(Risk.GUESS))
    if write is trigger:
        cause = _tie_to_change(cause, write.ref, _advise_undo(write, cause.fix))
        cause = replace(cause, evidence=[*cause.evidence, *await _quote_newcomer(write, view)])
    is_certain = cause.state == "broken" or write is trigger
    change = await _describe(write, pod, view, is_certain=is_certain, is_culprit=is_culprit)
    if is_unread:
        change = replace(change, undo="")
    # A fix for one setting would keep the other mistakes of the same change.
    return replace(cause, change=change, command="" if change.undo else cause.command)


def _is_explained_by(cause: Cause, trigger: Ref, changed: Ref | None, workload: Ref | None) -> bool:
    """Whether the change of `trigger`, after which a failure began, is the one to name. `changed` is the cause's own
    root or a source of it, if that was ever changed.

    A mere failure or symptom has no better explanation. A setting that is at fault has, unless it stayed as it was,
    and the failing `workload` or its server was changed."""
    if cause.verdict.distance is not Distance.SETTING or trigger in (cause.root, changed):
        return True
    is_of_server = cause.origin.is_of_client and trigger.kind == "Service"
    return changed is None and (is_of_server or trigger == workload)


def _tie_to_change(cause: Cause, changed: Ref, fix: str) -> Cause:
    """Make the changed object the root of a failure or a symptom. A setting keeps its own, more exact fix."""
    origin = cause.origin._replace(follows_change=True)
    if cause.verdict.distance is Distance.SETTING:
        return replace(cause, origin=origin)
    return replace(cause, root=changed, fix=fix, origin=origin)


async def _has_ended_health(root: Ref, write: Write, view: View) -> bool:
    """Whether it is a workload that was no longer healthy when the write had shown. Of other objects, nothing says
    that they ever worked."""
    resource = await view.kind(root.group, root.kind)
    if resource is None or resource not in WORKLOADS or write.only_replaces_pods:
        return False
    later = (each for each in await _read_history(root, resource, view) if Write(each).time_s > write.time_s + EFFECT_S)
    return not any(each.get("before") and state_of(resource, each["before"]).is_settled for each in later)


async def _quote_newcomer(write: Write, view: View) -> list[Evidence]:
    """A creation has no changed fields, so its commands say what a new workload does."""
    created = write.entry.get("after") if write.entry["type"] == "created" else None
    if not created or not has_pod_spec(created):
        return []
    mask = await mask_for(created, view)
    return [each._replace(text=mask.hide(each.text)) for each in quote_commands(template_of(created)) if each.text]


def _advise_undo(write: Write, otherwise: str) -> str:
    if write.entry["type"] == "created" and write.ref.kind == "Job":
        return Message(t"find out what that Job holds or has changed; otherwise, {otherwise}")
    if write.is_deletion and write.ref.kind == "Pod":
        return Message(t"restore what that pod had in its memory or its own files; otherwise, {otherwise}")
    if write.only_restarts:
        return Message(
            t"check what the restart has put into effect, such as a Secret or an image; otherwise, {otherwise}"
        )
    if write.ref.kind in _SOURCES:
        return Message(t"undo that change, and restart the pods that use it; otherwise, {otherwise}")
    return Message(t"undo that change; otherwise, {otherwise}")


async def _describe(write: Write, pod: Object | None, view: View, *, is_certain: bool, is_culprit: bool) -> Change:
    """Unless the write is known to be at fault, its undo must be as harmless as any other fix."""
    commands = [] if view.is_past else await _undo(write, view)
    mask = await mask_for(pod, view)
    for each in commands:
        mask = mask.with_values_of(each.before).with_values_of(each.after)
    subject = await view.workload_of(pod) if pod else None
    advice = await review_fix(Proposal(commands, subject, is_certain, is_undo=is_culprit), mask, view)
    change = _summarize(write)
    return replace(change, fields=mask.hide_in(list(change.fields)), undo=advice.command)


def _summarize(write: Write) -> Change:
    entry = write.entry
    shown = hide_change(entry | {"changes": [] if write.is_deletion else write.fields[:_FIELDS_MAX]})["changes"]
    kind = "deleted" if write.is_deletion else entry["type"]
    return Change(write.ref, kind, f"{entry['time'][:19]}Z", entry.get("user") or "an unknown user", shown)


async def _write_behind(root: Ref, view: View) -> Write | None:
    """For a workload, the later of the write that ended its health and the last one to a source that it uses."""
    found = [await _last_write(root, view)]
    resource = await view.kind(root.group, root.kind)
    if resource in WORKLOADS and resource and (workload := await view.get(resource, root.name, root.namespace)):
        created_s = parse_timestamp(workload["metadata"]["creationTimestamp"])
        references = references_of(template_of(workload)["spec"])
        for kind, name in dict.fromkeys((each.kind, each.name) for each in references):
            write = await _last_write(Ref.to(_SOURCES[kind], name, root.namespace), view)
            if write and write.time_s >= created_s:
                found.append(write)
    return max(filter(None, found), key=lambda each: each.time_s, default=None)


async def last_change(ref: Ref, view: View) -> Change | None:
    write = await _last_write(ref, view)
    return _summarize(write) if write else None


async def _last_write(ref: Ref, view: View) -> Write | None:
    """The deletion or the last update of the content. For a workload, the last update while it was healthy."""
    resource = await view.kind(ref.group, ref.kind)
    if resource is None:
        return None

    entries = await _read_history(ref, resource, view)
    for write in map(Write, entries):
        before = write.entry.get("before")
        if write.entry["type"] == "created":
            return None
        if write.entry["type"] == "deleted":
            request = find_request(write.entry, entries) or {"time": write.entry["time"]}
            return Write(write.entry | {"time": request["time"], "user": request.get("user")})
        if write.fields and (resource not in WORKLOADS or (before and state_of(resource, before).is_settled)):
            return write
    return None


async def _read_history(ref: Ref, resource: Resource, view: View) -> list[Object]:
    async def read() -> list[Object]:
        try:
            name = resource.qualified_name
            page = await changes(view.client, ref.namespace, name, ref.name, limit=_ENTRIES, detail="states")
        except NoJournal, StatusError:
            return []
        return list(page["items"])

    return await view.once(("history", ref), read)


async def _undo(write: Write, view: View) -> list[Command]:
    """Return the patch that reverts an update, and keeps later ones. Empty if one of those wrote the same field."""
    ref, before = write.ref, write.entry.get("before") or {}
    content = {name: before[name] for name in ("spec", "data") if name in before}
    if not content or HIDDEN in str(content) or write.is_deletion:  # the journal masks some values for some users
        return []
    resource = await view.kind(ref.group, ref.kind)
    current = await view.find(resource, ref.name, ref.namespace) if resource and resource.namespaced else None
    if current is None or uid_of(current) != write.entry["uid"] or manager_of(before):
        return []

    written = copy.deepcopy(write.entry["after"])
    is_failing = resource is not None and resource in WORKLOADS and not state_of(resource, current).is_settled
    if is_failing and "template" in written["spec"]:  # its later templates have not worked either
        written["spec"]["template"] = current["spec"]["template"]
    return patch(current, lambda each: _revert(each, content, {name: written.get(name) for name in content}))


def _revert(current: Object, before: Object, written: Object) -> None:
    """Set back the fields that differ between two states. Raises LookupError if one no longer has the written value."""
    for name in before | written:
        old, new, present = before.get(name), written.get(name), current.get(name)
        if old in (new, present):
            continue
        if isinstance(old, dict) and isinstance(new, dict) and isinstance(present, dict):
            _revert(present, old, new)
        elif present != new:
            raise LookupError(name)
        elif old is None:
            del current[name]
        else:
            current[name] = old
