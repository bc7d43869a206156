"""Deletes pods whose devices have a NoExecute taint, at once or when their claim's toleration expires (KEP-5055)."""

from collections.abc import Iterable, Iterator

from kajitori.api.kinds.core import POD
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM, RESOURCE_SLICE
from kajitori.api.meta import Object, ObjectKey, is_deleting, key_of, namespace_of, uid_of
from kajitori.api.objects.node_fit import tolerates
from kajitori.api.objects.pods import is_terminal, node_name
from kajitori.api.objects.resource_claims import allocated_devices, allocation_of, consumers_of, is_reserved_for
from kajitori.api.times import parse_timestamp
from kajitori.controllers.context import Context
from kajitori.controllers.controller import WITH_CLAIMS, Controller, Source, mapped
from kajitori.controllers.nodes.eviction import disruption, with_condition
from kajitori.controllers.resource_claims import claims_of

BY_POOL = "device pool"
BY_TAINTED_POOL = "pool with tainted devices"
_REASON = "DeviceTaintManagerEviction"


def eviction_time_s(tolerations: Iterable[Object], taint: Object, seen_s: float) -> float | None:
    """None if the taint is tolerated forever. `seen_s` stands in for a missing `timeAdded`."""
    matching = [each for each in tolerations if each.get("effect") == "NoExecute" and tolerates((each,), taint)]
    if any(each.get("tolerationSeconds") is None for each in matching):
        return None
    added_s = parse_timestamp(taint["timeAdded"]) if taint.get("timeAdded") else seen_s
    return added_s + max(0.0, min((float(each["tolerationSeconds"]) for each in matching), default=0.0))


class DeviceTaintEvictionController(Controller):
    name = "device-taint-eviction-controller"

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.pods = context.informer(POD)
        self.claims = context.informer(RESOURCE_CLAIM)
        self.claims.add_index(BY_POOL, _pools_of_claim)
        self.slices = context.informer(RESOURCE_SLICE)
        self.slices.add_index(BY_POOL, lambda each: [_pool_of_slice(each)])
        self.slices.add_index(BY_TAINTED_POOL, lambda each: [_pool_of_slice(each)] if any(_taints(each)) else [])
        self.events = context.recorder(self.name)
        self._seen_s: dict[ObjectKey, float] = {}
        """Pods that are to be evicted later, with the time when that was first noticed."""

    def sources(self) -> Iterable[Source]:
        return (
            mapped(
                POD, self._if_concerned, changed=lambda new, old: node_name(new) != node_name(old), only=WITH_CLAIMS
            ),
            mapped(RESOURCE_CLAIM, self._pods_of_claim),
            mapped(RESOURCE_SLICE, self._pods_of_slice),
        )

    def _if_concerned(self, pod: Object) -> list[ObjectKey]:
        return [key_of(pod)] if node_name(pod) and claims_of(pod) else []

    def _pods_of_claim(self, claim: Object) -> list[ObjectKey]:
        if not self._seen_s and not any(self.slices.by_index(BY_TAINTED_POOL, p) for p in _pools_of_claim(claim)):
            return []
        return [ObjectKey(namespace_of(claim), consumer["name"]) for consumer in consumers_of(claim)]

    def _pods_of_slice(self, resource_slice: Object) -> list[ObjectKey]:
        claims = self.claims.by_index(BY_POOL, _pool_of_slice(resource_slice))
        return [key for claim in claims for key in self._pods_of_claim(claim)]

    async def reconcile(self, key: ObjectKey) -> float | None:
        pod, now_s = self.pods.get(key), self.clock.now()
        if pod is None or not node_name(pod) or is_deleting(pod) or is_terminal(pod):
            self._seen_s.pop(key, None)
            return None
        due_s = min(self._eviction_times_s(pod, self._seen_s.get(key, now_s)), default=None)
        if due_s is None:
            if self._seen_s.pop(key, None) is not None:
                self.events.event(pod, "Normal", _REASON, "Cancelling deletion")
            return None
        if due_s > now_s:
            self._seen_s.setdefault(key, now_s)
            return due_s - now_s
        message = "Device Taint manager: deleting due to NoExecute taint"
        condition = disruption("DeletionByDeviceTaintManager", message, now_s)
        await self.writes.update_status(POD, pod, with_condition(pod, condition))
        self.events.event(pod, "Normal", _REASON, "Marking for deletion")
        await self.writes.delete(POD, pod)
        self._seen_s.pop(key, None)
        return None

    def _eviction_times_s(self, pod: Object, seen_s: float) -> Iterator[float]:
        for claim in filter(None, map(self.claims.get, claims_of(pod))):
            for result in allocated_devices(allocation_of(claim)) if is_reserved_for(claim, uid_of(pod)) else ():
                for taint in self._taints_of(result):
                    if (due_s := eviction_time_s(result.get("tolerations") or (), taint, seen_s)) is not None:
                        yield due_s

    def _taints_of(self, result: Object) -> Iterator[Object]:
        """Only the newest generation of a pool counts."""
        pool = f"{result['driver']}/{result['pool']}"
        for tainted in self.slices.by_index(BY_TAINTED_POOL, pool):
            if _generation(tainted) == max(map(_generation, self.slices.by_index(BY_POOL, pool))):
                yield from (taint for device, taint in _taints(tainted) if device == result["device"])


def _taints(resource_slice: Object) -> Iterator[tuple[str, Object]]:
    for device in resource_slice["spec"].get("devices") or ():
        yield from ((device["name"], taint) for taint in device.get("taints") or () if taint["effect"] == "NoExecute")


def _generation(resource_slice: Object) -> int:
    return int(resource_slice["spec"]["pool"].get("generation", 0))


def _pool_of_slice(resource_slice: Object) -> str:
    return f"{resource_slice['spec']['driver']}/{resource_slice['spec']['pool']['name']}"


def _pools_of_claim(claim: Object) -> list[str]:
    return list({f"{result['driver']}/{result['pool']}" for result in allocated_devices(allocation_of(claim))})
