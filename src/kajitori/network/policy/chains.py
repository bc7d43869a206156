"""Compiles a pod's allowed traffic into nftables chains. A chain is named after its content, so pods with equal rules
share it.

A chain returns for a connection that is allowed, and goes to `reject` with any other.
"""

import hashlib
from collections.abc import Callable, Iterator, Sequence

from kajitori.network.family import IPV4, IPFamily
from kajitori.network.policy.allowed import Allowed, NamedPort, Segment
from kajitori.network.policy.blocks import written
from kajitori.network.policy.documents import Direction, Peers, PeerSet
from kajitori.network.policy.table import REJECT, client, server

Group = frozenset[Peers] | frozenset[NamedPort]
"""Pods whose addresses, or addresses with ports, stand in one set."""


def groups_of(allowed: Allowed) -> set[Group]:
    """The sets that the rules refer to."""
    ends = [allowed.always, *(segment.ends for found in allowed.segments.values() for segment in found)]
    plain: set[Group] = {each.peers for each in ends if each.peers}
    return plain | {named for _, named in _by_protocol(allowed)}


def chains_of(
    allowed: Allowed, direction: Direction, set_of: Callable[[Group], str], family: IPFamily = IPV4
) -> tuple[str, dict[str, tuple[str, ...]]]:
    """The chain that a pod's packets enter, and all chains by name. `set_of` returns the name of the set with a group's
    addresses."""
    other = client(family) if direction is Direction.INGRESS else server(family)
    chains: dict[str, tuple[str, ...]] = {}

    def add(rules: Sequence[str]) -> str:
        digest = hashlib.sha256("\n".join(rules).encode()).hexdigest()[:16]
        name = f"{direction}-{digest}"
        chains[name] = tuple(rules)
        return name

    def verdict(segment: Segment) -> str:
        if segment.ends.anywhere:
            return "return"
        return f"goto {add([*_matches(segment.ends, other, set_of, family), f'goto {REJECT}'])}"

    if allowed.always.anywhere:
        return add(["return"]), chains
    rules = list(_matches(allowed.always, other, set_of, family))
    for protocol, named in _by_protocol(allowed):
        rules.append(f"meta l4proto {protocol} {server(family)} . ct reply proto-src @{set_of(named)} return")
    for protocol, segments in allowed.segments.items():
        ports = ", ".join(f"{_range(segment)} : {verdict(segment)}" for segment in segments)
        if ports:
            rules.append(f"meta l4proto {protocol.lower()} ct reply proto-src vmap {{ {ports} }}")
    return add([*rules, f"goto {REJECT}"]), chains


def _matches(ends: PeerSet, other: str, set_of: Callable[[Group], str], family: IPFamily) -> Iterator[str]:
    if ends.peers:
        yield f"{other} @{set_of(ends.peers)} return"
    if ends.blocks:
        yield f"{other} {{ {', '.join(written(block, family) for block in ends.blocks)} }} return"


def _by_protocol(allowed: Allowed) -> Iterator[tuple[str, Group]]:
    for protocol in sorted({port.protocol for port in allowed.named}):
        yield protocol.lower(), frozenset(port for port in allowed.named if port.protocol == protocol)


def _range(segment: Segment) -> str:
    return str(segment.first) if segment.first == segment.last else f"{segment.first}-{segment.last}"
