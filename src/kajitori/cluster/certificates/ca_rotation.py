"""`kajitori certificates rotate-ca` replaces the cluster's CAs and the key of service account tokens.

Each step (`apiserver/authn/rotation.py`) changes files of this machine, which its components pick up. All other
machines follow (`ca_followers.py`), and the next step waits for them. After an interruption the command continues where
it was.
"""

import asyncio
import os
import socket
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.api.kinds.core import NODE
from kajitori.api.well_known import LABEL_ROLE_CONTROL_PLANE
from kajitori.apiserver.authn.rotation import Step, rotations
from kajitori.apiserver.authn.token_keys import TokenKeys
from kajitori.client.http import DirectClient
from kajitori.client.interface import Client, Disconnected
from kajitori.client.kubeconfig import KubeconfigError, read_kubeconfig
from kajitori.client.renewed_tls import CHECK_INTERVAL_S
from kajitori.cluster.certificates.ca_followers import Followers, lead
from kajitori.cluster.certificates.ca_transfer import publish, withdraw
from kajitori.cluster.certificates.rotation_lock import alone, changing_cas
from kajitori.cluster.credentials.administrator import ask
from kajitori.cluster.credentials.identities import CONTROL_PLANE
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import require_running, supervisor_of
from kajitori.cluster.datadir.record import ETCD, ClusterRecord, require_server
from kajitori.cluster.etcd.cluster import member_names
from kajitori.cluster.etcd.trust import until_trusted
from kajitori.cluster.host.processes import RENEW_NOW
from kajitori.kit.clock import Clock, SystemClock
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError

TAKEN_UP_S = CHECK_INTERVAL_S + 2.0
"""The time in which running clients pick up the files of a step."""
LOCAL_TIMEOUT_S = 120.0
CONTROL_PLANE_TIMEOUT_S = 600.0
_POLL_S = 0.5


@dataclass(frozen=True, slots=True)
class _Stage:
    title: str
    act: Callable[[], None]


class CARotation:
    """The steps for the files of this machine."""

    def __init__(self, pki: Path, clock: Clock) -> None:
        self._cas = rotations(pki)
        self._keys = TokenKeys(pki)
        self._clock = clock

    def stages(self) -> Sequence[_Stage]:
        """The stages that are left. The last that has begun is repeated, because not all machines may have followed it.
        The end of the old CA would lock out those with its certificates."""
        stages = (
            _Stage("trusting the new CAs in addition to the old ones", self._begin),
            _Stage("reissuing all certificates with the new CAs", self._switch),
            _Stage("removing the old CAs from the trust bundles", self._finish),
        )
        signing = any(rotation.step() is Step.SIGNING for rotation in self._cas)
        return stages[1:] if signing else stages

    def _begin(self) -> None:
        for rotation in self._cas:
            rotation.begin(self._clock.now())
        self._keys.begin()

    def _switch(self) -> None:
        for rotation in self._cas:
            rotation.switch(self._clock.now())
        self._keys.switch(self._clock.now())

    def _finish(self) -> None:
        for rotation in self._cas:
            if rotation.step() is Step.SIGNING:
                rotation.finish()


def rotate_ca(data_dir: Path, without: Sequence[str]) -> None:
    """Replace the CAs, and wait for the nodes of other machines, except those in `without`. Raises
    CommandError."""
    layout = Layout(data_dir)
    record = require_server(layout)
    require_running(layout)
    if record.has_switch and not record.runs_etcd:
        servers = ask(layout, lambda client: client.list(NODE, label_selector=LABEL_ROLE_CONTROL_PLANE))
        if len(servers.items) > 1:
            raise CommandError(
                "several servers on external etcd cannot rotate their CAs together: remove the others with `kajitori "
                "node remove`, rotate, and let them join again"
            )
    asyncio.run(_rotate(layout, record, without, SystemClock()))


async def _rotate(layout: Layout, record: ClusterRecord, without: Sequence[str], clock: Clock) -> None:
    own = record.node_names
    try:
        client = DirectClient(read_kubeconfig(layout.kubeconfig), clock)
    except KubeconfigError as error:
        raise CommandError(str(error)) from error
    followers = Followers(client, clock, (*own, *without), lambda text: progress(f"   {text}"))
    server = own[0] if own else socket.gethostname()
    try:
        await alone(client, clock, server, lambda: _in_stages(client, layout, record, followers, clock))
    finally:
        await client.close()


async def _in_stages(client: Client, layout: Layout, record: ClusterRecord, followers: Followers, clock: Clock) -> None:
    stages = await take_lead(client, layout, record, clock)
    for left, stage in zip(range(len(stages), 0, -1), stages, strict=True):
        progress(f"{4 - left}/3 {stage.title}")
        await _locked(layout, stage.act)
        await _reissue_own(layout, clock)
        if record.store == ETCD:
            await until_trusted(layout, clock)
        await _retrying(lambda: publish(client, layout.pki), clock)
        servers = await _retrying(lambda: member_names(layout, clock), clock) if record.store == ETCD else ()
        await followers.follow(layout.pki, servers)
        await clock.sleep(TAKEN_UP_S)
    await _retrying(lambda: withdraw(client), clock)


async def take_lead(client: Client, layout: Layout, record: ClusterRecord, clock: Clock) -> Sequence[_Stage]:
    """Stop following other servers, and return the stages that are left.

    The supervisor may be installing the CAs of an interrupted rotation at this moment, so the files are read last. To
    begin again on top of its second stage would add a third CA, which etcd's members cannot verify."""
    await _retrying(lambda: lead(client, record.node_names), clock)
    return await _locked(layout, CARotation(layout.pki, clock).stages)


async def _locked[T](layout: Layout, act: Callable[[], T]) -> T:
    def run() -> T:
        with changing_cas(layout.pki):
            return act()

    return await asyncio.to_thread(run)  # the lease is renewed meanwhile


async def _retrying[T](request: Callable[[], Awaitable[T]], clock: Clock) -> T:
    """Repeat a request that fails: the API server or etcd may be loading new certificates. Raises CommandError."""
    reported, until_s = False, clock.monotonic() + CONTROL_PLANE_TIMEOUT_S
    while True:
        try:
            return await request()
        except (StatusError, Disconnected, CommandError) as error:
            if clock.monotonic() >= until_s:
                raise CommandError(
                    f"the control plane has not responded for {CONTROL_PLANE_TIMEOUT_S:g} s ({error}): see "
                    "`kajitori status`, then run this again to continue the rotation"
                ) from error
            if not reported:
                progress(f"   waiting for the control plane ({error})")
                reported = True
        await clock.sleep(_POLL_S)


async def _reissue_own(layout: Layout, clock: Clock) -> None:
    """Make the supervisor reissue this machine's certificates, and wait for that."""
    if (supervisor := supervisor_of(layout)) is None:
        raise CommandError("the cluster was stopped: start it with `kajitori up`, then run this again")
    os.kill(supervisor, RENEW_NOW)
    until_s = clock.monotonic() + LOCAL_TIMEOUT_S
    wanted = (layout.pki / "ca.crt").read_bytes()
    while clock.monotonic() < until_s:
        with suppress(KubeconfigError):
            if read_kubeconfig(layout.identity(CONTROL_PLANE)).certificate_authority == wanted:
                return
        await clock.sleep(_POLL_S)
    raise CommandError(
        f"this machine's certificates were not reissued: see {layout.log('supervisor')}, then run this again"
    )
