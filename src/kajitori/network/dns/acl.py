"""Access control by client address and query type: CoreDNS's plugin `acl` (coredns.io/plugins/acl)."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network

from kajitori.network.dns.answers import Name, RdataType
from kajitori.network.dns.arguments import Line, Zones, read_type, within


class Action(StrEnum):
    ALLOW = "allow"
    BLOCK = "block"
    FILTER = "filter"
    DROP = "drop"


@dataclass(frozen=True, slots=True)
class Policy:
    """Applies to all types if `kinds` is empty, and to all clients if `networks` is."""

    zones: Zones
    action: Action
    kinds: tuple[RdataType, ...] = ()
    networks: tuple[IPv4Network | IPv6Network, ...] = ()


def action_for(policies: Iterable[Policy], name: Name, kind: RdataType, client: str) -> Action:
    """The action of the first policy that matches. A client with an unknown address is blocked."""
    for policy in policies:
        if not within(name, policy.zones) or (policy.kinds and kind not in policy.kinds):
            continue
        if not client:
            return Action.BLOCK
        address = ip_address(client.partition("%")[0])
        if not policy.networks or any(address in network for network in policy.networks):
            return policy.action
    return Action.ALLOW


def read_acl(line: Line) -> tuple[Policy, ...]:
    """acl [ZONES...] { ACTION [type TYPES...] [net SOURCES...] }"""
    zones = line.zones(line.words)
    return tuple(_policy(zones, child.words) for child in line.children)


def _policy(zones: Zones, words: Sequence[str]) -> Policy:
    sections: dict[str, list[str]] = {}
    current: list[str] | None = None
    for word in words[1:]:
        if word.lower() in ("type", "net"):
            current = sections.setdefault(word.lower(), [])
        elif current is None:
            raise ValueError(f"expected `type` or `net`, found {word}")
        else:
            current.append(word)
    if not all(sections.values()):
        raise ValueError("`type` and `net` need at least one value")
    limits = {section: values for section, values in sections.items() if "*" not in values}
    networks = tuple(ip_network(text, strict=False) for text in limits.get("net", ()))
    return Policy(zones, Action(words[0].lower()), tuple(map(read_type, limits.get("type", ()))), networks)
