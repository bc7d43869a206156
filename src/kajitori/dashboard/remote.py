"""The connection to an API server, with the credentials of the kubeconfig's user and no others."""

import asyncio
import math
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AbstractAsyncContextManager

from kajitori.client.interface import Disconnected
from kajitori.client.kubeconfig import ClusterAccess, KubeconfigError
from kajitori.client.transport import Transport, TransportSettings
from kajitori.client.wire import WireResponse
from kajitori.dashboard.cluster import USER_AGENT, Cluster
from kajitori.kit.clock import Clock

RENEWAL_PAUSE_S = 10.0
"""Credentials that stay invalid do not run their plugin more often than this."""
_SETTINGS = TransportSettings(connections=20)
"""A browser sends six requests at once, and the plots take twelve samples."""


class RenewingConnection:
    """After a 401 it calls `read_access` in a thread, which runs a credential plugin again, and retries."""

    def __init__(self, access: ClusterAccess, read_access: Callable[[], ClusterAccess], clock: Clock) -> None:
        self.access = access
        self._clock = clock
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

    def stream(self, target: str, accept: str = "") -> AbstractAsyncContextManager[tuple[int, AsyncIterator[bytes]]]:
        return self._transport.stream(target, {"Accept": accept} if accept else None)

    async def upgrade(
        self, target: str, headers: Mapping[str, str]
    ) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        return await self._transport.upgrade(target, headers)

    async def close(self) -> None:
        await self._transport.close()

    async def _renew(self, rejected: Transport) -> bool:
        """Whether there are other credentials now. Closing the old transport ends its watches, which start again."""
        async with self._renewing:
            if self._transport is rejected and self._clock.monotonic() - self._renewed_s >= RENEWAL_PAUSE_S:
                try:
                    access = await asyncio.to_thread(self._read_access)
                except KubeconfigError as error:
                    raise Disconnected(f"cannot renew the credentials: {error}") from error
                finally:
                    self._renewed_s = self._clock.monotonic()
                if access != self.access and access.server == self.access.server:
                    self.access = access
                    self._transport = Transport(access, self._clock, USER_AGENT, _SETTINGS)
                    await rejected.close()
            return self._transport is not rejected


class RemoteCluster(Cluster):
    def __init__(self, access: ClusterAccess, read_access: Callable[[], ClusterAccess], clock: Clock) -> None:
        self._remote = RenewingConnection(access, read_access, clock)
        super().__init__(self._remote, clock)

    @property
    def access(self) -> ClusterAccess:
        return self._remote.access

    async def upgrade(
        self, target: str, headers: Mapping[str, str]
    ) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        return await self._remote.upgrade(target, headers)
