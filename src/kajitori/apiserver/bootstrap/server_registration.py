"""Registers this API server in the cluster, and discovers the other servers.

Each server keeps an identity lease, as upstream's do: it is renewed every ten seconds, and holds for an hour. Two
annotations say where other machines and where pods reach the server. Servers that share a store publish each other
behind the Service `kubernetes`: a server counts as gone when its lease has not changed for `GONE_S` by the clock of the
observer, so that clocks may differ. All servers come to the same result, and write only what differs from it.
"""

import asyncio
import base64
import hashlib
import logging
import math
import random
import uuid
from collections.abc import Callable
from dataclasses import dataclass

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds import core
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.meta import Object, annotations_of, labels_of, name_of, namespace_of
from kajitori.api.times import micro_timestamp, parse_timestamp
from kajitori.api.well_known import LABEL_HOSTNAME
from kajitori.apiserver.bootstrap.apply import content, ensure
from kajitori.apiserver.bootstrap.endpoints import published
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.client.servers import (
    IDENTITY,
    IDENTITY_LABEL,
    NAMESPACE,
    SERVER,
    SERVER_LEASE,
    describe_skew,
    has_expired,
)
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock, within
from kajitori.storage.interface import StorageError

ENDPOINT = "kajitori.io/endpoint"
"""The annotation with the address by which pods reach a server."""
RENEW_S, HOLDS_S, JITTER = 10.0, 3600, 0.04
SOON_S = 2.0
"""The interval while the server's address is not known yet."""
GONE_S = 15.0
COLLECT_S = 3600.0
"""The interval for deleting expired leases."""
LEAVE_S = 3.0
"""The timeout for deregistration; an unresponsive store must not delay the shutdown."""
AGAIN = Backoff(initial_s=0.2, max_s=5.0)

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True, kw_only=True)
class ServerLocation:
    """Where this server is. `server` returns the `HOST:PORT` for other machines, or nothing while it is not known;
    `endpoint` is the address for pods, empty for a server that they cannot reach."""

    hostname: str
    port: int
    endpoint: str
    server: Callable[[], str]


class ServerRegistration:
    """`run` announces this server until cancelled, `leave` takes the announcement back."""

    def __init__(self, objects: Objects, clock: Clock, place: ServerLocation, rng: random.Random | None = None) -> None:
        self._objects = objects
        self._clock = clock
        self._place = place
        self._rng = rng or random.Random()
        self._name = lease_name(place.hostname)
        self._run = uuid.UUID(bytes=self._rng.randbytes(16), version=4)
        self._publishes = objects.shared and bool(place.endpoint)
        self._others: dict[str, tuple[str, float]] = {}
        """The endpoint in each other server's lease, and when the lease last changed."""
        self._renewed: dict[str, float] = {}
        """When each lease last changed, by this machine's clock: that of another server may be wrong."""
        self._changed = asyncio.Event()
        self._holds = False
        self._skewed: set[str] = set()

    async def run(self) -> None:
        failures, renew_s, collect_s = 0, 0.0, self._clock.monotonic() + COLLECT_S
        stop = self._follow() if self._objects.shared else lambda: None
        try:
            while True:
                began_s = self._clock.monotonic()
                try:
                    if began_s >= renew_s:
                        server = self._place.server()
                        await self._renew(server)
                        renew_s = began_s + (RENEW_S if server else SOON_S) * (1 + JITTER * self._rng.random())
                    if self._publishes:
                        await self._publish({self._place.endpoint, *await self._alive()})
                    if began_s >= collect_s:
                        await self._collect()
                        collect_s = began_s + COLLECT_S
                    failures = 0
                except (StatusError, StorageError) as error:
                    failures += 1
                    log.log(
                        logging.WARNING if failures == 2 else logging.DEBUG,
                        "cannot register this API server: %s",
                        error,
                    )
                    await self._clock.sleep(AGAIN.delay_s(failures))
                else:
                    await self._wait(min((renew_s, *(seen_s + GONE_S for _, seen_s in self._others.values()))))
        finally:
            stop()

    @property
    def _holder(self) -> str:
        return f"{self._name}_{self._run}"

    async def leave(self) -> None:
        """Remove this server's address, unless it is the only one: that one may be the first to restart."""
        try:
            await within(self._clock, LEAVE_S, self._leave())
        except (StatusError, StorageError, TimeoutError) as error:
            log.info("cannot delete the lease of this API server, so it stays until it expires: %s", error)

    async def _leave(self) -> None:
        if self._publishes and (others := await self._alive()):
            await self._publish(others)
        try:
            await self._objects.delete(LEASE, self._name, NAMESPACE)
        except NotFound:
            return

    async def _wait(self, until_s: float) -> None:
        try:
            await within(self._clock, max(until_s - self._clock.monotonic(), 0.0), self._changed.wait())
        except TimeoutError:
            return
        self._changed.clear()

    async def _renew(self, server: str) -> None:
        def renewed(lease: Object) -> Object:
            metadata = lease["metadata"]
            found = {SERVER: server, ENDPOINT: self._place.endpoint}
            annotations = {**annotations_of(lease), **{name: value for name, value in found.items() if value}}
            labels = {
                **(metadata.get("labels") or {}),
                IDENTITY_LABEL: IDENTITY,
                LABEL_HOSTNAME: self._place.hostname,
            }
            spec = {
                "holderIdentity": self._holder,
                "leaseDurationSeconds": HOLDS_S,
                "renewTime": micro_timestamp(self._clock.now()),
            }
            return {**lease, "metadata": {**metadata, "labels": labels, "annotations": annotations}, "spec": spec}

        try:
            await self._objects.change(LEASE, self._name, NAMESPACE, renewed)
        except NotFound:
            metadata = {"name": self._name, "namespace": NAMESPACE}
            new = {"apiVersion": LEASE.api_version, "kind": LEASE.kind, "metadata": metadata}
            await self._objects.create(LEASE, renewed(new))
        self._holds = True

    def _follow(self) -> Callable[[], None]:
        """Follow the leases of all servers. One that is there already counts if its server is published or has just
        renewed it; any other, which may be old, from its next renewal."""
        endpoints = self._objects.cached(core.ENDPOINTS, "kubernetes", "default") or {}
        known = {entry["ip"] for subset in endpoints.get("subsets") or () for entry in subset.get("addresses") or ()}
        stop = self._objects.subscribe(LEASE, self._note)
        for name, (endpoint, _) in tuple(self._others.items()):
            lease = self._objects.cached(LEASE, name, NAMESPACE)
            if endpoint not in known and not (lease and self._is_fresh(lease)):
                del self._others[name]
        return stop

    def _is_fresh(self, lease: Object) -> bool:
        renewed = lease["spec"].get("renewTime")
        return bool(renewed) and abs(self._clock.now() - parse_timestamp(renewed)) < GONE_S

    def _note(self, event: str, lease: Object) -> None:
        """A lease has changed. Those of leaders have no endpoint."""
        if namespace_of(lease) != NAMESPACE:
            return
        name, endpoint = name_of(lease), annotations_of(lease).get(ENDPOINT)
        if event == "DELETED":
            self._renewed.pop(name, None)
        else:
            self._renewed[name] = self._clock.monotonic()
        if name == self._name:
            if not self._holds or event == "DELETED" or lease["spec"].get("holderIdentity") == self._holder:
                return
            # Another server's machine has the same host name.
            self._name = lease_name(f"{self._place.hostname}/{self._place.server()}")
            self._holds = False
        if event == "MODIFIED":
            self._compare_clocks(lease)
        if not endpoint:
            return
        before, _ = self._others.get(name, ("", 0.0))
        if event == "DELETED":
            self._others.pop(name, None)
        else:
            self._others[name] = endpoint, self._clock.monotonic()
        if event == "DELETED" or endpoint != before:
            self._changed.set()

    def _compare_clocks(self, lease: Object) -> None:
        """Log once when another server's lease has just been renewed with a time that is not ours."""
        server, renewed = annotations_of(lease).get(SERVER), lease["spec"].get("renewTime")
        if not server or not renewed:
            return
        skew = describe_skew(parse_timestamp(renewed) - self._clock.now())
        if not skew:
            self._skewed.discard(name_of(lease))
        elif name_of(lease) not in self._skewed:
            self._skewed.add(name_of(lease))
            log.warning("server %s: its %s", server, skew)

    async def _alive(self) -> set[str]:
        """The endpoints of the other servers that live. If this process stood still, it first reads their renewals."""
        await self._objects.caught_up()
        since_s = self._clock.monotonic() - GONE_S
        self._others = {name: other for name, other in self._others.items() if other[1] > since_s}
        return {endpoint for endpoint, _ in self._others.values()}

    async def _publish(self, addresses: set[str]) -> None:
        await ensure(self._objects, published(sorted(addresses), self._place.port), content)

    async def _collect(self) -> None:
        """Delete the leases of servers that have not come back."""
        since_s = self._clock.monotonic() - GONE_S
        for lease in list(self._objects.cached_list(LEASE, NAMESPACE)):
            is_identity = labels_of(lease).get(IDENTITY_LABEL) == IDENTITY
            is_renewed = self._renewed.get(name_of(lease), -math.inf) > since_s
            if is_identity and not is_renewed and has_expired(lease, self._clock.now()):
                try:
                    await self._objects.delete(LEASE, name_of(lease), NAMESPACE, uid=lease["metadata"]["uid"])
                except NotFound:
                    continue


def lease_name(hostname: str) -> str:
    """Upstream's name: a hash of the host's name and the kind of server, each with its length before it."""
    parts = (text.encode() for text in (hostname, IDENTITY))
    digest = hashlib.sha256(b"".join(len(part).to_bytes(2, "big") + part for part in parts)).digest()
    return SERVER_LEASE + base64.b32encode(digest[:16]).decode().rstrip("=").lower()
