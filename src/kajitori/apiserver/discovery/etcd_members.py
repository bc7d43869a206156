"""`GET /etcd/members`: the Raft state of the embedded etcd. In a test cluster, `POST /etcd/members/NAME/stop` and
`/start` control a member's process.

These are non-resource URLs, which no default role but cluster-admin allows. Authentication and authorization work
from memory, so they are still served when etcd has lost its quorum.
"""

from collections.abc import Awaitable, Callable, Mapping

from kajitori.api.meta import Object
from kajitori.apiserver.requests.rejections import method_not_allowed
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.responses import json_response
from kajitori.apiserver.requests.types import Handler, RequestContext

PATH = "/etcd/members"
Action = Callable[[str], Awaitable[None]]
"""Takes the name of a member. Raises StatusError."""


def member_handlers(
    read: Callable[[], Awaitable[Object]], actions: Mapping[str, Action] | None = None
) -> Mapping[str, Handler]:
    async def serve(context: RequestContext) -> Response:
        match context.method, context.path.removeprefix(PATH).split("/"):
            case "GET", [""]:
                return json_response({**await read(), "controllable": bool(actions)})
            case "POST", ["", name, verb] if actions and verb in actions:
                await actions[verb](name)
                return json_response({})
        raise method_not_allowed()

    return {PATH: serve}
