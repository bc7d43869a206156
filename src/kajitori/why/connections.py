"""Traces a connection from one pod to a port of another, or of a Service."""

from collections.abc import Mapping, Sequence

from kajitori.api.errors import NotFound
from kajitori.api.kinds import core, networking
from kajitori.api.meta import Object, key_of, labels_of, name_of, namespace_of
from kajitori.api.objects.node_problems import lacks_policies
from kajitori.api.objects.pods import containers_of, node_name
from kajitori.client.interface import Client
from kajitori.kit.translations import Message
from kajitori.network.envoy.resources.clusters import Backend
from kajitori.network.family import family_of
from kajitori.network.policy.documents import PORT_MAX, Direction
from kajitori.why.explanation import Ref, WhyError
from kajitori.why.facts.containers import pod_ips
from kajitori.why.facts.controllers import find_other_policies
from kajitori.why.facts.names import listed
from kajitori.why.facts.services import as_part, healthy_pods_of, port_numbers, port_of
from kajitori.why.hops import describe_place, hop, place_of
from kajitori.why.observations import Observation, Part
from kajitori.why.policies import End, is_local, policy_hop
from kajitori.why.services import Sender, hop_to_pod, service_hops
from kajitori.why.view import Unreadable, View
from kajitori.why.wording import describe

PROTOCOLS = ("TCP", "UDP", "SCTP")


async def trace_connection(
    view: View, source: tuple[str, str], target: tuple[str, str], port: str, protocol: str
) -> tuple[str, list[Observation]]:
    """Return the words for a connection, and its steps. The ends are given by namespace and name, and the port by
    number or name. The target is a pod, or else a Service: `NAME`, `NAME.NAMESPACE.svc`, or `svc` in place of the
    namespace. Raises WhyError, StatusError and Disconnected."""
    if protocol not in PROTOCOLS:
        raise WhyError(f"the protocol {protocol!r} is unknown: choose from {', '.join(PROTOCOLS)}")
    client, start = await _pod(view.client, *source), f"{protocol} from {'/'.join(source)}"
    if server := await view.find(core.POD, target[1], target[0]):
        number = _number(server, port, protocol)
        return f"{start} to {'/'.join(target)}:{number}", await _trace_to_pod(view, (client, server), number, protocol)

    name, other, *_ = *target[1].split("."), ""
    namespace = other or (source[0] if target[0] in ("svc", "service", "services") else target[0])
    try:
        service = await view.get(core.SERVICE, name, namespace)
        servers = await healthy_pods_of(service, view) if service else []
    except Unreadable as error:
        raise WhyError(f"{target[1]} is not a pod that you may get, and {error}") from None
    if service is None:
        raise WhyError(f"the namespace {namespace!r} has no pod or Service {name!r}: check the name and -n")
    hops = await _trace_to_service(view, client, service, servers, (protocol, port))
    return f"{start} to Service {key_of(service)}:{port}", hops


async def _trace_to_service(
    view: View, client: Object, service: Object, servers: Sequence[Object], wanted: tuple[str, str]
) -> list[Observation]:
    protocol, port = wanted
    at, entry = Ref.of(service), port_of(service, int(port) if port.isdecimal() else port, protocol)
    if entry is None and service["spec"].get("type") != "ExternalName":
        problem = Message(t"it has no {protocol} port {port}")
        return [hop("no_port", at, problem=problem, ports=listed(port_numbers(service)))]
    if entry is None or not servers:
        return await service_hops(view, Backend(*key_of(service), port), Sender.POD)
    target = str(entry.get("targetPort", entry["port"]))
    hops = await _trace_to_pod(view, (client, servers[0]), _number(servers[0], target, protocol), protocol)
    hops.insert(1, hop("port_of_pods", at, as_part(service, entry), Part.of_endpoints(at), port=port, number=target))
    return hops


async def _trace_to_pod(view: View, pods: tuple[Object, Object], number: int, protocol: str) -> list[Observation]:
    sources, targets = map(pod_ips, pods)
    pairs = [(one, other) for other in targets for one in sources if family_of(one) is family_of(other)]
    if not pairs:
        return [hop_to_pod("no_ip", pod) for pod in pods if not pod_ips(pod)] or [hop_to_pod("other_family", pods[0])]

    names = list(dict.fromkeys(map(namespace_of, pods)))
    policies = {name: await view.if_allowed(networking.NETWORK_POLICY, name) for name in names}
    namespaces = [await view.or_note(view.get(core.NAMESPACE, name)) for name in names if any(policies.values())]
    labels = {name_of(each): labels_of(each) for each in namespaces if each}
    verdicts = []
    for pair in pairs:
        ends = [End(pod, ip, labels.get(namespace_of(pod))) for pod, ip in zip(pods, pair, strict=True)]
        verdicts.append(connection_hops(policies, ends[0], ends[1], (protocol, number)))

    for (ip, _), hops in zip(pairs[1:], verdicts[1:], strict=True):
        for step in (each for each in hops if each not in verdicts[0]):
            place = describe_place(place_of(step))
            view.note(Message(t"over {family_of(ip)}, the result differs: {place}: {describe(step)}"))
    allowing = [place_of(each) for each in verdicts[0] if each.case == "allowed"]
    for policy in (each for own in policies.values() for each in own or () if Ref.of(each) in allowing):
        # A policy that a node's kernel rejects allows nothing there.
        for event in [each for each in await view.warnings(policy) if each.get("reason") == "PolicyRefused"][:1]:
            view.note(Message(t"{Ref.of(policy)} has the event PolicyRefused: {event.get('message')}"))

    ports = [Part.of_port(Ref.of(pods[1]), number)] if protocol == "TCP" else []
    between = await _unenforced(view, pods) or await defer_to_plugins(view, verdicts[0], names)
    return [_with_address(pods[0], pairs[0][0]), *between, _with_address(pods[1], pairs[0][1], *ports)]


async def _unenforced(view: View, pods: Sequence[Object]) -> list[Observation]:
    """A hop for each node of these pods that cannot apply the policies, whose verdicts then mean nothing."""
    nodes = (each for each in await view.some(core.NODE) if name_of(each) in map(node_name, pods))
    return [hop("not_enforced", Ref.of(each), node=name_of(each)) for each in nodes if lacks_policies(each)]


async def defer_to_plugins(view: View, hops: list[Observation], namespaces: Sequence[str]) -> list[Observation]:
    """Replaces the verdicts of NetworkPolicies if other policies may overrule them."""
    is_allowed = all(each.case != "isolated" for each in hops)
    if not (others := await find_other_policies(view, *namespaces, with_mesh=is_allowed)):
        return hops
    return [hop("other_policies", Ref.to(networking.NETWORK_POLICY, "", namespaces[-1]), others=others)]


def connection_hops(
    policies: Mapping[str, Sequence[Object] | None], source: End, target: End, port: tuple[str, int]
) -> list[Observation]:
    """The verdicts for the source's egress and the target's ingress. `policies` has those of both namespaces."""
    if is_local(source, target):
        return [hop("local", Ref.to(networking.NETWORK_POLICY, "", namespace_of(target.document)))]
    return [
        policy_hop(policies[namespace_of(source.document)], Direction.EGRESS, source, target, port),
        policy_hop(policies[namespace_of(target.document)], Direction.INGRESS, target, source, port),
    ]


async def _pod(client: Client, namespace: str, name: str) -> Object:
    try:
        if not namespace or not name:
            raise WhyError("a connection needs two pods, each with a namespace and a name")
        return await client.get(core.POD, name, namespace)
    except NotFound:
        raise WhyError(f"pod {name!r} was not found in the namespace {namespace!r}: check the name and -n") from None


def _number(pod: Object, port: str, protocol: str) -> int:
    if port.isascii() and port.isdigit() and len(port) <= 5 and 0 < int(port) <= PORT_MAX:
        return int(port)
    for container in containers_of(pod["spec"]):
        for each in container.get("ports") or ():
            if port and (each.get("name"), each.get("protocol") or "TCP") == (port, protocol):
                return int(each["containerPort"])
    raise WhyError(f"pod {key_of(pod)} has no {protocol} port named {port!r}: give a number from 1 to {PORT_MAX}")


def _with_address(pod: Object, ip: str, *ports: Part) -> Observation:
    case = "host_address" if pod["spec"].get("hostNetwork") else "address"
    return hop(case, Ref.of(pod), *ports, ip=ip, node=node_name(pod))
