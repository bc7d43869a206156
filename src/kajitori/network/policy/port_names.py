"""Finds the rules that allow nothing, because no pod at that end of the connections has any port that they name."""

from collections.abc import Callable, Iterator, Mapping
from functools import cache

from kajitori.api.meta import ObjectKey
from kajitori.network.family import IPFamily
from kajitori.network.policy.allowed import NamedPort, of_others
from kajitori.network.policy.documents import Direction, Peers, Policy

GRACE_S = 10.0
"""A policy, its pods and those that they talk to are often made together, in any order."""

HasPort = Callable[[IPFamily, NamedPort], bool | None]
"""Whether any pod has the port; None if there is no pod that could have it."""

_Use = tuple[Direction, int, frozenset[str]]
"""A rule by its number, with the names of its ports."""

_MESSAGES = {
    Direction.INGRESS: "an ingress rule allows no traffic: no selected pod has a port named {}",
    Direction.EGRESS: "an egress rule allows no traffic: no destination pod has a port named {}",
}


def named_ports(policy: Policy) -> Iterator[tuple[_Use, set[NamedPort]]]:
    """The ports that each rule's names may mean, unless it also has numbers. Incoming connections use the names of the
    selected pods, outgoing ones those of the other ends."""
    own = Peers(policy.pods, policy.namespace)
    for direction in Direction:
        for number, rule in enumerate(policy.rules(direction) or ()):
            names = frozenset(port.name for port in rule.ports)
            for port in rule.ports if all(names) else ():
                is_own = direction is Direction.INGRESS
                found = {NamedPort(own, port.protocol, port.name)} if is_own else of_others(rule.ends, port)
                yield (direction, number, names), found


class PortNames:
    """Bounded by the policies that name ports. A name is looked for once there are pods that could have it."""

    def __init__(self) -> None:
        self._uses: dict[ObjectKey, dict[_Use, set[tuple[IPFamily, NamedPort]]]] = {}
        self._due_s: dict[ObjectKey, float] = {}

    def put(self, key: ObjectKey, policy: Mapping[IPFamily, Policy]) -> None:
        """Take up a policy that has changed, as each address family reads it; nothing for one that is gone."""
        self._uses.pop(key, None)
        self._due_s.pop(key, None)
        uses: dict[_Use, set[tuple[IPFamily, NamedPort]]] = {}
        for family, read in policy.items():
            for use, ports in named_ports(read):
                uses.setdefault(use, set()).update((family, port) for port in ports)
        if uses:
            self._uses[key] = uses

    def wait(self, selects: Callable[[ObjectKey], bool], now_s: float) -> None:
        """Check a while after a change, for policies that select a pod of this node."""
        for key in self._uses.keys() - self._due_s.keys():
            if selects(key):
                self._due_s[key] = now_s + GRACE_S

    def next_s(self) -> float | None:
        """When `unknown` has something to look for."""
        return min(self._due_s.values(), default=None)

    def unknown(self, has_port: HasPort, now_s: float) -> Iterator[tuple[ObjectKey, str]]:
        """The policies with names that no pod has, and what their owners should know."""
        look = cache(has_port)
        for key in [key for key, due_s in self._due_s.items() if due_s <= now_s]:
            del self._due_s[key]
            found = {use: {look(*port) for port in ports} - {None} for use, ports in self._uses[key].items()}
            if wrong := [use for use, responses in found.items() if responses == {False}]:
                yield key, _message(wrong)
            if wrong or all(found.values()):
                del self._uses[key]


def _message(uses: list[_Use]) -> str:
    names = {way: sorted({name for each, _, own in uses if each is way for name in own}) for way in Direction}
    reasons = (_MESSAGES[way].format(" or ".join(found)) for way, found in names.items() if found)
    return f"{'; '.join(reasons)}. Use the name of a container port, or a port number"
