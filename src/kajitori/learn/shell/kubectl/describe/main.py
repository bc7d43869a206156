"""Chooses the description of each object, and adds its events."""

import re
from collections.abc import Awaitable, Callable, Iterable

from kajitori.api.columns.cells import at
from kajitori.api.errors import NotFound, StatusError
from kajitori.api.meta import Object, annotations_of, labels_of, uid_of
from kajitori.api.values.go_text import go_text
from kajitori.api.well_known import ANNOTATION_MIRROR_POD
from kajitori.kit.translations import Message
from kajitori.learn.shell.kubectl.command import Kubectl, Target
from kajitori.learn.shell.kubectl.describe import access, cluster, networking, pods, storage, workloads
from kajitori.learn.shell.kubectl.describe.lines import NONE, Lines, annotations, labels, table
from kajitori.learn.shell.kubectl.differences import definition
from kajitori.learn.shell.kubectl.errors import Error
from kajitori.learn.shell.kubectl.events import interval
from kajitori.learn.shell.kubectl.get import SEE_RESOURCES
from kajitori.learn.shell.kubectl.tabs import tabbed
from kajitori.learn.shell.kubectl.targets import select

_Describer = Callable[[Kubectl, Target], Awaitable[Iterable[str]]]
_WITHOUT_EVENTS: dict[str, _Describer] = {
    "namespaces": cluster.namespace,
    "secrets": cluster.secret,
    "resourcequotas": cluster.quota,
    "limitranges": cluster.limit_range,
    "networkpolicies.networking.k8s.io": networking.network_policy,
    "roles.rbac.authorization.k8s.io": access.role,
    "clusterroles.rbac.authorization.k8s.io": access.role,
    "rolebindings.rbac.authorization.k8s.io": access.binding,
    "clusterrolebindings.rbac.authorization.k8s.io": access.binding,
}
DESCRIBERS: dict[str, _Describer] = {
    **_WITHOUT_EVENTS,
    "pods": pods.pod,
    "nodes": cluster.node,
    "configmaps": cluster.config_map,
    "serviceaccounts": access.service_account,
    "persistentvolumeclaims": storage.claim,
    "persistentvolumes": storage.volume,
    "storageclasses.storage.k8s.io": storage.storage_class,
    "statefulsets.apps": workloads.stateful_set,
    "services": networking.service,
    "endpointslices.discovery.k8s.io": networking.endpoint_slice,
    "ingresses.networking.k8s.io": networking.ingress,
    "deployments.apps": workloads.deployment,
    "replicasets.apps": workloads.replica_set,
    "daemonsets.apps": workloads.daemon_set,
    "jobs.batch": workloads.job,
    "cronjobs.batch": workloads.cron_job,
    "horizontalpodautoscalers.autoscaling": workloads.autoscaler,
}
_IN_HEAD = ("managedFields", "name", "namespace", "labels", "annotations")


async def describe(k: Kubectl) -> None:
    words = k.flags.words
    if not words and not k.has_manifests:
        raise Error(f"You must specify the type of resource to describe. {SEE_RESOURCES}\n")
    targets = await select(k, words, lists=True)
    with_events = k.flags.is_on("show-events", default=len(targets) == 1 and not k.errors)
    is_prefix = len(words) == 2 and "/" not in words[0] and k.errors and isinstance(k.errors[0], NotFound)
    if is_prefix and (
        targets := [each for each in await select(k, words[:1], lists=True) if each.name.startswith(words[1])]
    ):
        k.errors.clear()
    for position, target in enumerate(targets):
        text = await _text(k, target, with_events=with_events)
        k.call.out(f"{text}\n" if is_prefix else "\n\n" * bool(position) + text)
    if not targets and not k.errors:
        k.note_none()


async def _text(k: Kubectl, target: Target, *, with_events: bool) -> str:
    name = target.kind.qualified_name
    if name not in DESCRIBERS and definition(target.kind):
        k.warn(
            k.call.context.translate(
                Message(t"kubectl's own layout for {name} is not available here, so all fields are listed")
            )
        )
    text = "".join(await DESCRIBERS.get(name, _generic)(k, target))
    if not with_events or name in _WITHOUT_EVENTS or (events := await _events(k, target)) is None:
        return tabbed(text)
    if not events:
        return tabbed(f"{text}Events:\t{NONE}\n")
    rows = (_row(each, k.clock.now()) for each in sorted(events, key=lambda each: each.get("lastTimestamp") or ""))
    return tabbed(text) + tabbed(
        "Events:\n"
        + "".join(table(("Type", "Reason", "Age", "From", "Message"), rows)).replace("\t---\t", "\t----\t", 1)
    )


async def _events(k: Kubectl, target: Target) -> list[Object] | None:
    path = f"/api/v1/namespaces/{target.namespace}/events" if target.namespace else "/api/v1/events"
    mirrored = annotations_of(target.obj).get(ANNOTATION_MIRROR_POD)
    uids = [mirrored or uid_of(target.obj), *[target.name] * (target.kind.kind == "Node")]
    try:
        found = await k.items(path, fieldSelector=f"involvedObject.name={target.name}")
    except StatusError:
        return None
    return [each for uid in uids for each in found if each["involvedObject"].get("uid") == uid]


def _row(event: Object, now_s: float) -> tuple[str, ...]:
    source = at(event, "source.component") or event.get("reportingComponent", "")
    message = ": ".join(filter(None, (at(event, "involvedObject.fieldPath"), event.get("message", "").strip())))
    return event.get("type", ""), event.get("reason", ""), interval(event, now_s), source, message


async def _generic(_: Kubectl, target: Target) -> Iterable[str]:
    obj = target.obj
    rest = obj | {"metadata": {key: value for key, value in obj["metadata"].items() if key not in _IN_HEAD}}
    names = f"Name:\t{target.name}\nNamespace:\t{target.namespace}\n"
    return names, labels("Labels", labels_of(obj)), annotations(obj), *_content(rest, "")


def _content(values: Object, indent: str) -> Lines:
    for name, value in sorted(values.items()):
        if not isinstance(value, dict | list):
            yield f"{indent}{_title(name)}:\t{go_text(value)}\n"
            continue
        yield f"{indent}{_title(name)}:\n"
        for each in value if isinstance(value, list) else [value]:
            yield from _content(each, indent + "  ") if isinstance(each, dict) else [f"{indent}  {go_text(each)}\n"]


def _title(field: str) -> str:
    if not re.fullmatch("[a-zA-Z-]+", field):
        return field
    words = re.findall("[A-Z]{2,}(?=[A-Z][a-z])[A-Z][a-z]+|[A-Z]+(?![a-z])|[A-Z]?[a-z]+|-+", field)
    return " ".join(
        word.upper() if word.upper() in ("API", "URL", "UID", "GUID") else word[0].upper() + word[1:] for word in words
    )
