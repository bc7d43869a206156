"""The connection to the API server, with the credentials of the kubeconfig's user and no others."""

import asyncio
import math
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager

import orjson

from kajitori.api.errors import StatusError
from kajitori.api.meta import Object
from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import ClusterAccess, KubeconfigError
from kajitori.client.transport import Transport, TransportSettings
from kajitori.client.verbs import WireClient, error_of
from kajitori.client.wire import WireResponse, read_all
from kajitori.kit.clock import Clock

USER_AGENT = "kajitori-dashboard"
RENEWAL_PAUSE_S = 10.0
"""Credentials that stay invalid do not run their plugin more often than this."""
_SETTINGS = TransportSettings(connections=20)
"""A browser sends six requests at once, and the plots take twelve samples."""


def problem_of(error: StatusError | Disconnected) -> Object:
    """The form in which the page gets every error."""
    if isinstance(error, Disconnected):
        return {"code": 502, "reason": "Disconnected", "message": str(error)}
    return {"code": error.status_code, "reason": error.status_reason, "message": error.message}


class Cluster:
    """A `Wire`. After a 401 it calls `read_access` in a thread, which runs a credential plugin again, and retries."""

    def __init__(self, access: ClusterAccess, read_access: Callable[[], ClusterAccess], clock: Clock) -> None:
        self.access = access
        self.clock = clock
        self.client = WireClient(self)
        self._read_access = read_access
        self._transport = Transport(access, clock, USER_AGENT, _SETTINGS)
        self._renewing = asyncio.Lock()
        self._renewed_s = -math.inf

    @property
    def address(self) -> object:
        return self._transport.address

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        used = self._transport
        response = await used.request(method, target, body, headers)
        if response.status == 401 and await self._renew(used):
            return await self._transport.request(method, target, body, headers)
        return response

    async def json(self, target: str, accept: str = "", method: str = "GET", body: bytes = b"") -> Object:
        """`body` is YAML, which includes JSON. Raises StatusError and Disconnected."""
        headers = {"Accept": accept or "application/json", **({"Content-Type": "application/yaml"} if body else {})}
        response = await self.request(method, target, body, headers)
        if not 200 <= response.status < 300:
            raise error_of(response)
        try:
            document: Object = orjson.loads(response.body)
        except orjson.JSONDecodeError:
            raise Disconnected(f"{self.address}: the response is not JSON: is this an API server?") from None
        return document

    @asynccontextmanager
    async def stream(self, target: str, accept: str = "") -> AsyncGenerator[tuple[int, AsyncIterator[bytes]], None]:
        """Raises StatusError for every status but 200."""
        async with self._transport.stream(target, {"Accept": accept} if accept else None) as (status, pieces):
            if status != 200:
                raise error_of(WireResponse(status, {}, await read_all(pieces)))
            yield status, pieces

    async def upgrade(
        self, target: str, headers: Mapping[str, str]
    ) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        return await self._transport.upgrade(target, headers)

    async def close(self) -> None:
        await self._transport.close()

    async def _renew(self, rejected: Transport) -> bool:
        """Whether there are other credentials now. Closing the old transport ends its watches, which start again."""
        async with self._renewing:
            if self._transport is rejected and self.clock.monotonic() - self._renewed_s >= RENEWAL_PAUSE_S:
                try:
                    access = await asyncio.to_thread(self._read_access)
                except KubeconfigError as error:
                    raise Disconnected(f"cannot renew the credentials: {error}") from error
                finally:
                    self._renewed_s = self.clock.monotonic()
                if access != self.access and access.server == self.access.server:
                    self.access = access
                    self._transport = Transport(access, self.clock, USER_AGENT, _SETTINGS)
                    await rejected.close()
            return self._transport is not rejected
