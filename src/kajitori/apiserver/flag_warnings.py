"""Warns every client once about flags that this server ignores. envtest hides the server's own output."""

from collections.abc import Coroutine, Sequence
from typing import Any

from kajitori.apiserver.http.protocol import Application
from kajitori.apiserver.requests.response import CONNECTION_TAKEN, Response
from kajitori.apiserver.requests.responses import with_warnings
from kajitori.apiserver.requests.types import Request

CLIENTS_MAX = 100
"""The user agents that are remembered; further ones are not warned."""


def with_notices(application: Application, notices: Sequence[str]) -> Application:
    """A client gets them with its first write: clients hide the warnings of discovery and health checks."""
    warned: set[str] = set()

    async def warn(request: Request) -> Response:
        response = await application(request)
        return response if response is CONNECTION_TAKEN else with_warnings(response, list(notices))

    def respond(request: Request) -> Coroutine[Any, Any, Response]:
        agent = request.headers.get("user-agent", "")
        if request.method == "GET" or agent in warned or len(warned) >= CLIENTS_MAX:
            return application(request)
        warned.add(agent)
        return warn(request)

    return respond if notices else application
