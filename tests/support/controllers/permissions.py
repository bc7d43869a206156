"""A client that gives each controller only the permissions that its service account has in a new cluster."""

import inspect
from functools import cache
from typing import Any

from kajitori.api.meta import name_of, namespace_of
from kajitori.apiserver.authn.service_accounts import service_account_user
from kajitori.apiserver.authz.rbac import RbacAuthorizer
from kajitori.apiserver.bootstrap.policy import policy
from kajitori.apiserver.requests.interfaces import Attributes, Verdict
from kajitori.apiserver.requests.rejections import forbidden
from kajitori.client.service_accounts import ACTING
from tools.harness.fakes.objects import FakeObjects

VERBS = {name: name for name in ("get", "list", "create", "update", "patch", "delete")}
VERBS["delete_collection"] = "deletecollection"


@cache
def roles() -> RbacAuthorizer:
    objects = FakeObjects()
    for resource, obj in policy(pod_groups=True):
        objects.put(resource, obj)
    return RbacAuthorizer(objects)


class Judged:
    """Raises Forbidden as the API server would. The process itself may do everything here."""

    def __init__(self, client: Any) -> None:
        self._client = client

    def __getattr__(self, name: str) -> Any:
        method = getattr(self._client, name)
        verb = VERBS.get(name)
        if verb is None:
            return method

        def judged(*arguments: Any, **more: Any) -> Any:
            if account := ACTING.get():
                asked = _asked(account, verb, inspect.signature(method).bind(*arguments, **more))
                verdict, reason = roles().authorize(asked)
                if verdict is not Verdict.ALLOW:
                    raise forbidden(asked, reason)
            return method(*arguments, **more)

        return judged


def _asked(account: str, verb: str, bound: inspect.BoundArguments) -> Attributes:
    said = {**bound.arguments, **bound.kwargs}
    resource, obj = said["resource"], said.get("obj") or {"metadata": {}}
    return Attributes(
        service_account_user("kube-system", account, "", {}),
        verb,
        resource.group,
        resource.version,
        resource.plural,
        said.get("subresource") or "",
        said.get("namespace") or namespace_of(obj),
        said.get("name") or (name_of(obj) if verb == "update" else ""),
    )
