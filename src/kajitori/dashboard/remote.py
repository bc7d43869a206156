"""The connection to an API server, with the credentials of the kubeconfig's user and no others."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AbstractAsyncContextManager
from dataclasses import replace

from kajitori.client.credential_provider import Credential, CredentialProvider
from kajitori.client.kubeconfig import ClusterAccess, KubeconfigError
from kajitori.client.transport import TransportSettings
from kajitori.client.user_transport import UserTransport
from kajitori.client.wire import WireResponse
from kajitori.configuration.section import BadConfiguration
from kajitori.dashboard.cluster import USER_AGENT, Cluster
from kajitori.kit.clock import Clock

_SETTINGS = TransportSettings(connections=20)
"""A browser sends six requests at once, and the plots take twelve samples."""


class _Connection:
    """A transport as the connection that `Cluster` takes."""

    def __init__(self, transport: UserTransport) -> None:
        self._transport = transport

    @property
    def address(self) -> object:
        return self._transport.address

    async def request(self, method: str, target: str, body: bytes, headers: Mapping[str, str]) -> WireResponse:
        return await self._transport.request(method, target, body, headers)

    def stream(self, target: str, accept: str = "") -> AbstractAsyncContextManager[tuple[int, AsyncIterator[bytes]]]:
        return self._transport.stream(target, accept)

    async def close(self) -> None:
        await self._transport.close()


def _rereading_provider(access: ClusterAccess, read_access: Callable[[], ClusterAccess]) -> CredentialProvider:
    """The user may log in again while the dashboard runs. Credentials for another server are never taken."""

    def credential_of(found: ClusterAccess) -> Credential:
        return Credential(found.token, found.client_certificate, found.client_key)

    def fetch() -> Credential:
        try:
            found = read_access()
        except KubeconfigError as error:
            raise BadConfiguration(str(error)) from error
        return credential_of(found if found.server == access.server else access)

    return CredentialProvider(fetch, credential_of(access))


class RemoteCluster(Cluster):
    def __init__(self, access: ClusterAccess, read_access: Callable[[], ClusterAccess], clock: Clock) -> None:
        access = replace(access, provider=access.provider or _rereading_provider(access, read_access))
        self._remote = UserTransport(access, clock, USER_AGENT, _SETTINGS)
        super().__init__(_Connection(self._remote), clock)

    @property
    def access(self) -> ClusterAccess:
        return self._remote.access

    async def upgrade(
        self, target: str, headers: Mapping[str, str]
    ) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        return await self._remote.upgrade(target, headers)
