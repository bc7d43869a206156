"""Explains one object of any kind."""

from dataclasses import replace

from kajitori.api.errors import NotFound, ServiceUnavailable
from kajitori.api.kinds import apps, core
from kajitori.api.meta import Object, is_deleting, name_of, namespace_of
from kajitori.api.resource import Resource
from kajitori.client.interface import Client
from kajitori.client.kinds import named
from kajitori.kit.clock import Clock
from kajitori.kit.translations import Message
from kajitori.why.changes import add_changes, last_change
from kajitori.why.examination import examine
from kajitori.why.explanation import Ref, WhyError
from kajitori.why.facts.kept_logs import has_kept_logs
from kajitori.why.facts.names import listed, namespaces_with, similar_object
from kajitori.why.facts.scheduling import decision_of
from kajitori.why.facts.status import summary_of
from kajitori.why.findings import Cause, Explanation
from kajitori.why.kinds import WORKLOADS, is_a
from kajitori.why.related import failing_clients, fronts
from kajitori.why.rollback import note_rollback
from kajitori.why.scan import examine_all
from kajitori.why.selection import named_objects
from kajitori.why.view import Noted, View


async def explain(client: Client, kind: str, name: str, namespace: str, clock: Clock | None = None) -> Explanation:
    """Raises WhyError, StatusError (such as Forbidden) and Disconnected."""
    return await explain_object(View(client, clock), kind, name, namespace)


async def resource_named(view: View, word: str) -> Resource:
    """Raises WhyError."""
    if resource := named(word, (core.POD, core.SERVICE, *WORKLOADS)) or named(word, await view.kinds()):
        return resource
    if failed := await view.undiscovered():
        raise ServiceUnavailable(f"the kind {word!r} was not found, but {listed(failed)} could not be read")
    raise WhyError(f"the server has no kind {word!r}: see `kubectl api-resources`")


async def explain_object(view: View, kind: str, name: str, namespace: str) -> Explanation:
    resource = await resource_named(view, kind)
    try:
        obj = await view.client.get(resource, name, namespace)
    except NotFound:
        raise WhyError(await _absence(view, resource, name, namespace)) from None
    (found,) = await examine(named_objects([obj]), view)
    if found.ok or (found.state == "unknown" and found.root_causes()):
        await _add_fronts(found, obj, view)
    if is_a(obj, core.POD) and found.ok and found.node:
        view.notes = found.notes
        found.decision = await decision_of(obj, view)
    if is_a(obj, apps.DEPLOYMENT) and not view.is_past:
        with view.noting(Noted(found.notes)):
            await note_rollback(obj, view)
    if is_a(obj, core.NAMESPACE) and not is_deleting(obj):
        view.notes = found.notes
        found.children = [
            each for each in await examine_all(view, name) if each.root_causes() or each.state == "unknown"
        ]
        found.has_gap |= view.has_gaps
        found.summary = found.summary if found.ok else Message("has objects that are not known to be healthy")
    await add_changes([found], view)
    found.notes += [each for each in view.failures if all(each not in one.notes for one in found.walk())]
    if view.failures and found.state in ("healthy", "progressing"):
        found.has_gap = True
        found.summary += Message(", but its state is unknown, because a read failed")
    return found


async def _add_fronts(found: Explanation, obj: Object, view: View) -> None:
    """An application with healthy pods still does not work if no request reaches them."""
    objects = await fronts(obj, view)
    services = {name_of(each) for each in (obj, *objects) if is_a(each, core.SERVICE)}
    faulty = await _find_faulty(objects, services, view)
    if not faulty and found.ok and not view.is_past:
        with view.noting(Noted()):  # what cannot be read of other pods is no note about this object
            clients = await failing_clients(namespace_of(obj), services, view)
            faulty = await _find_faulty(clients, services, view)
    known = found.root_causes()
    if faulty := [each for each in faulty if any(cause not in known for cause in each.causes)]:
        names = listed(f"{each.kind} {each.name}" for each in faulty)
        found.children = [*faulty, *found.children]
        found.summary = (not view.is_past and summary_of(obj).text) or found.summary
        found.summary += Message(t", but there is a problem with {names}")


async def _find_faulty(objects: list[Object], services: set[str], view: View) -> list[Explanation]:
    """With only their own causes. Of an Ingress's backends, only these Services count."""
    faulty = []
    for found in await examine(named_objects(objects), view):
        causes = [each for each in found.causes if each.state != "progressing" and _may_concern(each, services)]
        faulty += [replace(found, causes=causes, children=[], has_gap=False)] if causes else []
    return faulty


def _may_concern(cause: Cause, services: set[str]) -> bool:
    about = {each.object.name for each in cause.verdict.observation.parts if each.object.kind == core.SERVICE.kind}
    return not about or not about.isdisjoint(services)


async def _absence(view: View, resource: Resource, name: str, namespace: str) -> str:
    kind, ref = resource.kind.lower(), Ref.to(resource, name, namespace)
    where, option = (f" in the namespace {namespace!r}", f" -n {namespace}") if resource.namespaced else ("", "")
    text, history = f"{kind} {name!r} was not found{where}", f"`kajitori history {kind}/{name}{option}`"
    change = await last_change(ref, view)
    if change and change.type == "deleted":
        text = f"{text}: {change.user} deleted it at {change.time}; {history} shows more"
        if resource in (core.POD, *WORKLOADS) and await has_kept_logs(resource.kind, name, namespace, view):
            text += f", and `kajitori logs {kind}/{name}{option}` prints its log"
        return text
    if others := await namespaces_with(view, resource, name):
        return f"{text}: it exists in {listed(others)}; select one with -n"
    if similar := await similar_object(view, resource, name, namespace):
        return f"{text}: did you mean {name_of(similar)}?"
    return f"{text}: check the name and -n; if it was deleted, {history} shows when and by whom"
