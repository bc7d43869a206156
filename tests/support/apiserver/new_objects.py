"""Responses to requests for names that do not exist, for every kind and subresource: a table for `permissions.txt`.

Two users send each request. Each has all RBAC permissions but one: the first user may not `create`. The first status
code of each pair is the first user's.
"""

from typing import Any

from kajitori.api.resource import Resource
from tests.support.apiserver.every_kind import DOCUMENTS, NAMES, WIDGETS
from tests.support.apiserver.secured_server import Identity, SecuredCluster

VERBS = {
    "get": ("GET", ""),
    "create": ("POST", "application/json"),
    "update": ("PUT", "application/json"),
    "apply": ("PATCH", "application/apply-patch+yaml"),
    "merge": ("PATCH", "application/merge-patch+json"),
    "json": ("PATCH", "application/json-patch+json"),
    "delete": ("DELETE", ""),
}
_RBAC = "/apis/rbac.authorization.k8s.io/v1"


async def populate(cluster: SecuredCluster) -> None:
    """Creates the two users and a custom kind."""
    verbs = {"changer": ["get", "update", "patch", "bind", "escalate"], "maker": ["*"]}
    for name, allowed in verbs.items():
        rule = {"verbs": allowed, "apiGroups": ["*"], "resources": ["*"]}
        await cluster.make(f"{_RBAC}/clusterroles", {"metadata": {"name": name}, "rules": [rule]})
        subject = {"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": name}
        role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name}
        bound = {"metadata": {"name": name}, "roleRef": role, "subjects": [subject]}
        await cluster.make(f"{_RBAC}/clusterrolebindings", bound)
        cluster.identities[name] = Identity(cluster.certificate(name))
    await cluster.make("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", WIDGETS)
    await cluster.clock.settle()


def _document(cluster: SecuredCluster, resource: Resource, subresource: str, name: str) -> dict[str, Any]:
    if subresource == "scale":
        return {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": name}, "spec": {"replicas": 1}}
    if resource.plural == "certificatesigningrequests":
        wanted = {"spec": cluster.signing_request()["spec"]}
    else:
        wanted = DOCUMENTS.get((resource.group, resource.plural), {})
    namespace = {"namespace": "team"} if resource.namespaced else {}
    head = {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": {"name": name, **namespace}}
    return {**head, **wanted}


def _path(resource: Resource, subresource: str, name: str) -> str:
    root = f"/apis/{resource.api_version}" if resource.group else f"/api/{resource.version}"
    home = f"{root}/namespaces/team" if resource.namespaced else root
    return "/".join(filter(None, (home, resource.plural, name, subresource)))


async def _codes(cluster: SecuredCluster, resource: Resource, subresource: str, verb: str) -> str:
    method, content_type = VERBS[verb]
    name = NAMES.get(resource.plural, "missing")
    path = _path(resource, subresource, "" if verb == "create" and not subresource else name)
    body: Any = None
    if content_type:
        body = [] if verb == "json" else _document(cluster, resource, subresource, name)
    query = "" if verb == "get" else "?dryRun=All" + ("&fieldManager=m" if verb != "delete" else "")
    responses = [
        await cluster.ask(user, method, path + query, body, content_type=content_type) for user in ("changer", "maker")
    ]
    return " ".join(str(response.status) for response in responses)


def _title(resource: Resource, subresource: str) -> str:
    kind = f"{resource.plural}.{resource.version}.{resource.group}".rstrip(".")
    return f"{kind}/{subresource}" if subresource else kind


async def table_of(cluster: SecuredCluster) -> str:
    await populate(cluster)
    rows = {"not there yet": [verb.ljust(7) for verb in VERBS]}
    for resource in sorted(cluster.server.registry, key=lambda resource: (resource.group, resource.plural)):
        parts = [part.name for part in resource.subresources if {"update", "patch"} & {*part.verbs}]
        for part in ["", *parts] if "update" in resource.verbs else []:
            if part != "proxy":
                rows[_title(resource, part)] = [await _codes(cluster, resource, part, verb) for verb in VERBS]
    width = max(map(len, rows)) + 2
    return "".join(f"{title.ljust(width)}{'  '.join(codes).rstrip()}\n" for title, codes in rows.items())
