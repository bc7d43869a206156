"""The summary of a Service's pods for its EndpointSlices: which pods have changed, and which slices list them. Pure."""

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from kajitori.api.meta import Object, labels_of, name_of
from kajitori.api.objects.pods import node_name
from kajitori.api.well_known import LABEL_HEADLESS, LABEL_SERVICE_NAME, LABEL_SLICE_MANAGED_BY
from kajitori.controllers.endpoints import slices, topology
from kajitori.controllers.endpoints.service_pods import (
    address_type,
    address_types,
    endpoint,
    is_headless,
    may_serve,
    pod_ips,
    pod_of,
    ports,
    publishes_unready,
)
from kajitori.controllers.endpoints.trigger_times import TriggerTime

MANAGER = "endpointslice-controller.k8s.io"


class _Written(NamedTuple):
    """A slice as the last successful reconcile left it."""

    resource_version: str
    pods: frozenset[str]


class ServiceEndpoints:
    """Plans the slices of one version of a Service. `zone_of` returns a node's zone, or None if the node is gone.

    After a successful reconcile, the slices are right for every pod. So the next plan copies the endpoints of unchanged
    pods from the slices, and ignores the slices that list no changed pod. At first, all pods count as changed.
    """

    def __init__(self, service: Object, zone_of: Callable[[str], str | None]) -> None:
        self._service = service
        self._zone_of = zone_of
        self._changed: dict[str, list[slices.Group]] = {}
        """The endpoints that each changed pod should have: one for each address type, or none."""
        self._written: dict[str, _Written] = {}
        self.trigger_time = TriggerTime()
        self.hints = topology.ZoneHints() if topology.is_wanted(service) else None

    def put(self, pod: Object, now_s: float) -> None:
        self._change(name_of(pod), self._endpoints_of(pod))
        self.trigger_time.put(pod)

    def drop(self, name: str, now_s: float) -> None:
        self._change(name, [])
        self.trigger_time.drop(name)

    def _change(self, name: str, groups: list[slices.Group]) -> None:
        """Record the endpoints that the changed pod `name` should have, one in each of the `groups`."""
        self._changed[name] = groups
        if self.hints is not None:
            self.hints.put(name, {group.address_type: group.endpoints[0] for group in groups})

    def _endpoints_of(self, pod: Object) -> list[slices.Group]:
        """The pod's endpoints, each in a group of its own; none if the pod is not to be listed."""
        service, zone = self._service, self._zone_of(node_name(pod))
        # A pod whose node is gone has not been deleted yet, but traffic cannot reach it.
        is_reachable = zone is not None or publishes_unready(service)
        if not may_serve(pod) or not is_reachable:
            return []
        return [
            slices.Group(address_type(ip), ports(service, pod), [endpoint(service, pod, ip, zone or "")])
            for ip in pod_ips(pod)
            if address_type(ip) in address_types(service)
        ]

    def has_written(self, existing: Iterable[Object]) -> bool:
        """Whether these are exactly the slices that the last successful reconcile left."""
        versions = {name: written.resource_version for name, written in self._written.items()}
        return versions == {name_of(each): each["metadata"]["resourceVersion"] for each in existing}

    def plan(self, existing: Sequence[Object], most: int) -> slices.Plan:
        """Return the writes that bring the `existing` slices up to date.

        `most` is the maximum of endpoints per slice.
        """
        affected_pods = self._changed.keys() | (self.hints.changed if self.hints else set())
        affected: list[Object] = []
        settled: list[Object] = []
        for each in existing:
            written = self._written.get(name_of(each))
            # A slice without endpoints is a placeholder, which the first endpoint replaces.
            is_settled = written is not None and written.pods and written.pods.isdisjoint(affected_pods)
            if is_settled:
                settled.append(each)
            else:
                affected.append(each)
        return slices.plan(self._groups(affected, settled), affected, self._template(), most, settled)

    def _groups(self, affected: Iterable[Object], settled: Iterable[Object]) -> list[slices.Group]:
        """Return the endpoints to distribute, grouped by address type and ports.

        They are those of the changed pods, and the unchanged ones in the `affected` slices. The `settled` slices list
        no changed pod. An address type without any endpoints gets an empty group, for its placeholder slice.
        """
        wanted = [group for name in sorted(self._changed) for group in self._changed[name]]
        for each in affected:
            # Only slices that this summary has written can be trusted. With any other, all pods count as changed.
            if name_of(each) in self._written:
                unchanged = [entry for entry in each.get("endpoints") or () if pod_of(entry) not in self._changed]
                wanted.append(slices.Group(each["addressType"], each.get("ports") or [], unchanged))
        groups = slices.merge(group for group in wanted if group.endpoints)
        if self.hints is not None:
            for group in groups:
                group.endpoints[:] = [self.hints.applied_to(entry, group.address_type) for entry in group.endpoints]
        served = {group.address_type for group in groups} | {each["addressType"] for each in settled}
        return groups + [slices.Group(kind, []) for kind in address_types(self._service) if kind not in served]

    def remember(self, existing: Iterable[Object], todo: slices.Plan, written: Iterable[Object]) -> None:
        """Record that a plan for the `existing` slices has succeeded. `written` are the created and updated ones."""
        # Slices that were right without a write are recorded too.
        unrecorded = [each for each in existing if name_of(each) not in self._written]
        for each in [*unrecorded, *written]:
            pods = frozenset(map(pod_of, each.get("endpoints") or ()))
            self._written[name_of(each)] = _Written(each["metadata"]["resourceVersion"], pods)
        for each in todo.delete:
            del self._written[name_of(each)]
        self._changed.clear()
        if self.hints is not None:
            self.hints.changed.clear()

    def _template(self) -> slices.SliceTemplate:
        service = self._service
        labels = {key: value for key, value in labels_of(service).items() if key != LABEL_HEADLESS}
        labels |= {LABEL_SERVICE_NAME: name_of(service), LABEL_SLICE_MANAGED_BY: MANAGER}
        if is_headless(service):
            labels[LABEL_HEADLESS] = ""
        return slices.SliceTemplate(service, name_of(service), labels)
