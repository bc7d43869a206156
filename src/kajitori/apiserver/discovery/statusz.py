"""Pages about the API server itself: the list of its paths (/), /statusz and /flagz."""

from collections.abc import Sequence

import orjson

from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import RequestContext
from kajitori.kit.clock import Clock
from kajitori.serving import about
from kajitori.serving.about import FLAGS, STATUS

_PATHS = ("/healthz", "/livez", "/metrics", "/readyz", "/version")


def index(paths: Sequence[str]) -> Response:
    document = {"paths": sorted(set(paths))}
    return Response(200, orjson.dumps(document, option=orjson.OPT_INDENT_2))


class About(about.About):
    def __init__(self, clock: Clock, version: str, flags: Sequence[str]) -> None:
        super().__init__(clock, "apiserver", version, flags, _PATHS)

    def respond(self, context: RequestContext) -> Response | None:
        """The page at the path; None for other paths. Raises NotAcceptable."""
        found = self.page(context.path, context.headers.get("accept", ""))
        if found is None:
            return None
        response, warning = found
        if warning:
            context.warnings.append(warning)
        return Response(response.status, response.body, response.content_type)


__all__ = ["FLAGS", "STATUS", "About", "index"]
