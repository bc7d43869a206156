"""The version skew policy: a node may be older than its API servers, but not newer. The servers of a cluster
may be one release apart.

Upstream has the same rules ("Version Skew Policy"). Patch releases do not count.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from functools import partial
from pathlib import Path

import orjson

from kajitori.client.http import DirectClient
from kajitori.client.interface import Client, Disconnected
from kajitori.client.kubeconfig import KubeconfigError, read_kubeconfig
from kajitori.client.servers import host_and_port
from kajitori.client.transport import TransportSettings
from kajitori.cluster.datadir.addresses import outside_addresses
from kajitori.cluster.datadir.known_servers import CERTIFIED, read_servers
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.configuration.feature_gates import read_features
from kajitori.kit.clock import SystemClock
from kajitori.kit.errors import CommandError
from kajitori.kit.version import VERSION, release_of, with_own_version

_QUICK = TransportSettings(connections=1, timeout_s=5.0)

Check = Callable[[Client, str], Awaitable[None]]


def version_of(record: ClusterRecord) -> str:
    """The version that this machine's components report. The record's version has been checked."""
    return with_own_version(read_features(record.kubernetes_version))


async def _version_of(client: Client) -> str:
    """The server's version; "" if it does not report one, which is no reason to reject it."""
    try:
        code, _, body = await client.raw("GET", "/version")
        return str(orjson.loads(body)["gitVersion"]) if code == 200 else ""
    except Disconnected, ValueError, LookupError, TypeError:
        return ""


async def reject_distant_server(client: Client, server: str, own: str = VERSION) -> None:
    """Raises CommandError if this server would be more than one release apart from another one."""
    theirs = await _version_of(client) or own
    if releases_apart(own, theirs) > 1:
        raise CommandError(
            f"this server has Kajitori {own} and the server {server} has {theirs}: servers may be at most one release "
            "apart; upgrade all servers one release at a time"
        )


def releases_apart(one: str, other: str) -> int:
    """The number of minor releases between two versions, of Kubernetes or of Kajitori, whichever is larger. 2 stands
    for more. After a last minor release comes X.0."""
    first, second = sorted((release_of(one), release_of(other)))
    return max(_steps(first[:2], second[:2]), _steps(first[2:], second[2:]))


def _steps(one: tuple[int, int], other: tuple[int, int]) -> int:
    low, high = sorted((one, other))
    if low[0] == high[0]:
        return min(high[1] - low[1], 2)
    return 1 if high == (low[0] + 1, 0) else 2


async def reject_older_server(client: Client, server: str, own: str = VERSION) -> None:
    """Raises CommandError if this machine's version is newer than the server's."""
    theirs = await _version_of(client) or own
    if (served := release_of(theirs)[:2]) < release_of(own)[:2]:
        raise CommandError(
            f"this machine is set to Kubernetes {own.partition('+')[0]} and the server {server} runs "
            f"{theirs.partition('+')[0]}: move all servers first, or add --kubernetes-version {served[0]}.{served[1]}"
        )
    if release_of(own) > release_of(theirs):
        raise CommandError(
            f"this machine has Kajitori {own} and the server {server} still has {theirs}: upgrade all servers first, "
            "or install the server's version here"
        )


def reject_skew(layout: Layout, record: ClusterRecord) -> None:
    """The same for this machine and all servers that it knows. Raises CommandError."""
    servers, version = read_servers(layout.servers), version_of(record)
    if not record.role.is_server:
        asyncio.run(_ask_all(layout.identity(record.joined_as), servers, partial(reject_older_server, own=version)))
    elif len(servers) > 1:
        own = {record.address, *outside_addresses()}
        others = [server for server in servers if host_and_port(server)[0] not in own]
        asyncio.run(_ask_all(layout.kubeconfig, others, partial(reject_distant_server, own=version)))


async def _ask_all(identity: Path, servers: Iterable[str], check: Check) -> None:
    try:
        access = read_kubeconfig(identity)
    except KubeconfigError:
        return

    async def ask(server: str) -> None:
        client = DirectClient(
            replace(access, server=f"https://{server}", tls_server_name=CERTIFIED, socket=""),
            SystemClock(),
            settings=_QUICK,
        )
        try:
            await check(client, server)
        finally:
            await client.close()

    outcomes = await asyncio.gather(*map(ask, servers), return_exceptions=True)
    if error := next((each for each in outcomes if isinstance(each, BaseException)), None):
        raise error
