"""Explains a Service: whether it has an external address, if it asks for one, and ready endpoints."""

from kajitori.api.meta import Object, condition_of, name_of, namespace_of
from kajitori.api.services import LOAD_BALANCER_CONDITION, load_balancer_addresses
from kajitori.client.interface import Client
from kajitori.network.envoy.resources.clusters import Backend
from kajitori.why.explanation import Cause, Explanation
from kajitori.why.reader import Reader
from kajitori.why.services import service_hops

_PORTS_MAX = 5


async def explain_service(client: Client, service: Object) -> Explanation:
    found = Explanation("Service", namespace_of(service), name_of(service))
    reader, spec = Reader(client, found.notes), service["spec"]
    if spec.get("type") == "ExternalName":
        found.ok, found.summary = True, f"is an alias of {spec.get('externalName')}"
        return found
    is_pending = spec.get("type") == "LoadBalancer" and not load_balancer_addresses(service)
    if is_pending:
        found.causes.append(await _pending_cause(service, reader))
    ports = [each["port"] for each in spec.get("ports") or () if each.get("protocol", "TCP") == "TCP"][:_PORTS_MAX]
    if len(ports) < len(spec.get("ports") or ()) or not ports:
        reader.note(f"endpoints are checked only for the first {_PORTS_MAX} TCP ports")
    for port in ports:
        backend = Backend(found.namespace, found.name, str(port))
        for hop in await service_hops(reader, backend, "check that a rule allows the Service's clients"):
            cause = Cause("network", hop.reason, f"{hop.subject}: {hop.message}", hop.fix)
            if hop.state == "unknown":
                reader.note(cause.message)
            elif hop.state == "broken" and cause not in found.causes:
                found.causes.append(cause)
    found.ok = not found.causes
    address = ", ".join(load_balancer_addresses(service)) or spec.get("clusterIP")
    found.summary = "is headless" if address == "None" else f"has the address {address}"
    if is_pending:
        found.summary = "has no external address"
    elif found.causes:
        found.summary += ", but does not reach a pod on every port"
    return found


async def _pending_cause(service: Object, reader: Reader) -> Cause:
    if (condition := condition_of(service, LOAD_BALANCER_CONDITION)) and condition["status"] == "False":
        problem, separator, fix = condition["message"].partition("; ")
        return Cause("network", condition["reason"], problem, fix if separator else "")
    for event in await reader.events(service):
        if event.get("type") == "Warning":
            return Cause("network", event.get("reason") or "Pending", event.get("message") or "")
    fix = "check that a load balancer controller is running"
    if name := service["spec"].get("loadBalancerClass"):
        fix = f"check the controller of the class {name}, or recreate the Service without loadBalancerClass"
    return Cause("network", "Pending", "no controller has assigned an address", fix)
