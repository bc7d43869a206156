"""The usage of stored objects for each quota, updated with every change.

Otherwise every create would have to add up its whole namespace. Each object's usage is kept by its uid, so that exactly
this amount is subtracted when the object changes or is deleted.
"""

import heapq
from collections.abc import Callable
from typing import NamedTuple

from kajitori.api.kinds import core
from kajitori.api.meta import Object, controller_of, name_of, namespace_of, uid_of
from kajitori.api.objects.resource_claims import extended_claim_owner
from kajitori.api.quota_usage import (
    DEVICE_CLAIMS,
    DEVICE_CLASSES,
    NOTHING,
    Usage,
    ends_s,
    extended_usage,
    falls_under,
    kinds_counted,
    usage_of,
)
from kajitori.api.resource import Resource
from kajitori.apiserver.admission.plugin import PODS, Kind
from kajitori.apiserver.admission.quota_claims import ExtendedClaims
from kajitori.apiserver.admission.quota_subscriptions import Subscriptions
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.kit.clock import Clock
from kajitori.upstream.features import enabled


class Charge(NamedTuple):
    """The usage of one object. `version` is its resourceVersion."""

    version: str
    usage: Usage


class Sum:
    """The total usage of stored objects for one quota."""

    def __init__(self, quota: Object, find_class: Callable[[str], Object | None]) -> None:
        self.quota = quota
        self._find_class = find_class
        self._claims = ExtendedClaims()
        names = quota["spec"].get("hard") or {}
        self.kinds = {kind for name in names for kind in kinds_counted(name)}
        self.used: Usage = dict.fromkeys(names, NOTHING)
        self.charges: dict[str, Charge] = {}
        """Charges by the object's uid."""
        self._uids: dict[tuple[Kind, str], str] = {}
        self._ends: list[tuple[float, str]] = []

    def usage_of(self, kind: Kind, obj: Object, *, coverable: bool = True) -> Usage:
        """The object's usage for this quota. Without `coverable`, a claim is charged in full."""
        usage = usage_of(kind, obj)
        if kind == DEVICE_CLAIMS and enabled("DRAExtendedResource"):
            usage |= extended_usage(obj, self._find_class, self._covered(obj) if coverable else {})
        return {name: amount for name, amount in usage.items() if name in self.used}

    def _covered(self, claim: Object) -> Usage:
        owner = extended_claim_owner(claim)
        is_pod = owner in self.charges and self._uids.get((PODS, (controller_of(claim) or {})["name"])) == owner
        return self.charges[owner].usage if is_pod and self._claims.is_first(claim) else {}

    def put(self, kind: Kind, obj: Object) -> None:
        name = name_of(obj)
        is_same = self._uids.get((kind, name)) == uid_of(obj)  # the name may now belong to another object
        if not is_same or (kind == DEVICE_CLAIMS and self._claims.owner_of(name) != extended_claim_owner(obj)):
            self.drop(kind, name)
        if kind == DEVICE_CLAIMS:
            self._claims.put(obj)
        self._charge(kind, obj)
        self._charge_claim_of(uid_of(obj))

    def _charge_claim_of(self, pod_uid: str) -> None:
        if (claim := self._claims.first_of(pod_uid)) is not None:
            self._charge(DEVICE_CLAIMS, claim)

    def _charge(self, kind: Kind, obj: Object) -> None:
        self._remove(uid_of(obj))
        self._uids[kind, name_of(obj)] = uid_of(obj)
        if falls_under(self.quota, kind, obj) and (usage := self.usage_of(kind, obj)):
            self.charges[uid_of(obj)] = Charge(str(obj["metadata"].get("resourceVersion") or ""), usage)
            for name, amount in usage.items():
                self.used[name] = self.used[name].plus(amount)
            if (at_s := ends_s(kind, obj)) is not None:
                heapq.heappush(self._ends, (at_s, uid_of(obj)))

    def drop(self, kind: Kind, name: str) -> None:
        if (uid := self._uids.pop((kind, name), None)) is not None:
            self._remove(uid)
            self._charge_claim_of(self._claims.drop(name) if kind == DEVICE_CLAIMS else uid)

    def _remove(self, uid: str) -> None:
        charge = self.charges.pop(uid, None)
        if charge is not None:
            for name, amount in charge.usage.items():
                self.used[name] = self.used[name].minus(amount)

    def expire(self, now_s: float) -> None:
        """Stops counting deleted pods whose grace period has passed. They may still exist because their node is
        lost."""
        while self._ends and self._ends[0][0] < now_s:
            _, uid = heapq.heappop(self._ends)
            self._remove(uid)
            self._charge_claim_of(uid)

    @property
    def next_end_s(self) -> float | None:
        return self._ends[0][0] if self._ends else None


class QuotaSums:
    """The usage for all quotas. It only follows kinds that some quota counts."""

    def __init__(self, objects: Objects, clock: Clock, resource_of: Callable[[Kind], Resource | None]) -> None:
        self._objects = objects
        self._clock = clock
        self._resource_of = resource_of
        self._sums: dict[str, dict[str, Sum]] = {}
        self._followed = Subscriptions(objects, self._forget_sums)

    def of(self, quota: Object) -> Sum:
        """The usage for a quota, as of the current cache. It is only computed from scratch if the quota itself has
        changed."""
        self._follow(_QUOTAS, core.RESOURCE_QUOTA)
        sums = self._sums.setdefault(namespace_of(quota), {})
        found = sums.get(name_of(quota))
        if found is None or found.quota["spec"] != quota["spec"]:
            found = sums[name_of(quota)] = self._added_up(quota)
        found.expire(self._clock.now())
        return found

    def stop(self) -> None:
        self._followed.stop()

    def _added_up(self, quota: Object) -> Sum:
        classes = self._resource_of(DEVICE_CLASSES)
        found = Sum(quota, lambda name: self._objects.cached(classes, name) if classes else None)
        if classes and DEVICE_CLAIMS in found.kinds:
            # Claims may then count as another extended resource.
            self._followed.add(DEVICE_CLASSES, classes, lambda *_: self._forget_sums(DEVICE_CLAIMS))
        for kind in found.kinds:
            resource = self._resource_of(kind)
            if resource is not None and resource.namespaced:
                self._follow(kind, resource)
                for obj in self._objects.cached_list(resource, namespace_of(quota)):
                    found.put(kind, obj)
        return found

    def _forget_sums(self, kind: Kind) -> None:
        """The quotas that count this kind are added up again."""
        for sums in self._sums.values():
            for name in [name for name, found in sums.items() if kind in found.kinds]:
                del sums[name]

    def _follow(self, kind: Kind, resource: Resource) -> None:
        if kind in self._followed:
            return

        def changed(event: str, obj: Object) -> None:
            sums = self._sums.get(namespace_of(obj))
            if sums is None:
                return
            if kind == _QUOTAS and event == "DELETED":
                sums.pop(name_of(obj), None)
                if not sums:
                    del self._sums[namespace_of(obj)]
            for found in sums.values():
                if kind not in found.kinds:
                    continue
                if event == "DELETED":
                    found.drop(kind, name_of(obj))
                else:
                    found.put(kind, obj)

        self._followed.add(kind, resource, changed)


_QUOTAS: Kind = ("", core.RESOURCE_QUOTA.plural)
