"""Compares a request with the RBAC rules of its user."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import override

from kajitori.api.errors import StatusError
from kajitori.api.kinds import authorization, rbac
from kajitori.api.meta import Object, namespace_of, status_of
from kajitori.kit.translations import Message
from kajitori.why.view import Unreadable, View

DENIAL = re.compile(
    r'(?:\\*"(?P<name>[^"\\]+)\\*" is forbidden: )?User \\*"(?P<user>[^"\\]+)\\*" '
    r"cannot (?P<verb>\w+) resource "
    r'\\*"(?P<resource>[\w/.-]+)\\*" in API group \\*"(?P<group>[\w.-]*)\\*"'
    r'(?: in the namespace \\*"(?P<namespace>[\w-]+))?'
)
"""The API server's message, also within JSON."""
ACCOUNT_PREFIX = "system:serviceaccount:"


@dataclass(frozen=True, slots=True)
class Request:
    """`resource` may have a subresource. Without a namespace, the request is for the whole cluster."""

    user: str
    verb: str
    group: str
    resource: str
    namespace: str = ""
    name: str = ""
    groups: tuple[str, ...] = ()

    @classmethod
    def of(cls, denial: re.Match[str]) -> Request:
        found = denial.groupdict("")
        return cls(found["user"], found["verb"], found["group"], found["resource"], found["namespace"], found["name"])

    @property
    def account(self) -> tuple[str, str] | None:
        """The namespace and the name, if the user is a ServiceAccount."""
        namespace, _, name = self.user.removeprefix(ACCOUNT_PREFIX).partition(":")
        return (namespace, name) if self.user.startswith(ACCOUNT_PREFIX) and name else None

    @property
    def all_groups(self) -> tuple[str, ...]:
        own = ("system:serviceaccounts", f"system:serviceaccounts:{self.account[0]}") if self.account else ()
        known = "system:unauthenticated" if self.user == "system:anonymous" else "system:authenticated"
        return (*self.groups, *own, known)

    @property
    def subject(self) -> Object:
        if self.account:
            return {"kind": "ServiceAccount", "namespace": self.account[0], "name": self.account[1]}
        return {"apiGroup": rbac.ROLE.group, "kind": "User", "name": self.user}

    @override
    def __str__(self) -> str:
        resource, slash, part = self.resource.partition("/")
        what = f"{resource}{'.' if self.group else ''}{self.group}{slash}{part} {self.name}".rstrip()
        return f"{self.verb} {what} " + (f"in the namespace {self.namespace}" if self.namespace else "in the cluster")


def exact_grant(request: Request) -> list[Object]:
    """A role with only this request, and its binding. RBAC cannot restrict the creation of an object to its name."""
    names = [request.name] if request.name and (request.verb != "create" or "/" in request.resource) else []
    words = " ".join((request.subject["name"], request.verb, request.resource, *names))
    name = re.sub(r"[^a-z0-9]+", "-", words.lower())[:253].strip("-")
    kind = "Role" if request.namespace else "ClusterRole"
    metadata = {"name": name} | ({"namespace": request.namespace} if request.namespace else {})
    rule = {"apiGroups": [request.group], "resources": [request.resource], "verbs": [request.verb]}
    rule |= {"resourceNames": names} if names else {}
    common = {"apiVersion": rbac.ROLE.api_version, "metadata": metadata}
    binding = {"roleRef": {"apiGroup": rbac.ROLE.group, "kind": kind, "name": name}, "subjects": [request.subject]}
    return [{**common, "kind": kind, "rules": [rule]}, {**common, "kind": f"{kind}Binding", **binding}]


def is_bound(binding: Object, request: Request) -> bool:
    for each in binding.get("subjects") or ():
        account = (each.get("namespace") or namespace_of(binding), each["name"])
        kinds = {"User": each["name"] == request.user, "Group": each["name"] in request.all_groups}
        if kinds.get(each["kind"], account == request.account):
            return True
    return False


def mismatches(rule: Object, request: Request) -> Iterator[str]:
    """The fields of a rule that keep it from allowing the request."""
    part = request.resource.partition("/")[2]
    for field, wanted in (
        ("verbs", {request.verb}),
        ("apiGroups", {request.group}),
        ("resources", {request.resource, f"*/{part}"}),
    ):
        if not {"*", *wanted} & set(rule.get(field) or ()):
            yield field
    if rule.get("resourceNames") and request.name not in rule["resourceNames"]:
        yield "resourceNames"


async def role_of(binding: Object, view: View) -> Object | None:
    resource = rbac.ROLE if binding["roleRef"]["kind"] == "Role" else rbac.CLUSTER_ROLE
    return await view.get(resource, binding["roleRef"]["name"], namespace_of(binding))


async def visible_bindings(view: View, namespace: str) -> list[Object]:
    """Those of all namespaces, or with fewer permissions those of one. Raises Unreadable."""
    namespaced = await view.some(rbac.ROLE_BINDING) or await view.all(rbac.ROLE_BINDING, namespace)
    return [*namespaced, *await view.some(rbac.CLUSTER_ROLE_BINDING)]


async def bindings_of_account(name: str, namespace: str, view: View) -> list[Object]:
    """Return those that apply to a ServiceAccount, also through its groups. Raises Unreadable."""
    own = Request(f"{ACCOUNT_PREFIX}{namespace}:{name}", "", "", "")
    return [each for each in await visible_bindings(view, namespace) if is_bound(each, own)]


async def review(request: Request, view: View, *, is_own: bool = False) -> Object:
    """The status of the API server's access review. Raises Unreadable."""
    resource, _, part = request.resource.partition("/")
    attributes = {"verb": request.verb, "group": request.group, "resource": resource, "subresource": part}
    spec: Object = {"resourceAttributes": attributes | {"namespace": request.namespace, "name": request.name}}
    spec |= {} if is_own else {"user": request.user, "groups": request.all_groups}
    kind = authorization.SELF_SUBJECT_ACCESS_REVIEW if is_own else authorization.SUBJECT_ACCESS_REVIEW
    try:
        body = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": {}, "spec": spec}
        return status_of(await view.client.create(kind, body))
    except StatusError as error:
        if error.status_code >= 500 or error.status_code == 429:
            raise view.record_failure(Message(t"an access review failed: {error.message}")) from None
        raise Unreadable(Message(t"the permission was not verified: {error.message}")) from None
