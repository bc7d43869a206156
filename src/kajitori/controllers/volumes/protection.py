"""Keeps objects in use from being deleted, by finalizers: claims that pods use, volumes that are bound, and
VolumeAttributesClasses that either of them names.
"""

from collections.abc import Iterable

from kajitori.api.kinds.core import PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM, POD
from kajitori.api.kinds.storage import VOLUME_ATTRIBUTES_CLASS
from kajitori.api.meta import Object, ObjectKey, is_deleting, name_of, namespace_of, set_condition, spec_of, status_of
from kajitori.api.objects import pod_claims
from kajitori.api.objects.pods import is_terminal, node_name
from kajitori.api.resource import Resource
from kajitori.api.times import timestamp
from kajitori.api.well_known import FINALIZER_PV_PROTECTION, FINALIZER_PVC_PROTECTION, FINALIZER_VAC_PROTECTION
from kajitori.controllers.context import Context
from kajitori.controllers.controller import WITH_CLAIMS, Controller, Source, has_claims, mapped, own
from kajitori.upstream.features import enabled

BY_CLAIM, BY_ATTRIBUTES = "claims of pod", "classes of attributes"
_USED = {
    "type": "Unused",
    "status": "False",
    "reason": "PodUsingPVC",
    "message": "A pod is currently referencing this PVC",
}
_UNUSED = {
    "type": "Unused",
    "status": "True",
    "reason": "NoPodsUsingPVC",
    "message": "No pods are currently referencing this PVC",
}


def claims_of(pod: Object) -> list[ObjectKey]:
    """The claims behind the pod's volumes; an ephemeral volume's claim is named after pod and volume."""
    return [ObjectKey(namespace_of(pod), name) for _, name in pod_claims.claims_of(pod)]


def claim_values(pod: Object) -> list[str]:
    return [str(key) for key in claims_of(pod)]


class Protection(Controller):
    """Keeps `finalizer` on every object of `resource`, and removes it from a deleted one that is no longer `in_use`."""

    resource: Resource
    finalizer: str

    def in_use(self, obj: Object) -> bool:
        raise NotImplementedError

    async def reconcile(self, key: ObjectKey) -> float | None:
        obj = self.context.get(self.resource, key)
        if obj is None:
            return None
        finalizers = list(obj["metadata"].get("finalizers") or ())
        has_finalizer = self.finalizer in finalizers
        if not is_deleting(obj) and not has_finalizer:
            await self._set(obj, [*finalizers, self.finalizer])
        elif is_deleting(obj) and has_finalizer and not self.in_use(obj):
            await self._set(obj, [f for f in finalizers if f != self.finalizer])
        return None

    async def _set(self, obj: Object, finalizers: list[str]) -> None:
        meta = {"finalizers": finalizers or None, "resourceVersion": obj["metadata"]["resourceVersion"]}
        await self.writes.patch(self.resource, obj, {"metadata": meta})


class ClaimProtection(Protection):
    name = "pvc-protection-controller"
    resource = PERSISTENT_VOLUME_CLAIM
    finalizer = FINALIZER_PVC_PROTECTION

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        context.informer(PERSISTENT_VOLUME_CLAIM)
        self.pods = context.informer(POD)
        self.pods.add_index(BY_CLAIM, claim_values, only=has_claims)

    def sources(self) -> Iterable[Source]:
        return (
            own(PERSISTENT_VOLUME_CLAIM),
            mapped(POD, claims_of, changed=lambda new, old: is_terminal(new) != is_terminal(old), only=WITH_CLAIMS),
        )

    async def reconcile(self, key: ObjectKey) -> float | None:
        if enabled("PersistentVolumeClaimUnusedSinceTime"):
            claim = self.context.get(self.resource, key)
            if claim and not is_deleting(claim) and self.finalizer in claim["metadata"].get("finalizers", ()):
                await self._report_use(claim)
        return await super().reconcile(key)

    def in_use(self, obj: Object) -> bool:
        """Whether a pod on a node uses the claim. Other pods do not count: their kubelet will reject the claim."""
        return any(map(node_name, self._users(obj)))

    def _users(self, claim: Object) -> list[Object]:
        users = self.pods.by_index(BY_CLAIM, f"{namespace_of(claim)}/{name_of(claim)}")
        return [pod for pod in users if not is_terminal(pod)]

    async def _report_use(self, claim: Object) -> None:
        """Set the claim's condition Unused, according to whether a pod that has not ended refers to it."""
        status = status_of(claim)
        conditions = [dict(each) for each in status.get("conditions") or ()]
        if set_condition(conditions, _USED if self._users(claim) else _UNUSED, timestamp(self.clock.now())):
            await self.writes.update_status(self.resource, claim, status | {"conditions": conditions})


class VolumeProtection(Protection):
    name = "pv-protection-controller"
    resource = PERSISTENT_VOLUME
    finalizer = FINALIZER_PV_PROTECTION

    def sources(self) -> Iterable[Source]:
        return (own(PERSISTENT_VOLUME),)

    def in_use(self, obj: Object) -> bool:
        return bool(status_of(obj).get("phase") == "Bound")


def attributes_of(holder: Object) -> list[str]:
    """The VolumeAttributesClasses that a claim or volume wants, has, or had before a change that is in progress."""
    spec, status = spec_of(holder), status_of(holder)
    wanted = (status.get("modifyVolumeStatus") or {}).get("targetVolumeAttributesClassName")
    names = (spec.get("volumeAttributesClassName"), status.get("currentVolumeAttributesClassName"), wanted)
    return [name for name in dict.fromkeys(names) if name]


def _attributes_keys(holder: Object) -> list[ObjectKey]:
    return [ObjectKey("", name) for name in attributes_of(holder)]


class AttributesProtection(Protection):
    name = "volumeattributesclass-protection-controller"
    resource = VOLUME_ATTRIBUTES_CLASS
    finalizer = FINALIZER_VAC_PROTECTION

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        context.informer(VOLUME_ATTRIBUTES_CLASS)
        self.holders = [context.informer(resource) for resource in (PERSISTENT_VOLUME_CLAIM, PERSISTENT_VOLUME)]
        for holder in self.holders:
            holder.add_index(BY_ATTRIBUTES, attributes_of)

    def sources(self) -> Iterable[Source]:
        return (
            own(VOLUME_ATTRIBUTES_CLASS),
            *(mapped(resource, _attributes_keys) for resource in (PERSISTENT_VOLUME_CLAIM, PERSISTENT_VOLUME)),
        )

    def in_use(self, obj: Object) -> bool:
        return any(holder.by_index(BY_ATTRIBUTES, name_of(obj)) for holder in self.holders)
