"""Pods that claim devices (dynamic resource allocation, KEP-4381).

Nodes cannot prepare devices yet, so a pod that asks for devices never runs: it waits, and its status says for what.
"""

import random
from collections.abc import Iterator

import numpy as np

from kajitori.api.dynamic_resources import DEVICE_CLASS, RESOURCE_CLAIM
from kajitori.api.meta import Object, ObjectKey, is_deleting
from kajitori.api.resource import Resource
from kajitori.scheduler.framework import (
    Change,
    Cluster,
    Decision,
    Event,
    Filter,
    Filtering,
    PostFilter,
    PreEnqueue,
    Remedy,
    Tracker,
    Unschedulable,
)
from kajitori.scheduler.node_table import Mask
from kajitori.scheduler.pod_view import PodView


class _DeviceEvents(Tracker):
    watches = (RESOURCE_CLAIM, DEVICE_CLASS)

    def object_changed(self, resource: Resource, old: Object | None, new: Object | None) -> Event:
        return Event(Change.DEVICES, "ResourceClaimUpdate")


class DynamicResources(PreEnqueue, Filter, PostFilter):
    name = "DynamicResources"
    trackers = (_DeviceEvents,)
    refusal = "cannot allocate all claims"
    wakes_on = Change.DEVICES | Change.NODE

    def holds_back(self, pod: PodView, cluster: Cluster) -> str:
        """Hold a pod back until the claims that it names exist."""
        for name in _claims_named(pod):
            claim = cluster.objects(RESOURCE_CLAIM).get(ObjectKey(pod.namespace, name))
            if claim is None:
                return f'resourceclaim.resource.k8s.io "{name}" not found'
            if is_deleting(claim):
                return f'resourceclaim "{name}" is being deleted'
        return ""

    def filter(self, pod: PodView, cluster: Cluster) -> Mask | None:
        if not pod.spec.get("resourceClaims"):
            return None
        for name in _claims_named(pod):
            claim = cluster.objects(RESOURCE_CLAIM).get(ObjectKey(pod.namespace, name)) or {}
            for request, device_class in _classes_asked(claim):
                if ObjectKey("", device_class) not in cluster.objects(DEVICE_CLASS):
                    raise Unschedulable(f"request {request}: device class {device_class} does not exist")
        return np.zeros(cluster.nodes.rows, bool)

    def remedy(
        self, pod: PodView, refusal: Decision, cluster: Cluster, profile: Filtering, rng: random.Random
    ) -> Remedy:
        if self.name in refusal.unasked:
            # Upstream's message for a plugin that was not asked before; people search for these words.
            return Remedy("not found", final=True)
        looked = pod.spec.get("resourceClaims") and not refusal.outright
        return Remedy("still not schedulable" if looked else "no new claims to deallocate")


def _claims_named(pod: PodView) -> Iterator[str]:
    """Names of the claims in the pod's specification, and of those that were made for it from templates."""
    made = (pod.document.get("status") or {}).get("resourceClaimStatuses") or ()
    from_templates = {status["name"]: status.get("resourceClaimName") for status in made}
    for claim in pod.spec.get("resourceClaims") or ():
        name = claim.get("resourceClaimName") or from_templates.get(claim["name"])
        if name:
            yield name


def _classes_asked(claim: Object) -> Iterator[tuple[str, str]]:
    """The name of each request or alternative, and the DeviceClass that it asks for."""
    for request in ((claim.get("spec") or {}).get("devices") or {}).get("requests") or ():
        if exactly := request.get("exactly"):
            yield request["name"], exactly.get("deviceClassName", "")
        for alternative in request.get("firstAvailable") or ():
            yield f"{request['name']}/{alternative['name']}", alternative.get("deviceClassName", "")
