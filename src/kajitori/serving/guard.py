"""Delegated authentication and authorization for a component's endpoints, as in upstream.

A client certificate of the cluster or a bearer token identifies the caller; without either, the caller is
`system:anonymous`. The API server says whether the caller may read the path. The paths for probes are open to all.
"""

import json
from http import HTTPStatus

from kajitori.api.errors import Forbidden, InternalError, StatusError, Unauthorized
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.clock import Clock
from kajitori.kit.http_messages import Request, Response
from kajitori.serving.reviews import Caller, Reviews

OPEN_PATHS = ("/healthz", "/readyz", "/livez")
"""Upstream's default of --authorization-always-allow-paths; a path that ends with * stands for all below it."""
ANONYMOUS = Caller("system:anonymous", ("system:unauthenticated",))
_PLAIN = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;"})


class Guard:
    def __init__(self, client: Client, clock: Clock, open_paths: tuple[str, ...] = OPEN_PATHS) -> None:
        self._reviews = Reviews(client, clock)
        self._open_paths = open_paths

    async def rejection(self, request: Request, certified: Caller | None) -> Response | None:
        """None when the request may proceed; `certified` is the user of a verified client certificate."""
        try:
            await self._admit(request, certified)
        except StatusError as error:
            return rejected(error)
        return None

    async def _admit(self, request: Request, certified: Caller | None) -> None:
        """Raises StatusError."""
        path, verb = request.path, request.method.lower()
        if self._is_open(path):
            return
        try:
            caller = await self._caller(request, certified)
            attributes = {"path": path, "verb": verb}
            if caller.is_master or await self._reviews.allows(caller, nonResourceAttributes=attributes):
                return
        except Unauthorized:
            raise
        except (StatusError, Disconnected) as error:
            raise InternalError.of(f"cannot authorize the request with the API server: {error}") from None
        raise Forbidden(f'forbidden: User "{caller.name}" cannot {verb} path "{path}"'.translate(_PLAIN), {})

    def _is_open(self, path: str) -> bool:
        return any(
            path.startswith(allowed[:-1]) if allowed.endswith("*") else path == allowed for allowed in self._open_paths
        )

    async def _caller(self, request: Request, certified: Caller | None) -> Caller:
        if certified is not None:
            return certified
        if not (token := request.bearer_token):
            return ANONYMOUS
        if (caller := await self._reviews.bearer(token)) is None:
            raise Unauthorized
        return caller


def rejected(error: StatusError) -> Response:
    """The error in the form in which the API server sends it."""
    body = json.dumps(error.status()).encode()
    return Response(body, "application/json", HTTPStatus(error.status_code), {"X-Content-Type-Options": "nosniff"})
