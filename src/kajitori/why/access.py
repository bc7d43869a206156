"""Explains a request that RBAC denies."""

from dataclasses import replace

from kajitori.api.kinds import authentication
from kajitori.kit.translations import Message
from kajitori.why.checks.denied_request import denial
from kajitori.why.checks.denied_request import find as denied_request
from kajitori.why.examination import explain_observation
from kajitori.why.explanation import Ref
from kajitori.why.facts.rbac import Request, review
from kajitori.why.findings import Explanation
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
        found.has_gap, found.summary = True, Message(t"is not known to be allowed to {request}")
        return found
    if verdict.get("reason"):
        view.note(verdict["reason"])
    if verdict.get("allowed"):
        found.summary = Message(t"may {request}")
        return found

    seen = await denial(request, view)
    seen = replace(seen, check=denied_request.id, root=seen.root or Ref("", "User", "", request.user))
    found.causes.append(await explain_observation(seen, view))
    found.summary = Message(t"may not {request}")
    return found
