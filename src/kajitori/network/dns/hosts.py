"""Records from lines as in /etc/hosts: CoreDNS's plugin `hosts` (coredns.io/plugins/hosts)."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_address

import dns.rdatatype
import dns.reversename

from kajitori.network.dns.answers import Answer, Name, RdataType, addresses, if_asked
from kajitori.network.dns.arguments import Line, Zones, read_name, read_number, read_zones, within

OPTIONS = ("ttl", "fallthrough", "no_reverse", "reload")


@dataclass(frozen=True, slots=True)
class Hosts:
    zones: Zones
    addresses: Mapping[Name, list[str]]
    names: Mapping[Name, list[str]]
    """The host names by reverse name."""
    ttl_s: int
    fallthrough: Zones

    def answer(self, name: Name, kind: RdataType) -> Answer | None:
        if kind == dns.rdatatype.PTR:
            return if_asked(kind, "PTR", name, self.names[name], self.ttl_s) if name in self.names else None
        return addresses(kind, name, self.addresses[name], self.ttl_s) if name in self.addresses else None

    def stops(self, name: Name, kind: RdataType) -> bool:
        """Whether a query without a record ends here instead of reaching the next plugin."""
        return kind != dns.rdatatype.PTR and within(name, self.zones) and not within(name, self.fallthrough)


def read_hosts(line: Line) -> Hosts:
    """hosts [FILE [ZONES...]] { ADDRESS NAMES... | ttl SECONDS | no_reverse | fallthrough [ZONES...] }"""
    options = {child.words[0]: child.words[1:] for child in line.children if child.words[0] in OPTIONS}
    entries: list[Sequence[str]] = [child.words for child in line.children if child.words[0] not in OPTIONS]
    # A bare word that names no file is common in examples, where it is only a placeholder before the zones.
    if line.words and ("/" in line.words[0] or line.has_file(line.words[0]) or not entries):
        try:
            entries[:0] = filter(
                None, (text.partition("#")[0].split() for text in line.file(line.words[0]).splitlines())
            )
        except ValueError as missing:
            line.warn(str(missing))
    # A block with a domain and an address range serves the reverse names of that domain.
    zones = read_zones(line.words[1:]) or line.block_zones or (line.zone,)
    outside: list[Name] = []
    by_name: dict[Name, list[str]] = {}
    by_address: dict[Name, list[str]] = {}
    for first, *rest in entries:
        try:
            address, names = str(ip_address(first.partition("%")[0])), [read_name(word) for word in rest]
        except ValueError:
            line.warn(f"`{' '.join((first, *rest))}` is not an IP address followed by names")
            continue
        for name in names:
            if within(name, zones):
                by_name.setdefault(name, []).append(address)
                by_address.setdefault(dns.reversename.from_address(address), []).append(name.to_text())
            else:
                outside.append(name)
    if outside and not by_name:
        line.warn(f"its entries are ignored, because no name is in its zones; add the domain of {outside[0]} to them")
    ttl_s = read_number(options.get("ttl", ("3600",))[0])
    return Hosts(zones, by_name, {} if "no_reverse" in options else by_address, ttl_s, line.fallthrough())
