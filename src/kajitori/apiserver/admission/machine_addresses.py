"""A node may claim for its machine only an address from which the API server has seen it connect.

The other machines let that address through their firewalls. A node of the server's own machine may name any address of
that machine.
"""

from collections.abc import Sequence
from ipaddress import ip_address

from kajitori.api.meta import Object
from kajitori.api.objects.machines import machine_addresses
from kajitori.kit.addresses import LOOPBACK_RANGES, is_here, is_within, plain


def unseen_address(new: Object, old: Object | None, peer: str, node_ranges: Sequence[str] = ()) -> str:
    """The first new address that the node has not proven; "" without one. `peer` is the other end of the connection,
    "" for a request from within this process. Nodes of this machine connect from its addresses or from `node_ranges`.

    A machine's address of the other family cannot be seen by the same connection. A single one is trusted in addition
    to an observed one, unless it is this machine's."""
    named, before = _addresses(new), _addresses(old) if old else frozenset()
    seen = plain(peer)
    for address in sorted(named - before - {seen}) if peer else ():
        if not (_is_local(seen, node_ranges) if is_here(address) else address == _other_family(named, seen)):
            return address
    return ""


def _is_local(peer: str, node_ranges: Sequence[str]) -> bool:
    return is_here(peer) or is_within(peer, (*LOOPBACK_RANGES, *node_ranges))


def _addresses(node: Object) -> frozenset[str]:
    """One for each address family."""
    return frozenset(plain(address.strip()) for address in machine_addresses(node))


def _other_family(named: frozenset[str], seen: str) -> str:
    """The address that a machine seen at `seen` may have in the other family; "" without one."""
    others = [each for each in named if (":" in each) != (":" in seen)]
    return others[0] if seen in named and len(others) == 1 and _may_be_reached(others[0]) else ""


def _may_be_reached(address: str) -> bool:
    """Whether other machines could have a way to the address."""
    try:
        found = ip_address(address)
    except ValueError:
        return False
    return not (found.is_loopback or found.is_unspecified or found.is_multicast or found.is_link_local)
