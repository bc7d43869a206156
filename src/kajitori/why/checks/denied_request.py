"""RBAC denies a request that a pod's log reports, or that `why can-i` names. The check looks for the nearest rule."""

from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import replace

from kajitori.api.kinds import core
from kajitori.api.meta import Object, name_of, namespace_of
from kajitori.kit.translations import Message
from kajitori.why.check import check
from kajitori.why.explanation import Evidence, Ref
from kajitori.why.facts.containers import containers
from kajitori.why.facts.logs import log_of
from kajitori.why.facts.names import is_typo, pairs
from kajitori.why.facts.rbac import (
    ACCOUNT_PREFIX,
    DENIAL,
    Request,
    exact_grant,
    is_bound,
    mismatches,
    review,
    role_of,
    visible_bindings,
)
from kajitori.why.gate.risks import Risk
from kajitori.why.observations import Observation, Observations
from kajitori.why.repairs import create
from kajitori.why.view import Unreadable, View

_ACCOUNTS_MAX, _DENIALS_MAX = 20, 5


@check(core.POD)
async def find(pod: Object, view: View) -> Observations:
    for each in containers(pod):
        log = await log_of(each, view)
        lines = log.find_errors(DENIAL, only_unresolved=False)
        matches = {e.group("verb", "resource"): e for e in filter(None, map(DENIAL.search, lines))}
        for match in list(matches.values())[-_DENIALS_MAX:]:
            if finding := await _of_request(pod, Request.of(match), view):
                about = {**finding.parameters, "container": each.name}
                evidence = [log.evidence(match), *finding.evidence]
                yield replace(finding, parameters=about, evidence=evidence)


async def _of_request(pod: Object, request: Request, view: View) -> Observation | None:
    # A log is untrusted: it must not make the user grant permissions to somebody else.
    if request.account != (namespace_of(pod), pod["spec"].get("serviceAccountName")):
        return None
    with suppress(Unreadable):
        if (await review(request, view)).get("allowed"):
            return None
    if request.user.endswith(":default") and (account := await _intended_account(request, view)):
        return Observation("account", {"user": request.user, "request": request, "account": account})
    return replace(await denial(request, view), risk=None if _is_modest(request, pod) else Risk.PERMISSIONS)


def _is_modest(request: Request, pod: Object) -> bool:
    """A pod can log any denial. One that leads to the settings of other namespaces needs a person."""
    return request.namespace == namespace_of(pod) or (not request.namespace and request.resource != "configmaps")


async def _intended_account(request: Request, view: View) -> str:
    """The only ServiceAccount of the namespace that may make the request."""
    namespace, allowed = request.subject["namespace"], []
    with suppress(Unreadable):
        for each in (await view.all(core.SERVICE_ACCOUNT, namespace))[:_ACCOUNTS_MAX]:
            other = replace(request, user=f"{ACCOUNT_PREFIX}{namespace}:{name_of(each)}")
            allowed += [name_of(each)] if (await review(other, view)).get("allowed") else []
    return allowed[0] if len(allowed) == 1 else ""


async def denial(request: Request, view: View) -> Observation:
    """Whatever the nearest rule is, the command grants only the request."""
    found: list[tuple[int, Observation]] = [(5, Observation("unbound"))]
    try:
        for binding in await visible_bindings(view, request.namespace):
            found += [each async for each in _compare_binding(binding, request, view)]
    except Unreadable as error:
        view.note(str(error))
    _, nearest = min(found, key=lambda each: each[0])
    about = {"user": request.user, "request": request, **nearest.parameters}
    commands = [command for each in exact_grant(request) for command in create(each)]
    return replace(nearest, parameters=about, commands=commands, denied=request)


async def _compare_binding(binding: Object, request: Request, view: View) -> AsyncIterator[tuple[int, Observation]]:
    """The ways in which it nearly allows the request, each with its distance."""
    is_own = is_bound(binding, request)
    applies = namespace_of(binding) in ("", request.namespace)
    name = request.subject["name"]
    # Every namespace has an account named default.
    is_distinctive = name != "default" or namespace_of(binding)
    alike = [each for each in binding.get("subjects") or () if is_distinctive and is_typo(each["name"], name)]
    if not is_own and not (alike and applies):
        return
    role = await role_of(binding, view)
    about: Object = {"binding": Ref.of(binding)}
    if role is None and is_own and applies:
        yield 2, Observation("no_role", about | {"role": binding["roleRef"]["name"]})
    for rule in (role or {}).get("rules") or ():
        wrong = list(mismatches(rule, request))
        shown = [Evidence(Message(t"rule of {binding['roleRef']['name']}"), pairs(rule))]
        if not wrong and not is_own:
            subject = " ".join(filter(None, (alike[0]["kind"], alike[0].get("namespace"), alike[0]["name"])))
            yield (
                0 if alike[0]["name"] == name else 4,
                Observation("subject", about | {"subject": subject}, shown, root=Ref.of(binding)),
            )
        elif not wrong and not applies:
            yield 1, Observation("scope", about, shown)
        elif len(wrong) == 1 and is_own and applies and not name_of(binding).startswith("system:"):
            distance = 4 if wrong == ["resources"] else 3
            yield distance, Observation("rule", about | {"fields": wrong[0]}, shown, root=Ref.of(role or binding))
