"""An update or an apply that finds no object creates one, and for that its user needs the create permission."""

from dataclasses import replace

from kajitori.apiserver.requests.interfaces import Verdict, decided
from kajitori.apiserver.requests.rejections import forbidden
from kajitori.apiserver.requests.types import RequestContext
from kajitori.apiserver.rest.backend import Backend


async def authorize_create(backend: Backend, context: RequestContext) -> None:
    """Check the create permission, unless the request was authorized as a create. Raises Forbidden."""
    if context.attributes.verb == "create" or backend.authorizer is None:
        return
    asked = replace(context.attributes, verb="create", label_selector="", field_selector="")
    verdict, reason = await decided(backend.authorizer, asked)
    if verdict is not Verdict.ALLOW:
        raise forbidden(asked, reason)
