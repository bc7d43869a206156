"""Finds the write that preceded a failure, in the journal. Without a journal, nothing is added."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from kajitori.api.errors import StatusError
from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object, uid_of
from kajitori.api.resource import Resource
from kajitori.history.reading import NoJournal, changes
from kajitori.why.explanation import Change, Explanation, Ref
from kajitori.why.facts.references import references_of
from kajitori.why.facts.status import state_of
from kajitori.why.kinds import WORKLOADS, is_a
from kajitori.why.repairs import Command, address, command_line, create, kubectl, patch, template_of
from kajitori.why.view import Unreadable, View

_QUERIES_MAX, _ENTRIES, _FIELDS_MAX = 100, 20, 5
_CONTENT = ("spec", "data", "rules", "subjects", "webhooks")


async def add_changes(explanations: Sequence[Explanation], view: View) -> None:
    for each in (each for top in explanations if not top.ok for each in top.walk()):
        for index, cause in enumerate(each.causes):
            if cause.root and cause.state != "progressing" and not cause.is_symptom and not cause.change:
                with suppress(Unreadable):
                    each.causes[index] = replace(cause, change=await _change_behind(cause.root, view))


async def _change_behind(root: Ref, view: View) -> Change | None:
    """For a workload, the later of the write that ended its health and the last one to a ConfigMap that it uses."""
    found, resource = [await last_change(root, view)], await view.kind(root.group, root.kind)
    if resource in WORKLOADS and resource and (workload := await view.get(resource, root.name, root.namespace)):
        for name in dict.fromkeys(
            e.name for e in references_of(template_of(workload)["spec"]) if e.kind == "ConfigMap"
        ):
            change = await last_change(Ref.to(core.CONFIG_MAP, name, root.namespace), view)
            if change and change.time[:19] >= workload["metadata"]["creationTimestamp"][:19]:
                again = command_line(kubectl("rollout", "restart", *address(workload)), view.kubectl)
                is_rolling = change.undo and is_a(workload, apps.DEPLOYMENT, apps.DAEMON_SET)
                found.append(replace(change, undo=f"{change.undo} && {again}") if is_rolling else change)
    return max(filter(None, found), key=lambda each: each.time, default=None)


async def last_change(ref: Ref, view: View) -> Change | None:
    """The deletion, or the last update of the content. For a workload, the last one while it was healthy."""
    resource = await view.kind(ref.group, ref.kind)
    if resource is None:
        return None

    async def read() -> list[Object]:
        try:
            view.spend("histories", _QUERIES_MAX)
            name = resource.qualified_name
            page = await changes(view.client, ref.namespace, name, ref.name, limit=_ENTRIES * 5, detail="states")
        except (NoJournal, StatusError, Unreadable):
            return []
        return list(page["items"])

    for entry in await view.once(("history", ref), read):
        before = entry.get("before") or {}
        fields = [each for each in entry.get("changes") or () if each["path"].startswith(_CONTENT)]
        is_news = fields and (resource not in WORKLOADS or (before and state_of(resource, before)[0]))
        if entry["type"] == "created":
            return None
        if entry["type"] == "deleted" or is_news:
            undo = command_line(await _undo(entry, ref, resource, view), view.kubectl)
            user = entry.get("user") or "an unknown user"
            return Change(ref, entry["type"], f"{entry['time'][:19]}Z", user, fields[:_FIELDS_MAX], undo)
    return None


async def _undo(entry: Object, ref: Ref, resource: Resource, view: View) -> list[Command]:
    before = entry.get("before") or {}
    content = {name: before[name] for name in _CONTENT if name in before}
    if not content or ref.kind in ("Secret", "Pod", "Node", "PersistentVolumeClaim", "PersistentVolume"):
        return []
    if entry["type"] == "deleted":
        metadata = {
            name: value for name, value in before["metadata"].items() if name in ("name", "namespace", "labels")
        }
        return create({"apiVersion": entry["apiVersion"], "kind": ref.kind, "metadata": metadata, **content})
    with suppress(Unreadable):
        if (current := await view.get(resource, ref.name, ref.namespace)) and uid_of(current) == entry["uid"]:
            return patch(current, lambda each: each.update(content))
    return []
