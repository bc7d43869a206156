"""Gives Services their cluster IPs: one for each of their address families (KEP-563).

The families that a cluster offers are those of its first range. Each has a pool of its own, which ServiceCIDRs widen.
"""

import random
from collections.abc import Collection, Iterable, Iterator, Sequence
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network

from kajitori.api.errors import InternalError, Invalid
from kajitori.api.field_errors import FieldError, invalid
from kajitori.api.meta import Object, name_of, uid_of
from kajitori.api.objects.services import cluster_ips, cluster_ips_field
from kajitori.api.validation.service_addresses import NONE, address_errors, has_cluster_ip, settle_families
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.apiserver.services.number_pool import AlreadyAllocated, Exhausted, NumberPool, Span, band
from kajitori.apiserver.services.ranges import ServiceRanges
from kajitori.kit.addresses import Address, Network
from kajitori.kit.exposition import Labels


def span_of(network: Network) -> Span:
    """The usable addresses: all except the network's own and, for IPv4, the broadcast address."""
    size = network.num_addresses - (2 if network.version == 4 else 1)
    return Span(int(network.network_address) + 1, max(size, 0), band(network.num_addresses, 16, 16, 256))


class ClusterIps:
    def __init__(self, objects: Objects, cidrs: Sequence[str], rng: random.Random) -> None:
        """`cidrs` is the cluster's first range, once a family, primary first. ServiceCIDRs add others."""
        configured = tuple(map(ip_network, cidrs))
        self.families = tuple(f"IPv{network.version}" for network in configured)
        self._pools: dict[int, NumberPool] = {n.version: NumberPool([span_of(n)], rng) for n in configured}
        self._ranges = ServiceRanges(objects, configured, self._follow_ranges)
        self.stop = self._ranges.stop

    def _follow_ranges(self, networks: Sequence[Network]) -> None:
        for version, pool in self._pools.items():
            pool.spans = [span_of(network) for network in networks if network.version == version]

    def _networks(self, version: int) -> list[Network]:
        return [network for network in self._ranges.networks if network.version == version]

    def counts(self, free: bool) -> Iterator[tuple[Labels, float]]:
        """The number of free or used addresses of each range."""
        for version, pool in self._pools.items():
            for network in self._networks(version):
                yield {"cidr": str(network)}, pool.count(span_of(network), free)

    def prepare(self, service: Object, old: Object | None) -> None:
        """Settles the families and the policy of a Service. Raises Invalid for what the cluster does not offer."""
        spec, before = service["spec"], old["spec"] if old is not None else None
        if errors := address_errors(spec, before, self.families):
            raise _invalid(service, errors)
        settle_families(spec, before, self.families)

    def allocate(self, service: Object, old: Object | None, dry_run: bool) -> None:
        """Raises Invalid, InternalError."""
        spec = service["spec"]
        if not has_cluster_ip(spec):
            for field in ("clusterIP", "clusterIPs"):
                spec.pop(field, None)
            return
        settle_families(spec, old["spec"] if old is not None else None, self.families)
        asked = cluster_ips_field(spec)
        if asked != [NONE]:
            # A Service keeps its addresses even if their range is deleted.
            held = cluster_ips_field(old["spec"]) if old is not None else []
            families = spec["ipFamilies"]
            asked += [""] * (len(families) - len(asked))
            for index, family in enumerate(families):
                if not asked[index]:
                    asked[index] = self._any(service, int(family[-1]), dry_run)
                elif asked[index] not in held:
                    self._take(service, asked, index, dry_run)
        spec["clusterIP"], spec["clusterIPs"] = asked[0], asked

    def _any(self, service: Object, version: int, dry_run: bool) -> str:
        try:
            if dry_run and (networks := self._networks(version)):
                return str(networks[0].network_address)
            return _text(self._pools[version].take_any(uid_of(service), hold=not dry_run), version)
        except Exhausted:
            what = f'failed to allocate a serviceIP for Service "{name_of(service)}"'
            raise InternalError(f"{what}: range is full") from None

    def _take(self, service: Object, asked: list[str], index: int, dry_run: bool) -> None:
        wanted = asked[index]

        def rejected(why: str) -> Invalid:
            return _invalid(service, [invalid("spec.clusterIPs", asked, f"failed to allocate IP {wanted}: {why}")])

        try:
            address = ip_address(wanted)
        except ValueError:
            detail = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"
            raise _invalid(service, [invalid(f"spec.clusterIPs[{index}]", wanted, detail)]) from None
        pool = self._pools.get(address.version)
        if pool is None or int(address) not in pool:
            networks = self._networks(address.version)
            if not dry_run or not networks:
                raise rejected("the provided network does not match the current range")
            valid = f"The range of valid IPs is {networks[0]}"
            raise rejected(f"the provided IP ({wanted}) is not in the valid range. {valid}")
        if dry_run:
            return  # as upstream, which looks for the address's owner only when it claims the address
        try:
            pool.take(int(address), uid_of(service))
        except AlreadyAllocated:
            raise rejected("provided IP is already allocated") from None

    def commit(self, owner: str, addresses: Collection[Address]) -> None:
        """Records that the stored Service with this UID holds exactly these addresses."""
        for version, pool in self._pools.items():
            pool.commit(owner, frozenset(_numbers(addresses, version)))

    def roll_back(self, owner: str, addresses: Collection[Address]) -> frozenset[Address]:
        """Releases and returns those of the addresses that the stored Service does not hold."""
        returned = {
            version: pool.roll_back(owner, _numbers(addresses, version)) for version, pool in self._pools.items()
        }
        return frozenset(address for address in addresses if int(address) in returned.get(address.version, ()))

    def hold_foreign(self, address: Address) -> None:
        """Withholds an address that another server has given out, but that memory does not know about yet."""
        self._pools[address.version].hold_foreign(int(address))

    def release_foreign(self, address: Address) -> None:
        self._pools[address.version].release_foreign(int(address))


def addresses_of(spec: Object) -> frozenset[Address]:
    return frozenset(map(ip_address, cluster_ips(spec)))


def _numbers(addresses: Iterable[Address], version: int) -> list[int]:
    return [int(address) for address in addresses if address.version == version]


def _text(number: int, version: int) -> str:
    return str(IPv6Address(number) if version == 6 else IPv4Address(number))


def _invalid(service: Object, errors: list[FieldError]) -> Invalid:
    return Invalid.of("", "Service", name_of(service), errors)
