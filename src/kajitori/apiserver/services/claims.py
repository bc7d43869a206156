"""Claims on cluster IPs and node ports. They are kept in the store, so that several API servers agree who has which.

A claim is an object named for its number: creating it succeeds once, whichever server tries. For an IP it is upstream's
IPAddress (KEP-1880); for a port it is a `ServiceNodePort`, which only this server uses (upstream keeps a bitmap
instead). A claim is made before its Service is written, and released after the Service is deleted. If a server dies
in between, `run` finds the abandoned claim a minute later; it also finds Services without their claims.
"""

import asyncio
import logging
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from ipaddress import ip_address

from kajitori.api.errors import AlreadyExists, Conflict, NotFound, StatusError
from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, labels_of, name_of, namespace_of, uid_of
from kajitori.api.resource import Resource
from kajitori.api.times import parse_timestamp
from kajitori.api.well_known import LABEL_IP_ADDRESS_MANAGED_BY
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.apiserver.worker_group import WorkerGroup
from kajitori.kit.addresses import Address
from kajitori.kit.clock import Clock
from kajitori.storage.interface import StorageError

log = logging.getLogger(__name__)

SERVICE_NODE_PORT = Resource(
    group="", version="v1", kind="ServiceNodePort", plural="servicenodeports", namespaced=False
)
"""Not registered, so not served. It has the `spec.parentRef` of an IPAddress."""

SETTLED_S = 60.0
"""A claim of this age whose Service does not exist is abandoned. The Service of a younger one may be about to be
written."""

_MANAGER = "ipallocator.k8s.io"


@dataclass(frozen=True, slots=True)
class Numbers:
    """The numbers that one Service holds."""

    addresses: frozenset[Address] = frozenset()
    ports: frozenset[int] = frozenset()

    def __sub__(self, other: Numbers) -> Numbers:
        return Numbers(self.addresses - other.addresses, self.ports - other.ports)

    def claims(self) -> Iterator[Claim]:
        for address in self.addresses:
            yield Claim(networking.IP_ADDRESS, address)
        for port in self.ports:
            yield Claim(SERVICE_NODE_PORT, port)


@dataclass(frozen=True, slots=True)
class Claim:
    resource: Resource
    number: int | Address

    @property
    def name(self) -> str:
        return str(self.number)

    def document(self, service: Object) -> Object:
        metadata: Object = {"name": self.name, "labels": {LABEL_IP_ADDRESS_MANAGED_BY: _MANAGER}}
        if not isinstance(self.number, int):
            metadata["labels"]["ipaddress.kubernetes.io/ip-family"] = f"IPv{self.number.version}"
        parent = {"resource": "services", "namespace": namespace_of(service), "name": name_of(service)}
        return {
            "apiVersion": self.resource.api_version,
            "kind": self.resource.kind,
            "metadata": metadata,
            "spec": {"parentRef": parent},
        }


class AlreadyClaimed(Exception):
    """Another Service has claimed the number."""

    def __init__(self, claim: Claim) -> None:
        super().__init__(claim.name)
        self.claim = claim


Holds = Callable[[Object], Numbers]
"""Returns the numbers that a Service holds."""


class ServiceClaims:
    def __init__(self, objects: Objects, clock: Clock, holds: Holds, worker_group: WorkerGroup | None = None) -> None:
        self._objects = objects
        self._clock = clock
        self._holds = holds
        self._changed = asyncio.Event()
        self._changed.set()
        self._returning: dict[Claim, asyncio.Task[None]] = {}
        self._returned_everywhere = (
            worker_group.in_all("claims", self._until_returned) if worker_group is not None else None
        )

    async def take(self, service: Object, numbers: Numbers) -> None:
        """Claims the numbers. Raises AlreadyClaimed if another Service has one; the caller then releases the rest."""
        await asyncio.gather(*(self._take(claim, service) for claim in numbers.claims()))

    async def _take(self, claim: Claim, service: Object) -> None:
        if claim in self._returning:
            await asyncio.wait([self._returning[claim]])
        if await self._create(claim, service):
            return
        if self._returned_everywhere is not None:  # another process may be about to delete this claim
            await self._returned_everywhere(claim.name)
            if await self._create(claim, service):
                return
        if not await self._is_mine(claim, service):
            raise AlreadyClaimed(claim)

    async def _create(self, claim: Claim, service: Object) -> bool:
        try:
            await self._objects.create(claim.resource, claim.document(service))
        except AlreadyExists:
            return False
        return True

    async def _until_returned(self, name: str) -> None:
        if tasks := [task for claim, task in self._returning.items() if claim.name == name]:
            await asyncio.wait(tasks)

    async def _is_mine(self, claim: Claim, service: Object) -> bool:
        """Whether the claim belongs to this Service. An abandoned claim is taken over."""
        try:
            found = await self._objects.get(claim.resource, claim.name)
        except NotFound:
            return False
        if _parent(found) == (namespace_of(service), name_of(service)):
            return True
        if not await self._left_behind(claim, found):
            return False
        await self._delete(claim, found)
        return await self._create(claim, service)

    def give_back(self, service: Object, numbers: Numbers) -> None:
        """Deletes the claims in the background. A request for one of the numbers waits until that is done."""
        for claim in numbers.claims():
            task = asyncio.ensure_future(self._give_back(claim, service, self._returning.get(claim)))
            self._returning[claim] = task
            task.add_done_callback(partial(self._returned, claim))

    def _returned(self, claim: Claim, task: asyncio.Task[None]) -> None:
        if self._returning.get(claim) is task:
            del self._returning[claim]

    async def _give_back(self, claim: Claim, service: Object, before: asyncio.Task[None] | None) -> None:
        if before is not None:
            await asyncio.wait([before])
        try:
            found = await self._objects.get(claim.resource, claim.name)
            # Another Service of this name may hold the number: one created since, or one whose duplicate was rejected.
            if _parent(found) == (namespace_of(service), name_of(service)) and not await self._is_held(claim, found):
                await self._delete(claim, found)
        except NotFound:
            pass
        except (StatusError, StorageError) as error:
            log.warning("%s %s is kept until the next check: %s", claim.resource.kind, claim.name, error)

    async def _left_behind(self, claim: Claim, found: Object) -> bool:
        """Whether the claim is abandoned: an API server made it, long enough ago, and its Service does not hold the
        number."""
        if labels_of(found).get(LABEL_IP_ADDRESS_MANAGED_BY) != _MANAGER:
            return False
        age_s = self._clock.now() - parse_timestamp(found["metadata"]["creationTimestamp"])
        return age_s >= SETTLED_S and not await self._is_held(claim, found)

    async def _is_held(self, claim: Claim, found: Object) -> bool:
        """Whether the Service that the claim names holds the number, according to the store."""
        namespace, name = _parent(found)
        try:
            service = await self._objects.get(core.SERVICE, name, namespace)
        except NotFound:
            return False
        return claim in self._holds(service).claims()

    async def _delete(self, claim: Claim, found: Object) -> None:
        try:
            await self._objects.delete(claim.resource, claim.name, uid=uid_of(found))
        except NotFound, Conflict:
            return

    async def run(self) -> None:
        """Restores missing claims and deletes abandoned ones. Sleeps while no Service and no claim changes."""
        stops = [self._objects.subscribe(r, self._note) for r in (core.SERVICE, *_CLAIMED)]
        try:
            while True:
                await self._changed.wait()
                self._changed.clear()
                try:
                    await self._settle()
                except (StatusError, StorageError) as error:
                    log.warning("cannot check cluster IPs and node ports; retrying later: %s", error)
                    self._changed.set()
                await self._clock.sleep(SETTLED_S)
        finally:
            for stop in stops:
                stop()

    def _note(self, event: str, obj: Object) -> None:
        self._changed.set()

    async def _settle(self) -> None:
        held = {
            claim: service
            for service in self._objects.cached_list(core.SERVICE)
            for claim in self._holds(service).claims()
        }
        found = {claim: obj for resource in _CLAIMED for claim, obj in self._present(resource)}
        for claim in held.keys() - found.keys():
            await self._restore(claim, held[claim])
        for claim in found.keys() - held.keys():
            if await self._left_behind(claim, found[claim]):
                await self._delete(claim, found[claim])
            else:
                self._changed.set()  # the claim may only be young: check again

    def _present(self, resource: Resource) -> Iterator[tuple[Claim, Object]]:
        """The claims that an API server could have made."""
        for obj in self._objects.cached_list(resource):
            if labels_of(obj).get(LABEL_IP_ADDRESS_MANAGED_BY) == _MANAGER:
                name = name_of(obj)
                yield Claim(resource, ip_address(name) if resource is networking.IP_ADDRESS else int(name)), obj

    async def _restore(self, claim: Claim, service: Object) -> None:
        try:
            current = await self._objects.get(core.SERVICE, name_of(service), namespace_of(service))
            if claim in self._holds(current).claims():
                await self._take(claim, current)
        except NotFound:
            return
        except AlreadyClaimed:
            log.warning(
                "%s is used by Service %s/%s and reserved for another Service: change one of them",
                *_words(claim, service),
            )


_CLAIMED: tuple[Resource, ...] = (networking.IP_ADDRESS, SERVICE_NODE_PORT)


def _parent(claim: Object) -> tuple[str, str]:
    parent = claim["spec"].get("parentRef") or {}
    return parent.get("namespace") or "", parent.get("name") or ""


def _words(claim: Claim, service: Object) -> tuple[str, str, str]:
    return claim.name, namespace_of(service), name_of(service)
