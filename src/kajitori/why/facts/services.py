"""The pods and endpoints of a Service, and the objects that refer to one."""

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from kajitori.api.gateway import kinds as gateway
from kajitori.api.kinds import admissionregistration, apiextensions, apiregistration, core, discovery, networking
from kajitori.api.meta import Object, condition_is, is_deleting, key_of, labels_of, name_of, namespace_of, spec_of
from kajitori.api.objects.pods import is_terminal
from kajitori.api.objects.services import is_endpoint_ready
from kajitori.api.well_known import LABEL_SERVICE_NAME
from kajitori.why.explanation import Ref
from kajitori.why.facts.controllers import is_platform
from kajitori.why.facts.names import closest, stem
from kajitori.why.facts.status import is_healthy
from kajitori.why.kinds import is_a
from kajitori.why.observations import Part
from kajitori.why.repairs import template_of
from kajitori.why.view import Unreadable, View

WEBHOOKS = (
    admissionregistration.VALIDATING_WEBHOOK_CONFIGURATION,
    admissionregistration.MUTATING_WEBHOOK_CONFIGURATION,
)
ROUTES = (gateway.HTTP_ROUTE, gateway.GRPC_ROUTE)
EXTENSIONS = (*WEBHOOKS, apiregistration.API_SERVICE, apiextensions.CUSTOM_RESOURCE_DEFINITION)
"""The kinds that make the API server call a Service."""
FRONTS = (networking.INGRESS, *ROUTES, *EXTENSIONS)
"""The kinds that send requests to Services."""


class Backend(NamedTuple):
    """A reference to a Service. `holder` is the part of the referring object that has its name."""

    namespace: str
    name: str
    port: int | str
    holder: Object


def backends_of(obj: Object) -> Iterator[Backend]:
    spec, namespace = spec_of(obj), namespace_of(obj)
    if is_a(obj, networking.INGRESS):
        for backend in (*(path["backend"] for _, path in paths_of(obj)), spec.get("defaultBackend") or {}):
            # AWS's controller takes the actions of such a backend from an annotation.
            if (each := backend.get("service")) and each["port"].get("name") != "use-annotation":
                yield Backend(namespace, each["name"], each["port"].get("number") or each["port"]["name"], each)
    elif is_a(obj, *ROUTES):
        for each in (each for rule in spec.get("rules") or () for each in rule.get("backendRefs") or ()):
            if not each.get("group") and each.get("kind", "Service") == "Service" and each.get("weight", 1):
                yield Backend(each.get("namespace") or namespace, each["name"], each.get("port", 0), each)
    elif is_a(obj, *EXTENSIONS):
        for config in client_configs(obj):
            if each := config.get("service"):
                yield Backend(each["namespace"], each["name"], each.get("port", 443), each)


def client_configs(extension: Object) -> list[Object]:
    """The parts that may have a `service` and a `caBundle`."""
    spec = spec_of(extension)
    webhooks = [*(extension.get("webhooks") or ()), (spec.get("conversion") or {}).get("webhook") or {}]
    return [spec, *(each.get("clientConfig") or {} for each in webhooks)]


def selector_of(service: Object) -> Object:
    return {} if service["spec"].get("type") == "ExternalName" else service["spec"].get("selector") or {}


def selects(service: Object, obj: Object) -> bool:
    """Whether it selects a pod, or the pods of a workload."""
    selector, is_near = selector_of(service), namespace_of(obj) == namespace_of(service)
    return bool(selector) and is_near and selector.items() <= labels_of(template_of(obj)).items()


async def services_of(obj: Object, view: View) -> list[Object]:
    """Return those that select a pod, or the pods of a workload; none without the permission."""
    return [each for each in await view.some(core.SERVICE, namespace_of(obj)) if selects(each, obj)]


def paths_of(ingress: Object) -> Iterator[tuple[str, Object]]:
    """Yield the paths of all rules, each with its host, which is empty for any."""
    for rule in spec_of(ingress).get("rules") or ():
        for path in (rule.get("http") or {}).get("paths") or ():
            yield rule.get("host", ""), path


async def may_be_unused(service: Object, view: View) -> bool:
    """Distributions, operators and charts create such Services whether or not anything serves or calls them."""
    only_names_pods = not service["spec"].get("ports") and service["spec"].get("type") != "ExternalName"
    if is_platform(service) or only_names_pods or service["metadata"].get("ownerReferences"):
        return True
    with suppress(Unreadable):
        return not await pods_of(service, view) and await _has_serving_twin(service, view)
    return False


async def _has_serving_twin(service: Object, view: View) -> bool:
    """Whether a Service with the same ports has pods that differ in one of several labels, such as their role or
    track. This one is then for replicas or canaries, which come and go."""
    selector, namespace = selector_of(service), namespace_of(service)
    for other in await view.some(core.SERVICE, namespace) if len(selector) > 1 else ():
        if port_numbers(other) == port_numbers(service):
            for pod in (await pods_of(other, view))[:1]:
                if len(selector.items() - labels_of(pod).items()) == 1:
                    return True
    return False


def ports_of(service: Object) -> frozenset[Part]:
    return frozenset(as_part(service, each) for each in service["spec"].get("ports") or ())


def as_part(service: Object, port: Object) -> Part:
    return Part.of_port(Ref.of(service), port["port"], port.get("protocol", "TCP"))


def may_be_unreachable(obj: Object) -> bool:
    """Whether the API server works without the server of this webhook, or has no reason to call it."""
    if is_a(obj, *WEBHOOKS):
        return all(each.get("failurePolicy") == "Ignore" or not each.get("rules") for each in obj.get("webhooks") or ())
    if is_a(obj, apiextensions.CUSTOM_RESOURCE_DEFINITION):
        return len(obj["spec"]["versions"]) == 1
    return is_a(obj, apiregistration.API_SERVICE) and condition_is(obj, "Available")


def likeness(service: Object, workload: Object) -> int:
    """0 unless the Service is probably meant for a workload that it misses. One shared label is too little."""
    selector, labels = selector_of(service), labels_of(template_of(workload))
    unmet = [(key, value) for key, value in selector.items() if labels.get(key) != value]
    is_typo = all(value in labels.values() or closest(value, [labels.get(key, "")]) for key, value in unmet)
    is_typo |= selector.items() <= labels_of(workload).items()  # those of the workload, instead of its pods
    is_namesake = stem(name_of(service)) == stem(name_of(workload))
    return 0 if not unmet else 2 * bool(is_typo) + is_namesake


async def pods_of(service: Object, view: View) -> list[Object]:
    """The selected pods that have not ended, by name."""

    async def read() -> list[Object]:
        selector = selector_of(service)
        pods = await view.labeled(core.POD, namespace_of(service), selector) if selector else []
        return sorted((pod for pod in pods if not is_terminal(pod) and not is_deleting(pod)), key=name_of)

    return await view.once(("pods of", key_of(service)), read)


async def healthy_pods_of(service: Object, view: View) -> list[Object]:
    return [each for each in await pods_of(service, view) if is_healthy(each)]


async def find_dns_service(view: View) -> Object | None:
    """Return the Service of the cluster's DNS, if pods serve it."""
    dns = await view.find(core.SERVICE, "kube-dns", "kube-system")
    return dns if dns and selector_of(dns) else None


async def slices_of(service: Object, view: View) -> list[Object]:
    return await view.labeled(discovery.ENDPOINT_SLICE, namespace_of(service), {LABEL_SERVICE_NAME: name_of(service)})


async def ready_endpoints(service: Object, view: View) -> list[Object]:
    endpoints = (endpoint for each in await slices_of(service, view) for endpoint in each.get("endpoints") or ())
    return [each for each in endpoints if is_endpoint_ready(each)]


def port_of(service: Object, port: int | str, protocol: str = "") -> Object | None:
    ports = (each for each in service["spec"].get("ports") or () if protocol in ("", each.get("protocol", "TCP")))
    return next((each for each in ports if port in (each["port"], each.get("name"))), None)


def port_numbers(service: Object) -> list[int]:
    return list(dict.fromkeys(each["port"] for each in service["spec"].get("ports") or ()))


def intended_port(service: Object, wrong: int | str) -> int | None:
    """The port that a client means: the one with that target port, or the only one."""
    ports = service["spec"].get("ports") or []
    meant = [each for each in ports if each.get("targetPort") == wrong] or ports
    return meant[0]["port"] if len(meant) == 1 else None
