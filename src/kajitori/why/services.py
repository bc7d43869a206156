"""Follows a port of a Service to its endpoints and pods."""

from collections.abc import Sequence
from dataclasses import replace
from enum import Enum, auto

from kajitori.api.kinds import core, discovery, networking
from kajitori.api.meta import Object, ObjectKey, is_deleting, key_of, name_of, spec_of
from kajitori.api.objects.pods import is_ready, is_terminal, phase
from kajitori.api.well_known import LABEL_SERVICE_NAME
from kajitori.kit.translations import Message
from kajitori.network.envoy.resources.clusters import Backend, Upstream, find_upstream, ready_addresses
from kajitori.network.policy.documents import Direction
from kajitori.why.explanation import Ref
from kajitori.why.facts.containers import declared_ports, pod_ips
from kajitori.why.facts.names import listed, namespaces_with
from kajitori.why.hops import hop, place_of
from kajitori.why.ingress_policies import ingress_hops
from kajitori.why.observations import Observation, Part
from kajitori.why.policies import End, policy_hop
from kajitori.why.view import Unreadable, View

_PODS_MAX = 3
_WORST_FIRST = (
    "isolated_from_proxy",
    "isolated_from_proxy/unsure",
    "isolated_from_some",
    "unreadable_labels",
    "allowed",
)


class Sender(Enum):
    """Who sends a request to a Service. Only the address of the built-in proxy is known."""

    POD = auto()
    BUILT_IN_PROXY = auto()
    OTHER_PROXY = auto()


class _Unread(Exception):
    def __init__(self, key: ObjectKey) -> None:
        self.key = key


async def service_hops(view: View, backend: Backend, sender: Sender) -> list[Observation]:
    key = ObjectKey(backend.namespace, backend.service)
    services: dict[ObjectKey, Object | None] = {}

    def service_at(wanted: ObjectKey) -> Object | None:
        if wanted not in services:
            raise _Unread(wanted)
        return services[wanted]

    domain = await view.cluster_domain()
    while True:  # an ExternalName may lead to a few more Services
        try:
            upstream = find_upstream(backend, service_at, domain=domain)
            break
        except _Unread as unread:
            try:
                services[unread.key] = await view.get(core.SERVICE, unread.key.name, unread.key.namespace)
            except Unreadable as error:
                view.note_denial(error)
                return [hop("unreadable_service", Ref.to(core.SERVICE, unread.key.name, unread.key.namespace))]
    at = Ref.to(core.SERVICE, key.name, key.namespace)
    if (service := services[key]) is None:
        others = await namespaces_with(view, core.SERVICE, at.name)
        return [hop("service_elsewhere", at, others=listed(others)) if others else hop("no_service", at)]
    if isinstance(upstream, str):
        ports = ", ".join(str(each["port"]) for each in spec_of(service).get("ports") or ())
        return [hop("no_port" if ports else "no_ports", at, problem=upstream, ports=ports)]
    if upstream.external:
        return [hop("external_name", at, external=upstream.external)]

    spec = (services[upstream.key] or {})["spec"]
    target = upstream.fixed_port or next(
        each.get("targetPort") or each["port"]
        for each in spec["ports"]
        if (each.get("name") or "") == upstream.port_name
    )
    selector = ",".join(f"{name}={value}" for name, value in (spec.get("selector") or {}).items())
    at = Ref.to(core.SERVICE, upstream.key.name, upstream.key.namespace)
    parts = Part.of_port(at, upstream.number), Part.of_endpoints(at)
    case = "port_of_selector" if selector else "port_of_slices"
    first = hop(case, at, *parts, number=upstream.number, target=target, selector=selector)
    return [first, *await _endpoint_hops(view, upstream, selector, target, sender)]


async def _endpoint_hops(
    view: View, upstream: Upstream, selector: str, target: int | str, sender: Sender
) -> list[Observation]:
    namespace, name = upstream.key
    slices = await view.if_allowed(discovery.ENDPOINT_SLICE, namespace, f"{LABEL_SERVICE_NAME}={name}")
    if slices is None:
        return [hop("unreadable_slices", Ref.to(discovery.ENDPOINT_SLICE, "", namespace))]
    ready = dict(ready_addresses(upstream, slices))
    pods = await view.if_allowed(core.POD, namespace, selector) if selector else None
    pods = pods and [pod for pod in pods if not is_terminal(pod)]
    shown = max(slices, key=lambda each: len(list(ready_addresses(upstream, [each]))), default=None)
    at = Ref.to(discovery.ENDPOINT_SLICE, name_of(shown) if shown else "", namespace)

    if not ready:
        if not selector:
            return [hop("no_selector", at)]
        if pods == []:
            return [hop("no_pods", at, selector=selector)]
        return [hop("no_endpoints", at), *(_unserved(pod, target) for pod in (pods or ())[:_PODS_MAX])]

    serving = [(pod, ready[ip]) for pod in pods or () for ip in pod_ips(pod)[:2] if ip in ready]
    serving = list({key_of(pod): (pod, port) for pod, port in serving}.values())
    others = len(pods or ()) - len(serving)
    hops = [hop("some_ready" if others else "all_ready", at, count=len(ready), others=others)]
    if serving:
        hops += await _policy_hops(view, serving, sender)
    return hops + [_served(view, pod, port) for pod, port in serving[:_PODS_MAX]]


async def pod_hops(view: View, pod: Object, port: int, sender: Sender) -> list[Observation]:
    """Return the hops of a request that passes no Service."""
    if not is_ready(pod):
        return [hop_to_pod("not_ready/direct", pod)]
    return [*await _policy_hops(view, [(pod, port)], sender), _served(view, pod, port)]


def hop_to_pod(case: str, pod: Object) -> Observation:
    """Return the hop of a pod that cannot take the traffic, for a reason that its own explanation gives."""
    at = Ref.of(pod)
    return hop(case, at, name=at.name, namespace=at.namespace, phase=phase(pod) or "Pending")


def _ports(pod: Object) -> list[Object]:
    return [port for port in declared_ports(pod) if (port.get("protocol") or "TCP") == "TCP"]


def _unserved(pod: Object, target: int | str) -> Observation:
    if isinstance(target, str) and all(port.get("name") != target for port in _ports(pod)):
        return hop("no_named_port", Ref.of(pod), target=target)
    if is_deleting(pod):
        return hop_to_pod("deleted", pod)
    return hop_to_pod("not_listed" if is_ready(pod) else "not_ready", pod)


def _served(view: View, pod: Object, port: int) -> Observation:
    at, declared = Ref.of(pod), sorted({each["containerPort"] for each in _ports(pod)})
    if declared and port not in declared:
        return hop("undeclared_port", at, Part.of_port(at, port), declared=", ".join(map(str, declared)), port=port)
    view.note(Message("no request was sent, so the application itself was not checked"))
    return hop("ready", at, Part.of_port(at, port), port=port, pod=pod_ips(pod)[0])


async def _policy_hops(view: View, serving: Sequence[tuple[Object, int]], sender: Sender) -> list[Observation]:
    """The NetworkPolicies that decide whether the sender reaches these pods, each at its port."""
    first_pod, _ = serving[0]
    policies = await view.if_allowed(networking.NETWORK_POLICY, key_of(first_pod).namespace)
    if not policies:
        return []
    servers = [(End(pod, pod_ips(pod)[0]), port) for pod, port in serving]
    if sender is Sender.BUILT_IN_PROXY:
        hops = await ingress_hops(view, policies, servers)
    else:
        hops = [policy_hop(policies, Direction.INGRESS, server, None, ("TCP", port)) for server, port in servers]
        # An isolated pod may still admit a client that is not known.
        unknown = "isolated_from_some" if sender is Sender.POD else "isolated_from_proxy/unsure"
        hops = [replace(each, case=unknown) if each.case == "isolated" else each for each in hops]

    by_policy: dict[Ref, Observation] = {}
    for each in sorted((one for one in hops if place_of(one).name), key=lambda one: _WORST_FIRST.index(one.case)):
        by_policy.setdefault(place_of(each), each)
    return list(by_policy.values())[:_PODS_MAX]
