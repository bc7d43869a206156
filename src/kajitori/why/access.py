"""Explains a request that RBAC denies."""

from dataclasses import replace

from kajitori.api.kinds import authentication
from kajitori.kit.translations import Message
from kajitori.why.checks.denied_request import denial
from kajitori.why.checks.denied_request import find as denied_request
from kajitori.why.decision import Scope, Subject, decide
from kajitori.why.explanation import Explanation, Ref
from kajitori.why.facts.rbac import Request, review
from kajitori.why.objects import resource_named
from kajitori.why.view import Unreadable, View


async def explain_request(view: View, request: Request) -> Explanation:
    """A request without a user is one of the client. Its resource may be a short name."""
    is_own = not request.user
    if is_own:
        kind = authentication.SELF_SUBJECT_REVIEW
        own = await view.client.create(kind, {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": {}})
        user = own["status"]["userInfo"]
        request = replace(request, user=user["username"], groups=tuple(user.get("groups") or ()))
    word, slash, part = request.resource.partition("/")
    resource = await resource_named(view, f"{word}.{request.group}".rstrip("."))
    namespace = request.namespace if resource.namespaced else ""
    request = replace(request, group=resource.group, resource=resource.plural + slash + part, namespace=namespace)
    found = Explanation("User", "", request.user, notes=view.notes)
    try:
        verdict = await review(request, view, is_own=is_own)
    except Unreadable as error:
        view.note(str(error))
        found.state, found.summary = "unknown", Message("is not known to be allowed to {request}", request=request)
        return found
    found.ok = bool(verdict.get("allowed"))
    if found.ok:
        found.state, found.summary = "healthy", Message("may {request}", request=request)
    else:
        found.state, found.summary = "broken", Message("may not {request}", request=request)
    if verdict.get("reason"):
        view.note(verdict["reason"])
    if not found.ok:
        user = Ref("", "User", "", request.user)
        seen = await denial(request, view)
        subject = Subject(user, [replace(seen, root=seen.root or user)])
        (decided,) = decide([subject], Scope.OBJECT, view.now_s)[subject]
        found.causes.append(await denied_request.report(decided, None, view))
    return found
