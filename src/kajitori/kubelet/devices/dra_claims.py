"""Prepares a ResourceClaim for the first pod that uses it on this node, and unprepares it after the last one."""

import asyncio
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from kajitori.api.meta import Object, key_of, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects.resource_claims import ClaimProblem, allocated_devices, allocation_of, claim_references
from kajitori.client.interface import Client
from kajitori.client.resource_claims import fetch_claims
from kajitori.kubelet.devices.checkpoint import Checkpoint
from kajitori.kubelet.devices.dra_drivers import DraDrivers
from kajitori.kubelet.devices.edits import DeviceProblem


class ClaimUse(NamedTuple):
    """The devices that a container gets from one claim."""

    status_name: str
    """The name in `allocatedResourcesStatus`."""
    claim: str
    devices: list[Object]
    """Each has `driver`, `pool`, `device`, `shareID`, `requests` and `cdi`."""


class DraClaims:
    """The checkpoint has a record per `namespace/name`: `uid`, `drivers`, `pods`, and `devices` once prepared.

    A record is written before a driver is called, so a claim is unprepared even if the agent dies during the call.
    """

    def __init__(self, client: Client, drivers: DraDrivers, checkpoint: Checkpoint) -> None:
        self._client, self._drivers, self._checkpoint = client, drivers, checkpoint
        self._prepared: set[str] = set()
        """Not persisted: a reboot loses the drivers' work, and preparing is idempotent."""
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    def pods(self) -> set[str]:
        return {uid for record in self._checkpoint.entries.values() for uid in record["pods"]}

    def is_prepared(self, pod: Object) -> bool:
        records = (self._record(pod, reference.name) for reference in claim_references(pod))
        return all(record and "devices" in record for record in records)

    def _record(self, pod: Object, claim: str | None) -> Object | None:
        record: Object | None = self._checkpoint.entries.get(f"{namespace_of(pod)}/{claim}")
        return record if record and uid_of(pod) in record["pods"] else None

    def uses(self, pod: Object, container: Object) -> Iterator[ClaimUse]:
        names = {reference.entry: reference.name for reference in claim_references(pod)}
        asked = [
            (f"claim:{each['name']}/{each.get('request', '')}".rstrip("/"), each["name"], each.get("request"))
            for each in (container.get("resources") or {}).get("claims") or ()
        ]
        mappings = (status_of(pod).get("extendedResourceClaimStatus") or {}).get("requestMappings") or ()
        asked += [("", "", each["requestName"]) for each in mappings if each["containerName"] == container["name"]]
        for status_name, entry, request in asked:
            if (name := names.get(entry)) and (record := self._record(pod, name)):
                yield ClaimUse(status_name, name, [d for d in record.get("devices", ()) if _serves(d, request)])

    async def prepare(self, pod: Object) -> None:
        """Raises DeviceProblem."""
        try:
            claims = {str(key_of(claim)): claim for claim in await fetch_claims(self._client, pod)}
        except ClaimProblem as problem:
            raise DeviceProblem(str(problem)) from None
        async with self._locked(claims):
            records = {key: self._with_pod(claim, uid_of(pod)) for key, claim in claims.items()}
            pending = {key: record for key, record in records.items() if key not in self._prepared}
            for driver in _drivers_of(pending):
                self._drivers.check(driver)
            for key, record in records.items():
                self._checkpoint.put(key, record)
            devices: dict[str, list[Object]] = {key: [] for key in pending}
            for driver in _drivers_of(pending):
                for key, result in (await self._call(driver, "NodePrepareResources", pending)).items():
                    devices[key] += [_device(driver, each) for each in result.devices]
            for key, record in pending.items():
                self._checkpoint.put(key, record | {"devices": devices[key]})
                self._prepared.add(key)

    def _with_pod(self, claim: Object, pod_uid: str) -> Object:
        drivers = sorted({each["driver"] for each in allocated_devices(allocation_of(claim))})
        allocated = [[each["pool"], each["device"]] for each in allocated_devices(allocation_of(claim))]
        new = {"uid": uid_of(claim), "drivers": drivers, "allocated": allocated, "pods": []}
        record: Object = self._checkpoint.entries.get(str(key_of(claim)), new)
        if record["uid"] != new["uid"]:
            old = f"old ResourceClaim with same name {name_of(claim)} and different UID {record['uid']}"
            raise DeviceProblem(f"{old} still exists (previous pod force-deleted?!)")
        if any(record[name] != new[name] for name in ("drivers", "allocated")):
            earlier = f"an earlier allocation of ResourceClaim {name_of(claim)}"
            raise DeviceProblem(f"{earlier} is still prepared, for a pod that was probably force-deleted")
        return record | {"pods": sorted({*record["pods"], pod_uid})}

    async def release(self, pod_uid: str) -> None:
        """Raises DeviceProblem; the pod then keeps the claims that were not unprepared."""
        keys = [key for key, record in self._checkpoint.entries.items() if pod_uid in record["pods"]]
        async with self._locked(keys):
            last = {}
            for key in keys:
                record = self._checkpoint.entries.get(key)
                if record and (others := [uid for uid in record["pods"] if uid != pod_uid]):
                    self._checkpoint.put(key, record | {"pods": others})
                elif record:
                    last[key] = record
            self._prepared -= last.keys()
            for driver in _drivers_of(last):
                await self._call(driver, "NodeUnprepareResources", last)
            for key in last:
                self._checkpoint.put(key, None)

    async def _call(self, driver: str, method: str, records: Mapping[str, Object]) -> dict[str, Any]:
        """One call for all claims that involve the driver. Returns their results."""
        from kajitori.kubelet.devices.api import dra_pb2 as pb

        claims = {
            key: pb.Claim(namespace=key.partition("/")[0], name=key.partition("/")[2], uid=record["uid"])
            for key, record in records.items()
            if driver in record["drivers"]
        }
        kind: Any = pb.PrepareResponse if method == "NodePrepareResources" else pb.UnprepareResponse
        results = (await self._drivers.call(driver, method, pb.ClaimsRequest(claims=claims.values()), kind)).claims
        for claim in claims.values():
            if error := results[claim.uid].error if claim.uid in results else "the driver returned no result":
                raise DeviceProblem(f"{method} failed for ResourceClaim {claim.name}: {error}")
        return {key: results[claim.uid] for key, claim in claims.items()}

    @asynccontextmanager
    async def _locked(self, keys: Iterable[str]) -> AsyncIterator[None]:
        async with AsyncExitStack() as stack:
            for key in sorted(keys):
                await stack.enter_async_context(self._locks.setdefault(key, asyncio.Lock()))
            yield


def _drivers_of(records: Mapping[str, Object]) -> Sequence[str]:
    return sorted({driver for record in records.values() for driver in record["drivers"]})


def _serves(device: Object, request: str | None) -> bool:
    """A device without request names serves all requests. Drivers may name a subrequest."""
    return not request or not device["requests"] or any(n.partition("/")[0] == request for n in device["requests"])


def _device(driver: str, prepared: Any) -> Object:
    return {
        "driver": driver,
        "pool": prepared.pool_name,
        "device": prepared.device_name,
        "shareID": prepared.share_id,
        "requests": list(prepared.request_names),
        "cdi": list(prepared.cdi_device_ids),
    }
