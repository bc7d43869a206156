"""The cluster as calls and feeds see it: behind a kubeconfig (`remote`), or in this process, as in the playground."""

from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager

import orjson

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object
from kajitori.client.interface import Disconnected
from kajitori.client.verbs import WireClient, error_of
from kajitori.client.wire import WireResponse, read_all
from kajitori.kit.clock import Clock
from kajitori.kit.translations import Message, translate
from kajitori.learn.shell.call import Connection, Containers

USER_AGENT = "kajitori-dashboard"


def problem_of(error: StatusError | Disconnected) -> Object:
    """The form in which the page gets every error."""
    if isinstance(error, Disconnected):
        return new_problem(502, "Disconnected", str(error))
    return new_problem(error.status_code, error.status_reason, error.message)


def new_problem(code: int, reason: str, message: str) -> Object:
    problem = {"code": code, "reason": reason, "message": message}
    return problem | ({"ja": translate(message, "ja")} if isinstance(message, Message) else {})


class Cluster:
    """A `Wire`."""

    def __init__(self, connection: Connection, clock: Clock, containers: Containers | None = None) -> None:
        self.containers = containers
        self.connection = connection
        self.clock = clock
        self.client = WireClient(self)
        self.shell_cache: Object = {}
        self.describe_stop: Callable[[], Awaitable[str | None]] | None = None
        """Returns which stopped component keeps the API server from responding, if its machine is this one."""
        self.option = ""
        """What a `kajitori` command on this machine needs to select the cluster, with a leading space."""
        self.kubeconfig = ""
        self.flags: Sequence[str] = ()
        """With `kubeconfig` in KUBECONFIG, these select the cluster and the user in the page's commands."""

    @property
    def address(self) -> object:
        return self.connection.address

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        return await self.connection.request(method, target, body, headers)

    async def json(self, target: str, accept: str = "", method: str = "GET", body: bytes = b"") -> Object:
        """`body` is YAML, which includes JSON. Raises StatusError and Disconnected."""
        headers = {"Accept": accept or "application/json", **({"Content-Type": "application/yaml"} if body else {})}
        response = await self.request(method, target, body, headers)
        if not 200 <= response.status < 300:
            raise error_of(response)
        try:
            document: Object = orjson.loads(response.body)
        except orjson.JSONDecodeError:
            raise Disconnected(Message(t"{self.address}: the response is not JSON: is this an API server?")) from None
        return document

    @asynccontextmanager
    async def stream(self, target: str, accept: str = "") -> AsyncGenerator[tuple[int, AsyncIterator[bytes]]]:
        """Raises StatusError for every status but 200."""
        async with self.connection.stream(target, accept) as (status, pieces):
            if status != 200:
                raise error_of(WireResponse(status, {}, await read_all(pieces)))
            yield status, pieces

    async def close(self) -> None:
        await self.connection.close()
