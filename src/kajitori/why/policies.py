"""Finds the NetworkPolicy that allows or blocks a connection, reading policies and pods as the nodes do. Pure."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from kajitori.api.kinds import networking
from kajitori.api.meta import Object, key_of, labels_of, name_of, namespace_of
from kajitori.api.objects.pods import node_name
from kajitori.api.selectors import EVERYTHING, from_label_selector
from kajitori.kit.translations import Message
from kajitori.network.family import family_of
from kajitori.network.policy.blocks import contains
from kajitori.network.policy.documents import Direction, Peers, PeerSet, Port, read_policy
from kajitori.network.policy.pods import pod_of
from kajitori.network.policy.selections import Pod
from kajitori.why.explanation import Ref
from kajitori.why.hops import hop
from kajitori.why.observations import Observation

_NAMES_MAX = 5


@dataclass(frozen=True, slots=True)
class End:
    """A pod at one end of a connection. The labels of its namespace are None if they are unknown."""

    document: Object
    ip: str
    namespace_labels: Mapping[str, str] | None = None
    aliases: tuple[str, ...] = ()
    """Further addresses by which an `ipBlock` admits it."""

    @property
    def pod(self) -> Pod | None:
        """None for a pod on the host's network, which no selector chooses."""
        return pod_of(self.document, family=family_of(self.ip))


def is_local(one: End, other: End) -> bool:
    """Whether the traffic is between a pod and itself or its node, which no policy restricts."""
    return one.ip == other.ip or (node_name(one.document) == node_name(other.document) and None in (one.pod, other.pod))


def policy_hop(
    policies: Sequence[Object] | None, direction: Direction, own: End, other: End | None, port: tuple[str, int]
) -> Observation:
    """The step through the policies in the namespace of `own`, which are None if they are unknown. `other` None stands
    for any client. `port` has the protocol."""
    namespace, pod = key_of(own.document)

    def at(name: str) -> Ref:
        return Ref.to(networking.NETWORK_POLICY, name, namespace)

    if policies is None and own.pod is not None:
        return hop("unreadable_policies", at(""), namespace=namespace)
    server = (own if direction is Direction.INGRESS or other is None else other).pod
    protocol, number = port
    peer = key_of(other.document) if other else Message("every client")
    if direction is Direction.INGRESS:
        traffic = Message(t"{protocol} port {number} from {peer}")
    else:
        traffic = Message(t"{protocol} port {number} to {peer}")
    way = Message("ingress") if direction is Direction.INGRESS else Message("egress")
    isolating = []
    doubtful = ""
    with_rules = ""
    for document in sorted(policies or (), key=name_of) if own.pod is not None else ():
        policy = read_policy(document, family_of(own.ip))
        if (rules := policy.rules(direction)) is None or not policy.pods.matches(labels_of(own.document)):
            continue
        isolating.append(name_of(document))
        for number, rule in enumerate(rules):
            with_rules = with_rules or name_of(document)
            if rule.ports and not any(_is_port(each, port, server) for each in rule.ports):
                continue
            if verdict := _includes(rule.ends, other):
                return hop("allowed", at(name_of(document)), rule=f"spec.{direction}[{number}]", traffic=traffic)
            doubtful = doubtful or (name_of(document) if verdict is None else "")
    if not isolating:
        return hop("not_isolated", at(""), way=way, pod=pod)
    if doubtful:
        return hop("unreadable_labels", at(doubtful))
    names = ", ".join(isolating[:_NAMES_MAX]) + (" and more" if len(isolating) > _NAMES_MAX else "")
    # A mistake is more likely in a rule than in a default denial.
    nearest = at(with_rules or isolating[0])
    return hop("isolated", nearest, pod=pod, way=way, names=names, traffic=traffic, direction=direction)


def applies_to(policy: Object, pod: Object) -> bool:
    selector = from_label_selector(policy["spec"].get("podSelector") or {})
    return namespace_of(policy) == namespace_of(pod) and selector.matches(labels_of(pod))


def is_admitted(step: Observation) -> bool:
    """Whether the result of `policy_hop` is known to let the traffic pass."""
    return step.case in ("allowed", "not_isolated")


def _is_port(allowed: Port, port: tuple[str, int], server: Pod | None) -> bool:
    protocol, number = port
    if allowed.name:
        return (
            allowed.protocol == protocol and server is not None and server.ports.get((protocol, allowed.name)) == number
        )
    return allowed.protocol == protocol and allowed.first <= number <= allowed.last


def _includes(ends: PeerSet, other: End | None) -> bool | None:
    """None if that depends on unknown labels."""
    if ends.anywhere or other is None:
        return ends.anywhere
    verdicts = [
        any(contains(ends.blocks, ip) for ip in (other.ip, *other.aliases)),
        *(_selects(peers, other) for peers in ends.peers),
    ]
    return True if True in verdicts else None if None in verdicts else False


def _selects(peers: Peers, other: End) -> bool | None:
    if other.pod is None or not peers.pods.matches(labels_of(other.document)):
        return False
    if peers.namespace:
        return peers.namespace == namespace_of(other.document)
    if peers.namespaces == EVERYTHING:
        return True
    return None if other.namespace_labels is None else peers.namespaces.matches(other.namespace_labels)
