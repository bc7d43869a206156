"""The scheduler's writes to ResourceClaims: allocate and reserve before a binding, and undo that."""

import asyncio
import logging
from contextlib import suppress

from kajitori.api.errors import Conflict, NotFound, StatusError
from kajitori.api.kinds.core import POD
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM
from kajitori.api.meta import Object, is_deleting, key_of, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects.resource_claims import FINALIZER, ClaimProblem, allocation_of, as_consumer
from kajitori.api.times import timestamp
from kajitori.client.interface import Disconnected, PatchType
from kajitori.kit.clock import within
from kajitori.scheduler.devices import binding_conditions
from kajitori.scheduler.devices.extended import ExtendedClaim
from kajitori.scheduler.devices.inventory import DeviceInventory
from kajitori.scheduler.devices.pod_claims import PodClaims
from kajitori.scheduler.framework import Handle
from kajitori.scheduler.model.pod_view import PodView

logger = logging.getLogger("kajitori.scheduler")

CONFLICTS_MAX = 5


class ClaimWriter:
    def __init__(self, pod: PodView, handle: Handle) -> None:
        self._pod, self._handle = pod, handle
        self._inventory = handle.cluster.tracker(DeviceInventory)
        self._reserved: list[Object] = []
        self._created: Object | None = None

    async def store(self, claims: PodClaims) -> None:
        """Write the allocations and reservations. Raises ClaimProblem and the client's errors."""
        for claim in claims.claims:
            await self._reserve(claim, claims.allocations.get(uid_of(claim)))
        status = None
        if claims.extended:
            created = await self._create(claims.extended)
            await self._reserve(created, claims.allocations[self._pod.uid])
            status = {"resourceClaimName": name_of(created), "requestMappings": claims.extended.mappings}
        if status != status_of(self._pod.document).get("extendedResourceClaimStatus"):
            patch = {"metadata": {"uid": self._pod.uid}, "status": {"extendedResourceClaimStatus": status}}
            async with self._handle.writes:
                await self._handle.client.patch(POD, self._pod.name, patch, self._pod.namespace, subresource="status")

    @property
    def must_wait(self) -> bool:
        return not all(map(binding_conditions.is_ready, self._reserved))

    async def wait_for_devices(self, timeout_s: float) -> None:
        """Return when all binding conditions are true. Raises ClaimProblem on a failure or after the timeout."""
        clock, changed = self._handle.clock, asyncio.Event()
        keys = {key_of(claim) for claim in self._reserved}
        unsubscribe = self._handle.cache.informer(RESOURCE_CLAIM).subscribe(
            lambda _kind, claim, _old: changed.set() if key_of(claim) in keys else None, existing=False
        )
        try:
            while waiting := [claim for claim in self._latest(timeout_s) if not binding_conditions.is_ready(claim)]:
                changed.clear()
                due_s = min(binding_conditions.deadline_s(each, timeout_s) or clock.now() for each in waiting)
                with suppress(TimeoutError):
                    await within(clock, max(1.0, due_s - clock.now()), changed.wait())
        finally:
            unsubscribe()

    def _latest(self, timeout_s: float) -> list[Object]:
        claims = []
        for reserved in self._reserved:
            claim = self._inventory.claim(key_of(reserved))
            if claim is None or uid_of(claim) != uid_of(reserved) or allocation_of(claim) is None:
                raise ClaimProblem(f"claim {key_of(reserved)} got deallocated elsewhere in the meantime")
            if failure := binding_conditions.failure(claim, timeout_s, self._handle.clock.now()):
                raise ClaimProblem(failure)
            claims.append(claim)
        return claims

    async def undo(self) -> None:
        """Remove the pod's reservations, so that the next attempt may deallocate the claims."""
        try:
            for claim in self._reserved:
                await self._patch_status(claim, {"reservedFor": [{"$patch": "delete", "uid": self._pod.uid}]})
            if self._created is not None:
                await self.delete(self._created)
        except (StatusError, Disconnected) as error:
            logger.info("cannot release the claims of pod %s/%s: %s", self._pod.namespace, self._pod.name, error)

    async def deallocate(self, claim: Object) -> None:
        with suppress(Conflict, NotFound):  # the claim's change requeues the pod
            await self._patch_status(claim, dict.fromkeys(("allocation", "reservedFor", "devices")), if_unchanged=True)

    async def delete(self, claim: Object) -> None:
        with suppress(NotFound):
            await self._patch(claim, {"$deleteFromPrimitiveList/finalizers": [FINALIZER]})
            async with self._handle.writes:
                await self._handle.client.delete(RESOURCE_CLAIM, name_of(claim), namespace_of(claim), uid=uid_of(claim))

    async def _create(self, extended: ExtendedClaim) -> Object:
        metadata = extended.document["metadata"] | {"finalizers": [FINALIZER]}
        placeholder, metadata["generateName"] = metadata.pop("uid"), metadata.pop("name")
        async with self._handle.writes:
            document = extended.document | {"metadata": metadata}
            created = self._created = await self._handle.client.create(RESOURCE_CLAIM, document, self._pod.namespace)
        self._inventory.rename_assumed(placeholder, uid_of(created))
        return created

    async def _reserve(self, claim: Object, allocation: Object | None) -> None:
        consumer = {"reservedFor": [as_consumer(self._pod.document)]}
        if allocation is not None:
            self._reserved.append(await self._allocate(claim, allocation, consumer))
            return
        # Many pods may reserve one claim at once, so the patch has no precondition and its result is checked instead.
        self._reserved.append(await self._patch_status(claim, consumer))
        if allocation_of(self._reserved[-1]) != allocation_of(claim):
            raise ClaimProblem(f"claim {key_of(claim)} got allocated elsewhere in the meantime")

    async def _allocate(self, claim: Object, allocation: Object, consumer: Object) -> Object:
        for conflicts in range(CONFLICTS_MAX):
            if conflicts or FINALIZER not in (claim["metadata"].get("finalizers") or ()):
                claim = await self._patch(claim, {"finalizers": [FINALIZER]})
            if is_deleting(claim) or allocation_of(claim) is not None:
                what = "deleted" if is_deleting(claim) else "allocated elsewhere"
                raise ClaimProblem(f"claim {key_of(claim)} got {what} in the meantime")
            dated = allocation | {"allocationTimestamp": timestamp(self._handle.clock.now())}
            with suppress(Conflict):
                return await self._patch_status(claim, {"allocation": dated} | consumer, if_unchanged=True)
        raise ClaimProblem(f"claim {key_of(claim)} changed {CONFLICTS_MAX} times while it was being allocated")

    async def _patch_status(self, claim: Object, status: Object, *, if_unchanged: bool = False) -> Object:
        metadata = {"resourceVersion": claim["metadata"]["resourceVersion"]} if if_unchanged else {}
        return await self._patch(claim, metadata, status)

    async def _patch(self, claim: Object, metadata: Object, status: Object | None = None) -> Object:
        patch = {"metadata": {"uid": uid_of(claim), **metadata}} | ({"status": status} if status else {})
        async with self._handle.writes:
            written = await self._handle.client.patch(
                RESOURCE_CLAIM,
                name_of(claim),
                patch,
                namespace_of(claim),
                patch_type=PatchType.STRATEGIC,
                subresource="status" if status else "",
            )
        self._inventory.wrote(written)
        return written
