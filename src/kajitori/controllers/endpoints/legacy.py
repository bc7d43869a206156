"""Maintains Endpoints, the older form with one object for each Service, which some clients still read."""

from collections.abc import Iterable

import orjson

from kajitori.api.kinds.core import ENDPOINTS, POD, SERVICE
from kajitori.api.meta import (
    Object,
    ObjectKey,
    annotations_of,
    is_deleting,
    key_of,
    labels_of,
    name_of,
    namespace_of,
    uid_of,
)
from kajitori.api.objects.pods import is_ready, node_name
from kajitori.api.well_known import LABEL_ENDPOINTS_MANAGED_BY, LABEL_HEADLESS
from kajitori.controllers.context import Context
from kajitori.controllers.controller import Controller, Source, mapped, own
from kajitori.controllers.endpoints.service_pods import (
    address_type,
    address_types,
    has_hostname,
    is_headless,
    matters,
    may_serve,
    pod_ips,
    ports,
    publishes_unready,
)
from kajitori.controllers.endpoints.trigger_times import TriggerTimes, stamp
from kajitori.controllers.label_matches import Selectors, label_set_of, selected_pods

MANAGER = "endpoint-controller"
OVER_CAPACITY = "endpoints.kubernetes.io/over-capacity"
ADDRESSES_MAX = 1000


class EndpointsController(Controller):
    name = "endpoint-controller"

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.services = context.informer(SERVICE)
        self.pods = context.informer(POD)
        self.endpoints = context.informer(ENDPOINTS)
        self._selectors = Selectors(self.services, label_set_of)
        self._times = TriggerTimes()

    def sources(self) -> Iterable[Source]:
        return (
            own(SERVICE, changed=lambda new, old: new["spec"] != old["spec"] or labels_of(new) != labels_of(old)),
            mapped(POD, self._selectors.matching, changed=matters, only=self.services.beside()),
            mapped(ENDPOINTS, self._mine),
        )

    def _mine(self, endpoints: Object) -> list[ObjectKey]:
        """Endpoints with a Service, and this controller's leftovers; none that a user wrote ahead of the Service."""
        key = key_of(endpoints)
        ours = labels_of(endpoints).get(LABEL_ENDPOINTS_MANAGED_BY) == MANAGER
        return [key] if ours or self.services.get(key) is not None else []

    async def reconcile(self, key: ObjectKey) -> float | None:
        service, present = self.services.get(key), self.endpoints.get(key)
        if service is None:
            self._times.forget(key)
            if present is not None:
                await self.writes.delete(ENDPOINTS, present)
            return None
        if not service["spec"].get("selector") or service["spec"].get("type") == "ExternalName":
            return None
        pods = selected_pods(self.pods, key.namespace, label_set_of(service))
        wanted, time = make_endpoints(service, list(filter(may_serve, pods)), present), self._times.of(service, pods)
        if wanted == present:
            return None
        wanted = {**wanted, "metadata": stamp(wanted["metadata"], time)}
        if present is not None:
            await self.writes.update(ENDPOINTS, wanted)
        elif not is_deleting(service):
            await self.writes.create(ENDPOINTS, wanted)
        return None


def make_endpoints(service: Object, pods: list[Object], present: Object | None) -> Object:
    """The Endpoints that the Service should have. They contain only the Service's first address family."""
    family = address_types(service)[0]
    labels = {key: value for key, value in labels_of(service).items() if key != LABEL_HEADLESS}
    labels[LABEL_ENDPOINTS_MANAGED_BY] = MANAGER
    if is_headless(service):
        labels[LABEL_HEADLESS] = ""
    annotations = {k: v for k, v in (annotations_of(present) if present else {}).items() if k != OVER_CAPACITY}
    entries = _entries(service, pods, family)
    if len(entries) > ADDRESSES_MAX:
        annotations[OVER_CAPACITY] = "truncated"
        entries = sorted(entries, key=lambda entry: not entry[1])[:ADDRESSES_MAX]
    metadata: Object = {"name": name_of(service), "namespace": namespace_of(service)}
    if present is not None:
        metadata = {**present["metadata"]}
    metadata["labels"] = labels
    if annotations:
        metadata["annotations"] = annotations
    else:
        metadata.pop("annotations", None)
    wanted: Object = {**(present or {}), "apiVersion": "v1", "kind": "Endpoints", "metadata": metadata}
    subsets = _subsets(entries)
    if subsets:
        wanted["subsets"] = subsets
    else:
        wanted.pop("subsets", None)
    return wanted


def _entries(service: Object, pods: list[Object], family: str) -> list[tuple[Object, bool, list[Object]]]:
    """Triples of an address, whether it is ready, and its ports."""
    entries = []
    unready_too = publishes_unready(service)
    for pod in sorted(pods, key=name_of):
        ip = next((ip for ip in pod_ips(pod) if address_type(ip) == family), None)
        if ip is None or (is_deleting(pod) and not unready_too):
            continue
        address: Object = {
            "ip": ip,
            "targetRef": {"kind": "Pod", "namespace": namespace_of(pod), "name": name_of(pod), "uid": uid_of(pod)},
        }
        if node_name(pod):
            address["nodeName"] = node_name(pod)
        if has_hostname(service, pod):
            address["hostname"] = pod["spec"]["hostname"]
        served = [{k: v for k, v in port.items() if k != "name" or v} for port in ports(service, pod)]
        if served or is_headless(service):
            entries.append((address, unready_too or is_ready(pod), served))
    return entries


def _subsets(entries: list[tuple[Object, bool, list[Object]]]) -> list[Object]:
    """Groups addresses with equal ports into subsets, all in a fixed order, so that equal content compares as equal."""
    by_ports: dict[bytes, Object] = {}
    for address, ready, served in entries:
        served = sorted(served, key=lambda port: (port.get("name", ""), port["protocol"], port["port"]))
        subset = by_ports.setdefault(orjson.dumps(served), {"ports": served} if served else {})
        subset.setdefault("addresses" if ready else "notReadyAddresses", []).append(address)
    for subset in by_ports.values():
        for field in ("addresses", "notReadyAddresses"):
            if field in subset:
                subset[field].sort(key=lambda address: (address["ip"], address["targetRef"]["uid"]))
    return [by_ports[key] for key in sorted(by_ports)]
