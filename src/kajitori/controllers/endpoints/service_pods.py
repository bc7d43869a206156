"""Describes a pod as an endpoint of a Service: addresses, conditions, ports. Pure."""

from collections.abc import Iterable

from kajitori.api.meta import Object, is_deleting, labels_of, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects.pods import is_ready, is_sidecar, is_terminal, node_name

ZONE_AWARE = ("PreferClose", "PreferSameZone", "PreferSameNode")


def selects_pods(service: Object) -> bool:
    """Whether the Service's endpoints are derived from pods. For any other Service, the user writes them."""
    return bool(service["spec"].get("selector")) and service["spec"].get("type") != "ExternalName"


def version_of(obj: Object) -> str:
    """Return the object's resourceVersion. It shows that a Service has changed, as Services have no generation."""
    return str(obj["metadata"]["resourceVersion"])


def is_headless(service: Object) -> bool:
    return bool(service["spec"].get("clusterIP") == "None")


def publishes_unready(service: Object) -> bool:
    """Whether the Service lists all its pods as ready."""
    return bool(service["spec"].get("publishNotReadyAddresses"))


def pod_ips(pod: Object) -> list[str]:
    """The pod's addresses, at most one of each family."""
    status = status_of(pod)
    ips = [entry["ip"] for entry in status.get("podIPs") or ()]
    return ips or ([status["podIP"]] if status.get("podIP") else [])


def address_type(ip: str) -> str:
    return "IPv6" if ":" in ip else "IPv4"


def address_types(service: Object) -> list[str]:
    """The Service's address families, the primary one first."""
    return list(service["spec"].get("ipFamilies") or ("IPv4",))


def pod_of(entry: Object) -> str:
    """The name of the pod behind an entry of an EndpointSlice; empty if it names none."""
    return str((entry.get("targetRef") or {}).get("name", ""))


def may_serve(pod: Object) -> bool:
    """Whether a pod appears in slices at all; terminating pods do, marked as such."""
    return not is_terminal(pod) and bool(pod_ips(pod))


def endpoint(service: Object, pod: Object, ip: str, zone: str) -> Object:
    """One entry of an EndpointSlice."""
    ready, is_terminating = is_ready(pod), is_deleting(pod)
    entry: Object = {
        "addresses": [ip],
        "conditions": {
            "ready": publishes_unready(service) or (ready and not is_terminating),
            "serving": ready,
            "terminating": is_terminating,
        },
        "targetRef": {"kind": "Pod", "namespace": namespace_of(pod), "name": name_of(pod), "uid": uid_of(pod)},
    }
    node = node_name(pod)
    if node:
        entry["nodeName"] = node
    if zone:
        entry["zone"] = zone
    if has_hostname(service, pod):
        entry["hostname"] = pod["spec"]["hostname"]
    hints = _hints(service, node, zone)
    if hints and entry["conditions"]["ready"]:
        entry["hints"] = hints
    return entry


def has_hostname(service: Object, pod: Object) -> bool:
    """Whether DNS should resolve the pod's host name under this (headless) Service."""
    return bool(pod["spec"].get("hostname")) and pod["spec"].get("subdomain") == name_of(service)


def _hints(service: Object, node: str, zone: str) -> Object:
    """The nodes and zones that should use an endpoint according to `trafficDistribution` (KEP-2433, KEP-3015)."""
    distribution = service["spec"].get("trafficDistribution")
    hints: Object = {}
    if distribution in ZONE_AWARE and zone:
        hints["forZones"] = [{"name": zone}]
    if distribution == "PreferSameNode" and node:
        hints["forNodes"] = [{"name": node}]
    return hints


def ports(service: Object, pod: Object) -> list[Object]:
    """The Service's ports with this pod's port numbers; a named port that the pod does not have is left out."""
    found = []
    for port in service["spec"].get("ports") or ():
        number = target_port(port, pod)
        if number is None:
            continue
        entry: Object = {"name": port.get("name") or "", "protocol": port.get("protocol") or "TCP", "port": number}
        if port.get("appProtocol"):
            entry["appProtocol"] = port["appProtocol"]
        found.append(entry)
    return found


def target_port(port: Object, pod: Object) -> int | None:
    """The number under which the pod serves a port of a Service; None if it lacks a port of that name."""
    target = port.get("targetPort")
    if target is None or target == 0 or target == "":
        return int(port["port"])
    if isinstance(target, int):
        return target
    protocol = port.get("protocol") or "TCP"
    for container in _port_bearers(pod):
        for candidate in container.get("ports") or ():
            if candidate.get("name") == target and (candidate.get("protocol") or "TCP") == protocol:
                return int(candidate["containerPort"])
    return None


def _port_bearers(pod: Object) -> Iterable[Object]:
    """The containers that run as long as the pod: the main ones and the sidecars."""
    yield from pod["spec"].get("containers") or ()
    yield from (c for c in pod["spec"].get("initContainers") or () if is_sidecar(c))


def matters(new: Object, old: Object) -> bool:
    """Whether a change of a pod can change its endpoint. It must cover every mutable field that is read here."""
    return _facts(new) != _facts(old)


def _facts(pod: Object) -> tuple[object, ...]:
    spec = pod["spec"]
    return (
        labels_of(pod),
        pod_ips(pod),
        is_ready(pod),
        is_terminal(pod),
        is_deleting(pod),
        spec.get("nodeName"),
        spec.get("hostname"),
        spec.get("subdomain"),
    )
