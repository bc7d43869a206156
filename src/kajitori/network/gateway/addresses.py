"""Allocates a dedicated address per IP family to each Gateway, from the unused end of the node network."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from kajitori.api.meta import Object, ObjectKey, key_of, status_of
from kajitori.kit.addresses import Network
from kajitori.network.family import FAMILIES
from kajitori.network.gateway.model import Condition, age

_IPV6_MAX = 256


@dataclass(frozen=True, slots=True)
class Pool:
    network: Network
    taken: frozenset[str] = frozenset()
    """Addresses of nodes."""

    def addresses(self) -> list[str]:
        """The upper half of the network, from the last address down; of IPv6 only its last addresses."""
        half = self.network.num_addresses // 2
        count = half if self.network.version == 4 else min(half, _IPV6_MAX)
        return [
            address for place in range(-2, -count - 1, -1) if (address := str(self.network[place])) not in self.taken
        ]


@dataclass(frozen=True, slots=True)
class Allocation:
    """The addresses of a Gateway, one for each family, or the condition that says why it has none."""

    addresses: tuple[str, ...] = ()
    why: tuple[str, Condition] | None = None


def give(
    gateways: Iterable[Object], pools: Sequence[Pool], before: Mapping[ObjectKey, Allocation] | None = None
) -> Mapping[ObjectKey, Allocation]:
    """`pools` are those of the cluster's families, the primary one first. A Gateway that asks for addresses gets no
    others."""
    ordered = sorted(gateways, key=age)
    by_family = [_give(ordered, pool, before or {}) for pool in pools]
    found = {}
    for gateway in ordered:
        each = [given[key_of(gateway)] for given in by_family]
        addresses = tuple(address for one in each for address in one.addresses)
        reasons = [one.why for one in each if one.why]
        if not addresses and not reasons:
            said = "the cluster has no addresses of the requested IP family"
            reasons = [("Programmed", ("False", "AddressNotUsable", said))]
        is_rejected = reasons and (_wanted(gateway) or not addresses)
        found[key_of(gateway)] = Allocation(why=reasons[0]) if is_rejected else Allocation(addresses)
    return found


def given_elsewhere(gateways: Iterable[Object]) -> Mapping[ObjectKey, Allocation]:
    """The own address of each Gateway, as reported by the machine that allocated it: it comes first in the status."""
    found = {}
    for gateway in gateways:
        present = status_of(gateway).get("addresses") or ()
        found[key_of(gateway)] = Allocation(tuple(address["value"] for address in present[:1]))
    return found


def _give(
    gateways: Sequence[Object], pool: Pool, before: Mapping[ObjectKey, Allocation]
) -> Mapping[ObjectKey, Allocation]:
    """A Gateway keeps the address that it had `before`, or else the one in its status. Of two with the same one,
    the older keeps it. Nobody gets one by asking for it that another has."""
    free = dict.fromkeys(pool.addresses())
    found: dict[ObjectKey, Allocation] = {}
    waiting: list[ObjectKey] = []
    holders: dict[str, ObjectKey] = {}
    for gateway in gateways:
        for address in _held(gateway, before):
            holders.setdefault(address, key_of(gateway))
    for gateway in gateways:
        given = _as_asked(gateway, pool, free, holders)
        if given is None:
            given = Allocation(tuple([address for address in _held(gateway, before) if address in free][:1]))
            if not given.addresses:
                waiting.append(key_of(gateway))
        found[key_of(gateway)] = given
        for address in given.addresses:
            del free[address]
    for key in waiting:
        if free:
            address = next(iter(free))
            del free[address]
            found[key] = Allocation((address,))
        else:
            count = len(pool.addresses())
            said = f"all {count} Gateway addresses are in use; delete a Gateway, or share one with a ListenerSet"
            found[key] = Allocation(why=("Programmed", ("False", "AddressNotAssigned", said)))
    return found


def _as_asked(
    gateway: Object, pool: Pool, free: Collection[str], holders: Mapping[str, ObjectKey]
) -> Allocation | None:
    """The address that a Gateway asks for, or the reason against it; None for a Gateway that takes any."""
    key, wanted = key_of(gateway), _wanted(gateway)
    types = [address.get("type", "IPAddress") for address in gateway["spec"].get("addresses") or ()]
    if strange := [kind for kind in types if kind != "IPAddress"]:
        said = f"addresses of type {strange[0]} are not supported; choose IPAddress"
        return Allocation(why=("Accepted", ("False", "UnsupportedAddress", said)))
    if not wanted:
        return None
    values = FAMILIES[pool.network.version].of(wanted)
    if bad := [value for value in values if value not in free or holders.get(value, key) != key]:
        every = pool.addresses()
        said = f"{', '.join(bad)} cannot be used: choose a free address from {every[-1]} to {every[0]}"
        return Allocation(why=("Programmed", ("False", "AddressNotUsable", said)))
    return Allocation(tuple(values[:1]))


def _wanted(gateway: Object) -> list[str]:
    """The addresses that a Gateway asks for."""
    return [address["value"] for address in gateway["spec"].get("addresses") or () if address.get("value")]


def _held(gateway: Object, before: Mapping[ObjectKey, Allocation]) -> list[str]:
    """The addresses that a Gateway has and still wants."""
    key, wanted = key_of(gateway), _wanted(gateway)
    present = status_of(gateway).get("addresses") or ()
    known = before[key].addresses if key in before else [address["value"] for address in present]
    return [address for address in known if address and (not wanted or address in wanted)]
