"""Tracks which other machines have adopted the cluster's new CAs.

A server writes the fingerprint of the CAs into the annotation WANTED of their Nodes. A machine that sees
another one than its own renews its certificates, and notes in FOLLOWED which CAs it uses.
"""

import asyncio
import hashlib
import math
import os
from collections.abc import Callable, Collection, Mapping
from pathlib import Path

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object, annotations_of, condition_is, labels_of, name_of
from kajitori.api.objects.machines import SIMULATED, SIMULATED_PREFIX
from kajitori.apiserver.authn.rotation import STORE_CA
from kajitori.client.cache import Cache
from kajitori.client.interface import Client, Disconnected, WatchEventType
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import supervisor_of
from kajitori.cluster.host.processes import RENEW_NOW
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError

WANTED, FOLLOWED = "kajitori.io/authorities-wanted", "kajitori.io/authorities"
POLL_S = 1.0
STALL_LIMIT_S = 1800.0
"""Long enough to start or upgrade a machine that the rotation waits for."""


def fingerprint(pki: Path) -> str:
    """The fingerprint of the CAs that a machine trusts."""
    return fingerprint_of((pki / "ca.crt").read_bytes())


def fingerprints(pki: Path) -> tuple[str, ...]:
    """Those by which this machine counts as one that has followed. That of a server comes first, and covers the
    CA of the embedded etcd too; a worker has only the other one."""
    common = fingerprint(pki)
    try:
        return fingerprint_of((pki / "ca.crt").read_bytes() + (pki / f"{STORE_CA}.crt").read_bytes()), common
    except FileNotFoundError:
        return (common,)


def fingerprint_of(cas: bytes) -> str:
    """It depends on their order, because the first one signs."""
    return hashlib.sha256(cas).hexdigest()[:16]


async def annotate(client: Client, node: str, annotation: str, value: str | None) -> None:
    """None removes the annotation. Raises StatusError, Disconnected."""
    await client.patch(NODE, node, {"metadata": {"annotations": {annotation: value}}})


async def wanted_of(client: Client, node: str) -> str:
    """The fingerprint that a server wants of a node; empty without one. Raises StatusError, Disconnected."""
    try:
        return annotations_of(await client.get(NODE, node)).get(WANTED, "")
    except NotFound:
        return ""


async def lead(client: Client, nodes: Collection[str]) -> None:
    """This machine, which has these nodes, is about to change its CAs. It would take the change back if it
    still followed what another server wanted earlier. Raises StatusError, Disconnected."""
    for node in nodes:
        if await wanted_of(client, node):
            await client.patch(NODE, node, {"metadata": {"annotations": {WANTED: None, FOLLOWED: None}}})


async def follow_servers(cache: Cache, layout: Layout, node: str) -> None:
    """Let the supervisor renew the certificates of this machine whenever a server wants other CAs."""
    reported = ""

    def on_change(_kind: WatchEventType, found: Object, _old: Object | None) -> None:
        nonlocal reported
        annotations, supervisor = annotations_of(found), supervisor_of(layout)
        wanted = annotations.get(WANTED, "")
        # A machine that has the CAs already, because it led an earlier attempt, still has to say so.
        if wanted in ("", reported, annotations.get(FOLLOWED)):
            return
        if supervisor:
            reported = wanted
            os.kill(supervisor, RENEW_NOW)

    unsubscribe = cache.informer(NODE, field_selector=f"metadata.name={node}").subscribe(on_change)
    try:
        await asyncio.Event().wait()
    finally:
        unsubscribe()


class Followers:
    """The nodes of other machines. `without` are names of nodes that need not follow; `report` shows progress."""

    def __init__(self, client: Client, clock: Clock, without: Collection[str], report: Callable[[str], None]) -> None:
        self._client = client
        self._clock = clock
        self._without = without
        self._report = report

    async def follow(self, pki: Path, servers: Collection[str] = ()) -> None:
        """Return when each of them uses the CAs in `pki`. `servers` are the nodes that have a member of the
        cluster's etcd. Raises CommandError if no node has followed for a long time."""
        reported, fewest, deadline_s = "", math.inf, self._clock.monotonic() + STALL_LIMIT_S
        of_servers, common = fingerprints(pki)[0], fingerprint(pki)
        while True:
            try:
                waiting = await self._waiting(dict.fromkeys(servers, of_servers), common)
            except (StatusError, Disconnected) as error:  # the API server is about to use other certificates itself
                waiting = [f"the API server ({error})"]
            else:
                if len(waiting) < fewest:
                    fewest, deadline_s = len(waiting), self._clock.monotonic() + STALL_LIMIT_S
            if not waiting:
                return
            if (now := f"waiting for {', '.join(waiting)}") != reported:
                self._report(now)
                reported = now
            if self._clock.monotonic() > deadline_s:
                raise CommandError(
                    f"gave up after {STALL_LIMIT_S:.0f} s of {now}; run this again to continue the rotation"
                )
            await self._clock.sleep(POLL_S)

    async def _waiting(self, servers: Mapping[str, str], common: str) -> list[str]:
        """The nodes that do not have the new CAs yet; each is notified. Servers are notified one at a time, because
        their etcd members restart."""
        found, server_reported = [], False
        for node in (await self._client.list(NODE)).items:
            name, followed = name_of(node), annotations_of(node).get(FOLLOWED)
            wanted = servers.get(name, common)
            is_simulated = name.startswith(SIMULATED_PREFIX) or SIMULATED in labels_of(node)
            if name in self._without or is_simulated or followed == wanted:
                continue
            if annotations_of(node).get(WANTED) != wanted and not (name in servers and server_reported):
                try:
                    await annotate(self._client, name, WANTED, wanted)
                except NotFound:
                    continue
            server_reported = server_reported or name in servers
            found.append(_described(node))
        return found


def _described(node: Object) -> str:
    if condition_is(node, "Ready"):
        return name_of(node)
    return f"{name_of(node)}, which is not Ready: start it, or pass `--without {name_of(node)}` and join it again later"
