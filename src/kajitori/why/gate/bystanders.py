"""The risks of a command for objects other than the one that is repaired. Everything raises Unreadable."""

import asyncio
import json
import re
from collections.abc import AsyncIterator

from kajitori.api.kinds import autoscaling, batch, core, networking, rbac
from kajitori.api.meta import Object, annotations_of, labels_of, name_of, namespace_of, uid_of
from kajitori.api.objects.ingresses import named_by
from kajitori.api.objects.pod_references import targets_of_pod
from kajitori.api.objects.pods import containers_of, is_ready, phase
from kajitori.api.resource import Resource
from kajitori.api.well_known import ANNOTATION_BIND_COMPLETED, ANNOTATION_SERVICE_ACCOUNT_NAME
from kajitori.why.facts.managers import manager_of
from kajitori.why.facts.names import stem
from kajitori.why.facts.rbac import ACCOUNT_PREFIX, Request, exact_grant
from kajitori.why.facts.services import AUXILIARY_PORT, ROUTES, backends_of, port_of, selects
from kajitori.why.facts.status import status_of
from kajitori.why.gate.risks import Risk
from kajitori.why.kinds import WORKLOADS, has_pod_spec, is_a, is_custom
from kajitori.why.repairs import template_of
from kajitori.why.view import View

_CLAIM = core.PERSISTENT_VOLUME_CLAIM
_REFERABLE = {each.plural: each for each in (core.SECRET, core.CONFIG_MAP, core.SERVICE_ACCOUNT, _CLAIM)}
_USERS = (core.POD, *WORKLOADS, networking.INGRESS, core.SERVICE_ACCOUNT)
_UNBOUNDED_VERBS = ("escalate", "bind", "impersonate")


async def judge_update(before: Object, after: Object, subject: Object | None, view: View) -> AsyncIterator[Risk]:
    """`subject` is the topmost owner of the object that has the finding."""
    namespace = namespace_of(before)
    for resource, name in _references(after) - _references(before):
        if await _belongs_to_another(resource, name, before, view):
            yield Risk.IN_USE
    for resource, name in _changed_sources(before, after):
        if await _has_other_user(resource, name, namespace, subject, view):
            yield Risk.IN_USE
    if await _calls_service_of_another(before, after, subject, view):
        yield Risk.IN_USE
    if await _exposes_auxiliary_port(before, after, view):
        yield Risk.GUESS
    is_reselecting = is_a(before, core.SERVICE) and before["spec"].get("selector") != after["spec"].get("selector")
    if is_reselecting and await _selects_bystander(after, view):
        yield Risk.SELECTOR
    if is_a(before, autoscaling.HORIZONTAL_POD_AUTOSCALER):
        others = [
            e for e in await view.all(autoscaling.HORIZONTAL_POD_AUTOSCALER, namespace) if uid_of(e) != uid_of(before)
        ]
        if any(each["spec"]["scaleTargetRef"]["name"] == after["spec"]["scaleTargetRef"]["name"] for each in others):
            yield Risk.IN_USE


async def judge_creation(obj: Object, subject: Object | None, denied: Request | None, view: View) -> Risk | None:
    if obj["apiVersion"] == rbac.ROLE.api_version:
        return None if denied and await _grants_only(obj, denied, subject, view) else Risk.PERMISSIONS
    if is_a(obj, core.SERVICE_ACCOUNT):  # it may have been deleted to revoke what its bindings grant
        return Risk.PERMISSIONS if await _has_bindings(obj, view) else None
    if is_a(obj, core.SERVICE) and obj["spec"].get("type", "ClusterIP") == "ClusterIP":
        return None if len(await _selected_workloads(obj, view)) == 1 else Risk.SELECTOR
    return Risk.GUESS if is_a(obj, core.CONFIG_MAP) else Risk.UNVERIFIED


def judge_deletion(obj: Object) -> Risk | None:
    """Only what serves nobody and holds nothing may be deleted or recreated."""
    if is_a(obj, core.POD):
        volumes = obj["spec"].get("volumes") or ()
        has_files = phase(obj) != "Pending" and any(each.keys() & {"emptyDir", "ephemeral"} for each in volumes)
        is_idle = not is_ready(obj) and not has_files
    elif is_a(obj, batch.JOB):
        is_idle = not status_of(obj).get("succeeded") and not status_of(obj).get("ready")
    else:
        is_idle = is_a(obj, _CLAIM) and not obj["spec"].get("volumeName")
    return None if is_idle else Risk.DATA


def _references(obj: Object) -> set[tuple[Resource, str]]:
    if is_a(obj, networking.INGRESS):
        return {(_REFERABLE[f"{kind.lower()}s"], key.name) for kind, key in named_by(obj)}
    if is_a(obj, core.SERVICE_ACCOUNT):
        return {(core.SECRET, each.get("name", "")) for each in obj.get("imagePullSecrets") or ()}
    if not has_pod_spec(obj):
        return set()
    pod = {"metadata": obj["metadata"], "spec": {"serviceAccountName": "default", **template_of(obj)["spec"]}}
    return {(_REFERABLE[plural], name) for plural, _, name in targets_of_pod(pod) if plural in _REFERABLE}


def _changed_sources(before: Object, after: Object) -> list[tuple[Resource, str]]:
    """The objects whose content changes for all their users. An fsGroup changes the owner of a claim's files."""
    if not has_pod_spec(before):
        return [(core.CONFIG_MAP, name_of(before))] if is_a(before, core.CONFIG_MAP) else []
    old, new = ((template_of(each)["spec"].get("securityContext") or {}).get("fsGroup") for each in (before, after))
    return [each for each in _references(after) if each[0] is _CLAIM and old != new]


async def _belongs_to_another(resource: Resource, name: str, user: Object, view: View) -> bool:
    obj = await view.get(resource, name, namespace_of(user))
    if obj is None or obj["metadata"].get("ownerReferences") or manager_of(obj) not in ("", manager_of(user)):
        return True
    if resource is core.SECRET and await _is_named_by_custom_resource(name, namespace_of(user), view):
        return True
    is_token = ANNOTATION_SERVICE_ACCOUNT_NAME in annotations_of(obj)
    # The claim of a StatefulSet keeps its data when the pod or the set is gone.
    is_retained = ANNOTATION_BIND_COMPLETED in annotations_of(obj) and re.search(r"-\d+$", name) is not None
    return is_token or is_retained or await _has_other_user(resource, name, namespace_of(user), user, view)


async def _is_named_by_custom_resource(name: str, namespace: str, view: View) -> bool:
    """A Gateway or an operator's object may refer to a Secret in any field."""
    kinds = (each for each in await view.kinds() if is_custom(each.group) and each.namespaced and "list" in each.verbs)
    indexes = await asyncio.gather(*(view.index(each, namespace, _texts_in_spec) for each in kinds))
    return any(name in index for index in indexes)


def _texts_in_spec(obj: Object) -> set[str]:
    return set(re.findall(r'"([a-z0-9.-]+)"(?!:)', json.dumps(obj.get("spec"))))


async def _has_other_user(resource: Resource, name: str, namespace: str, own: Object | None, view: View) -> bool:
    for kind in _USERS:
        for user in (await view.index(kind, namespace, _references)).get((resource, name), ()):
            if own is None or uid_of((await view.owners(user))[-1]) != uid_of(own):
                return True
    return False


async def _calls_service_of_another(before: Object, after: Object, subject: Object | None, view: View) -> bool:
    """Whether an address comes to name a Service that another workload calls, such as its database."""
    namespace, names = namespace_of(before), _names_in_settings(after) - _names_in_settings(before)
    for service in (e for e in (await view.all(core.SERVICE, namespace) if names else ()) if name_of(e) in names):
        own = {uid_of(each) for each in (subject, *await _selected_workloads(service, view)) if each}
        for kind in (core.POD, *WORKLOADS):
            for user in (await view.index(kind, namespace, _names_in_settings)).get(name_of(service), ()):
                if uid_of((await view.owners(user))[-1]) not in own:
                    return True
        for source in (await view.index(core.CONFIG_MAP, namespace, _names_in_settings)).get(name_of(service), ()):
            if await _has_other_user(core.CONFIG_MAP, name_of(source), namespace, subject, view):
                return True
    return False


def _names_in_settings(obj: Object) -> set[str]:
    """The words in a ConfigMap, or in variables and commands, that could be the first label of a host name."""
    texts = list((obj.get("data") or {}).values()) if is_a(obj, core.CONFIG_MAP) else []
    for each in containers_of(template_of(obj)["spec"]) if has_pod_spec(obj) else ():
        texts += [*(each.get("command") or ()), *(each.get("args") or ())]
        texts += [variable.get("value") or "" for variable in each.get("env") or ()]
    return {word for text in texts for word in re.findall(r"(?<![\w.-])[a-z][a-z0-9-]*+(?!://|\w)", text)}


async def _exposes_auxiliary_port(before: Object, after: Object, view: View) -> bool:
    """A port for metrics or administration is not meant for the clients of an Ingress or a route."""
    if not is_a(before, networking.INGRESS, *ROUTES):
        return False
    known = {each[:3] for each in backends_of(before)}
    for backend in (each for each in backends_of(after) if each[:3] not in known):
        service = await view.get(core.SERVICE, backend.name, backend.namespace)
        if service and AUXILIARY_PORT.search((port_of(service, backend.port) or {}).get("name") or ""):
            return True
    return False


async def _selected_workloads(service: Object, view: View) -> list[Object]:
    namespace = namespace_of(service)
    every = [each for kind in (core.POD, *WORKLOADS) for each in await view.all(kind, namespace)]
    tops = [
        (await view.owners(each))[-1] for each in every if selects(service, namespace, labels_of(template_of(each)))
    ]
    return list({uid_of(each): each for each in tops}.values())


async def _selects_bystander(service: Object, view: View) -> bool:
    """A workload with another name and a Service of its own is another application."""
    workloads = await _selected_workloads(service, view)
    if len(workloads) != 1:
        return True
    namespace = namespace_of(service)
    is_served = any(
        selects(e, namespace, labels_of(template_of(workloads[0]))) for e in await view.all(core.SERVICE, namespace)
    )
    return is_served and stem(name_of(service)) != stem(name_of(workloads[0]))


async def _grants_only(obj: Object, denied: Request, subject: Object | None, view: View) -> bool:
    is_unbounded = denied.verb.startswith(_UNBOUNDED_VERBS) or "*" in denied.verb + denied.group + denied.resource
    if is_unbounded or denied.user == "system:anonymous" or obj not in exact_grant(denied):
        return False
    if subject is None or denied.account is None:  # the user has named the account
        return True
    namespace, name = denied.account
    return not await _has_other_user(core.SERVICE_ACCOUNT, name, namespace, subject, view)


async def _has_bindings(account: Object, view: View) -> bool:
    namespace, name = namespace_of(account), name_of(account)
    return any(
        each["name"] == f"{ACCOUNT_PREFIX}{namespace}:{name}"
        or (each["name"] == name and (each.get("namespace") or namespace_of(binding)) == namespace)
        for binding in (*await view.all(rbac.ROLE_BINDING), *await view.all(rbac.CLUSTER_ROLE_BINDING))
        for each in binding.get("subjects") or ()
    )
