"""DNS responses as record sets, before they are encoded."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

import dns.name
import dns.rcode
import dns.rdatatype
import dns.rrset

TTL_S = 5
"""How many seconds a response may be cached; short, because pods behind a headless Service come and go."""
ALIASES_MAX = 8
"""A longer chain of CNAME records is taken for a loop."""

Name = dns.name.Name
RdataType = dns.rdatatype.RdataType


@dataclass(slots=True)
class Answer:
    """`follow` is the target of a CNAME, whose records still have to be resolved and appended."""

    rcode: dns.rcode.Rcode = dns.rcode.NOERROR
    answers: list[dns.rrset.RRset] = field(default_factory=list)
    additional: list[dns.rrset.RRset] = field(default_factory=list)
    authority: list[dns.rrset.RRset] = field(default_factory=list)
    follow: Name | None = None


def if_asked(kind: RdataType, has: str, name: Name, values: list[str], ttl_s: int = TTL_S) -> Answer:
    """The records if their type was asked for; otherwise an empty answer, which says that the name exists."""
    if values and kind in (RdataType.make(has), dns.rdatatype.ANY):
        return Answer(answers=[dns.rrset.from_text_list(name, ttl_s, "IN", has, values)])
    return Answer()


def addresses(kind: RdataType, name: Name | str, ips: Iterable[str], ttl_s: int = TTL_S) -> Answer:
    """Those of the addresses, in their order, whose type was asked for."""
    by_type: dict[str, list[str]] = {}
    for ip in dict.fromkeys(ips):
        by_type.setdefault("AAAA" if ":" in ip else "A", []).append(ip)
    wanted = [(has, found) for has, found in by_type.items() if kind in (RdataType.make(has), dns.rdatatype.ANY)]
    return Answer(answers=[dns.rrset.from_text_list(name, ttl_s, "IN", has, found) for has, found in wanted])


def services(kind: RdataType, name: Name, records: list[tuple[int, str, str]], ttl_s: int = TTL_S) -> Answer:
    """SRV records from ports, targets and the targets' addresses, which come with them. Priorities are equal, and
    weights share a hundred."""
    if kind not in (dns.rdatatype.SRV, dns.rdatatype.ANY):
        return Answer()
    targets = {(port, target) for port, target, _ in records}
    weight = max(1, 100 // len(targets))
    values = [f"0 {weight} {port} {target}" for port, target in sorted(targets)]
    known: dict[str, set[str]] = {}
    for _, target, ip in records:
        known.setdefault(target, set()).add(ip)
    return Answer(
        answers=[dns.rrset.from_text_list(name, ttl_s, "IN", "SRV", values)],
        additional=list(_all_addresses(known, ttl_s)),
    )


def _all_addresses(known: Mapping[str, Iterable[str]], ttl_s: int) -> Iterable[dns.rrset.RRset]:
    for target, ips in sorted(known.items()):
        yield from addresses(dns.rdatatype.ANY, target, sorted(ips), ttl_s).answers
