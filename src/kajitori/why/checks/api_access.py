"""A container cannot use the Kubernetes API, and its log does not name the request."""

import re
from contextlib import suppress

from kajitori.api.kinds import core
from kajitori.api.meta import Object, namespace_of
from kajitori.api.objects.pods import is_active
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.errors import list_failures
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.mounts import TOKEN_DIRECTORY, mount_at
from kajitori.why.facts.names import pairs
from kajitori.why.facts.rbac import (
    DENIAL,
    bindings_of_account,
    role_of,
)
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import create_service_account, restart
from kajitori.why.view import Unreadable, View

_NO_TOKEN = re.compile(r"kubernetes\.io/serviceaccount|(?i:in-?cluster config|service token file)|system:anonymous")
_ROLES_MAX = 3
_API_SERVER = re.compile(r"kubernetes\.default|KUBERNETES_SERVICE_HOST|//kubernetes\b|(?i:kubernetes api)")


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    account, namespace = pod["spec"].get("serviceAccountName", "default"), namespace_of(pod)
    with suppress(Unreadable):
        if account != "default" and is_active(pod) and not await view.get(core.SERVICE_ACCOUNT, account, namespace):
            commands = create_service_account(account, namespace) + await restart(view, pod)
            yield Observation(
                "no_account", {"account": account}, (), commands, Ref.to(core.SERVICE_ACCOUNT, account, namespace)
            )
    for each, failure in await list_failures(pod, view):
        log = await log_of(each, view)
        about = {"container": each.name, "account": pod["spec"].get("serviceAccountName")}
        if not mount_at(each, TOKEN_DIRECTORY) and (match := log.search(_NO_TOKEN)):
            yield Observation("no_token", about, [log.evidence(match)])
        elif (
            "403" in failure.line
            and _API_SERVER.search(" ".join([*each.words, failure.line]))
            and not log.search(DENIAL)
        ):
            yield Observation("forbidden", about, [failure.evidence, *await _quote_rules(account, namespace, view)])


async def _quote_rules(account: str, namespace: str, view: View) -> list[Evidence]:
    """Quote what the account may do, so that the reader sees what is missing."""
    found = []
    with suppress(Unreadable):
        for binding in await bindings_of_account(account, namespace, view):
            is_for_account = any(each["kind"] == "ServiceAccount" for each in binding.get("subjects") or ())
            if is_for_account and (role := await role_of(binding, view)):
                rules = "\n".join(map(pairs, role.get("rules") or ()))
                found.append(Evidence(Message(t"rules of {Ref.of(role)}"), rules))
    return found[:_ROLES_MAX]
