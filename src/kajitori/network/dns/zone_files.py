"""Zones from master files (RFC 1035, 5): CoreDNS's plugin `file`, with the text in the ConfigMap."""

from collections.abc import Mapping
from dataclasses import dataclass

import dns.exception
import dns.name
import dns.node
import dns.rcode
import dns.rdataclass
import dns.rdataset
import dns.rdatatype
import dns.rrset
import dns.zone

from kajitori.network.dns.answers import ALIASES_MAX, Answer, Name, RdataType
from kajitori.network.dns.arguments import Line, Zones, within

_DIRECTIVES = ("$ORIGIN", "$TTL")
"""Others read further files, or make any number of records."""


@dataclass(frozen=True, slots=True)
class ZoneFile:
    zone: Name
    nodes: Mapping[Name, dns.node.Node]
    """The records by name; a name with records below it alone has an empty node."""
    fallthrough: Zones = ()

    def answer(self, name: Name, kind: RdataType) -> Answer | None:
        """None for an unknown name that falls through."""
        if (referral := self._referral(name)) is not None:
            return referral
        # An empty node is false, but its name exists.
        node = self.nodes[name] if name in self.nodes else self._wildcard(name)
        if not node and within(name, self.fallthrough):
            return None
        if node is None:
            return Answer(rcode=dns.rcode.NXDOMAIN, authority=self._authority())
        found = [data for data in node.rdatasets if kind in (data.rdtype, dns.rdatatype.ANY)]
        if not found and node.get_rdataset(dns.rdataclass.IN, dns.rdatatype.CNAME) is not None:
            return self._aliased(name, node, kind)
        sets = [_named(name, data) for data in found]
        return Answer(answers=sets, authority=[] if sets else self._authority())

    def _aliased(self, name: Name, node: dns.node.Node, kind: RdataType) -> Answer:
        """A chain of aliases as far as it stays in this file, and the records at its end."""
        found = Answer()
        for _ in range(ALIASES_MAX):
            alias = node.get_rdataset(dns.rdataclass.IN, dns.rdatatype.CNAME)
            if alias is None:
                found.answers += [_named(name, data) for data in node.rdatasets if data.rdtype == kind]
                break
            found.answers.append(_named(name, alias))
            name = alias[0].target
            if not self.nodes.get(name):
                found.follow = name
                break
            node = self.nodes[name]
        return found

    def _referral(self, name: Name) -> Answer | None:
        """The DNS servers of the delegated zone that contains the name, if there is one."""
        for depth in range(len(self.zone) + 1, len(name) + 1):
            cut = name.split(depth)[1]
            node = self.nodes.get(cut)
            if node and (servers := node.get_rdataset(dns.rdataclass.IN, dns.rdatatype.NS)):
                return Answer(authority=[_named(cut, servers)])
        return None

    def _wildcard(self, name: Name) -> dns.node.Node | None:
        """The node of `*` below the nearest name that exists (RFC 4592, 3.3)."""
        while name != self.zone:
            name = name.parent()
            if name in self.nodes:
                return self.nodes.get(dns.name.Name((b"*", *name.labels)))
        return None

    def _authority(self) -> list[dns.rrset.RRset]:
        node = self.nodes.get(self.zone)
        soa = node.get_rdataset(dns.rdataclass.IN, dns.rdatatype.SOA) if node else None
        return [dns.rrset.from_rdata_list(self.zone, soa.ttl, list(soa))] if soa else []


def _named(name: Name, data: dns.rdataset.Rdataset) -> dns.rrset.RRset:
    return dns.rrset.from_rdata_list(name, data.ttl, list(data))


def read_file(line: Line) -> tuple[ZoneFile, ...]:
    """file FILE [ZONES...] { fallthrough [ZONES...] }"""
    text = line.file(line.words[0]).replace("\r\n", "\n")
    found = tuple(ZoneFile(zone, _nodes(text, zone), line.fallthrough()) for zone in line.zones(line.words[1:]))
    if any(data.rdtype == dns.rdatatype.DNAME for node in found[0].nodes.values() for data in node):
        line.warn("DNAME records are not followed")
    return found


def _nodes(text: str, zone: Name) -> dict[Name, dns.node.Node]:
    try:
        found = dns.zone.from_text(text, zone, relativize=False, check_origin=False, allow_directives=_DIRECTIVES)
    except (dns.exception.DNSException, ValueError) as wrong:
        raise ValueError(f"it is not a valid zone file: {wrong or type(wrong).__name__}") from None
    nodes = {name.canonicalize(): node for name, node in found.nodes.items()}
    for name in tuple(nodes):
        while name != zone and (name := name.parent()) not in nodes:
            nodes[name] = dns.node.Node()  # type: ignore[no-untyped-call]
    return nodes
