"""The risks of a command for objects other than the one that is repaired. Everything raises Unreadable."""

import asyncio
import json
import re

from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, annotations_of, namespace_of, uid_of
from kajitori.api.objects.ingresses import named_by
from kajitori.api.objects.pod_references import targets_of_pod
from kajitori.api.resource import Resource
from kajitori.api.well_known import ANNOTATION_SERVICE_ACCOUNT_NAME
from kajitori.why.facts.managers import manager_of
from kajitori.why.facts.rbac import Request
from kajitori.why.gate.risks import Risk
from kajitori.why.kinds import WORKLOADS, has_pod_spec, is_a, is_custom
from kajitori.why.repairs import template_of
from kajitori.why.view import View

_REFERABLE = {each.plural: each for each in (core.SECRET, core.CONFIG_MAP, core.SERVICE_ACCOUNT)}
_USERS = (core.POD, *WORKLOADS, networking.INGRESS, core.SERVICE_ACCOUNT)


async def judge_references(before: Object, after: Object, view: View) -> Risk | None:
    """A workload comes to use only what nothing else uses."""
    for resource, name in _references(after) - _references(before):
        if await _belongs_to_another(resource, name, before, view):
            return Risk.IN_USE
    return None


async def judge_grant(denied: Request, subject: Object | None, view: View) -> Risk | None:
    """`subject` is the workload that has made the request. Without one, the user has named the account."""
    if subject is None or denied.account is None:
        return None
    namespace, name = denied.account
    return Risk.PERMISSIONS if await _has_other_user(core.SERVICE_ACCOUNT, name, namespace, subject, view) else None


def _references(obj: Object) -> set[tuple[Resource, str]]:
    if is_a(obj, networking.INGRESS):
        return {(_REFERABLE[f"{kind.lower()}s"], key.name) for kind, key in named_by(obj)}
    if is_a(obj, core.SERVICE_ACCOUNT):
        return {(core.SECRET, each.get("name", "")) for each in obj.get("imagePullSecrets") or ()}
    if not has_pod_spec(obj):
        return set()
    pod = {"metadata": obj["metadata"], "spec": {"serviceAccountName": "default", **template_of(obj)["spec"]}}
    return {(_REFERABLE[plural], name) for plural, _, name in targets_of_pod(pod) if plural in _REFERABLE}


async def _belongs_to_another(resource: Resource, name: str, user: Object, view: View) -> bool:
    obj = await view.get(resource, name, namespace_of(user))
    if obj is None or obj["metadata"].get("ownerReferences") or manager_of(obj) not in ("", manager_of(user)):
        return True
    if resource is core.SECRET and await _is_named_by_custom_resource(name, namespace_of(user), view):
        return True
    is_token = ANNOTATION_SERVICE_ACCOUNT_NAME in annotations_of(obj)
    return is_token or await _has_other_user(resource, name, namespace_of(user), user, view)


async def _is_named_by_custom_resource(name: str, namespace: str, view: View) -> bool:
    """A Gateway or an operator's object may refer to a Secret in any field."""
    kinds = (each for each in await view.kinds() if is_custom(each.group) and each.namespaced and "list" in each.verbs)
    indexes = await asyncio.gather(*(view.index(each, namespace, _texts_in_spec) for each in kinds))
    return any(name in index for index in indexes)


def _texts_in_spec(obj: Object) -> set[str]:
    return set(re.findall(r'"([a-z0-9.-]+)"(?!:)', json.dumps(obj.get("spec"))))


async def _has_other_user(resource: Resource, name: str, namespace: str, own: Object, view: View) -> bool:
    for kind in _USERS:
        for user in (await view.index(kind, namespace, _references)).get((resource, name), ()):
            if uid_of(await view.workload_of(user)) != uid_of(own):
                return True
    return False
