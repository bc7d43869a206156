"""Responses generated from the query: CoreDNS's plugin `template` (coredns.io/plugins/template)."""

import logging
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import dns.exception
import dns.rcode
import dns.rdatatype
import dns.rrset
import dns.zonefile

from kajitori.network.dns.answers import Answer, Name, RdataType
from kajitori.network.dns.arguments import ROOT, Line, Zones, read_pattern, read_rcode, read_type, within

logger = logging.getLogger(__name__)

_ACTION = re.compile(r"(?:(?:(?<!\s)\s++)?\{\{-\s|\{\{)\s*+((?:\s*+\S)*?)(?:\s++-\}\}\s*|\s*+\}\})")
_OPERAND = re.compile(
    r'(?:parseInt \(?)?(?:\.(?P<field>Name|Type|Class|Zone|Question\.Name)|\.Group\.(?P<group>\w+)|index \.Group "'
    r'(?P<key>\w+)"|index \.Match (?P<number>\d{1,3}))(?:\)? (?P<base>2|8|10|16) \d+)?'
)
_SECTIONS = ("answer", "additional", "authority")
_DEFAULT_TTL_S = 3600
_ANY = dns.rdatatype.ANY


@dataclass(frozen=True, slots=True)
class Template:
    zones: Zones
    kind: RdataType
    patterns: tuple[Any, ...]
    rcode: dns.rcode.Rcode
    records: Mapping[str, tuple[str, ...]]
    """The templates of records by section."""
    fallthrough: Zones

    def answer(self, name: Name, kind: RdataType) -> Answer | None:
        """None if the next template or plugin is to respond."""
        zone = max((zone for zone in self.zones if name.is_subdomain(zone)), key=len, default=None)
        if zone is None or (self.kind != kind and _ANY not in (self.kind, kind)):
            return None
        text = name.to_text().lower()
        found = next(filter(None, (pattern.search(text) for pattern in self.patterns)), None)
        if found is None:
            return None if within(name, self.fallthrough) else Answer(dns.rcode.SERVFAIL)
        values = _fields(name, self.kind if kind == _ANY else kind, zone)
        values |= {str(number): found[number] or "" for number in range(len(found.groups()) + 1)}
        values |= {key: value or "" for key, value in found.groupdict().items()}
        try:
            answers, additional, authority = (
                _records([_expand(text, values) for text in self.records[section]]) for section in _SECTIONS
            )
        except ValueError as wrong:
            logger.debug("template for %s: %s", name, wrong)
            return Answer(dns.rcode.SERVFAIL)
        aliases = [rrset[0].target for rrset in answers if rrset.rdtype == dns.rdatatype.CNAME]
        follow = aliases[-1] if aliases and kind in (dns.rdatatype.A, dns.rdatatype.AAAA) else None
        return Answer(self.rcode, answers, additional, authority, follow)


def read_template(line: Line) -> Template:
    """template CLASS TYPE [ZONES...] { match PATTERNS... | `answer|additional|authority` RECORDS... | rcode CODE |
    fallthrough [ZONES...] }"""
    network, kind, zones = line.words[0], read_type(line.words[1]), line.zones(line.words[2:])
    if network.upper() not in ("IN", "ANY"):
        raise ValueError(f"only the class IN is served, not {network}")
    patterns: list[Any] = []
    records: dict[str, tuple[str, ...]] = dict.fromkeys(_SECTIONS, ())
    rcode = dns.rcode.NOERROR
    for option, *rest in (child.words for child in line.children):
        if option == "match":
            patterns += map(read_pattern, rest)
        elif option == "rcode":
            rcode = read_rcode(rest[0])
        elif option in _SECTIONS:
            # A record without quotes arrives as several words.
            records[option] += tuple(rest) if " " in rest[0] else (" ".join(rest),)
    patterns = patterns or [read_pattern(".*")]
    groups = {key for pattern in patterns for key in (*pattern.groupindex, *map(str, range(pattern.groups + 1)))}
    for texts in records.values():
        for text in texts:
            _check(text, groups)
    return Template(zones, kind, tuple(patterns), rcode, records, line.fallthrough())


def _fields(name: Name, kind: RdataType, zone: Name) -> dict[str, str]:
    return {
        ".Name": name.to_text().lower(),
        ".Question.Name": name.to_text(),
        ".Type": dns.rdatatype.to_text(kind),
        ".Class": "IN",
        ".Zone": zone.to_text(),
    }


def _check(text: str, groups: set[str]) -> None:
    """Raises ValueError for a template that can never give a record, so that the user learns it from an event."""
    example = Name((b"example", b""))
    sample = _expand(text, _fields(example, dns.rdatatype.A, example) | dict.fromkeys(groups, "1"))
    # Whether other templates give a record depends on the query.
    if not re.search(r"\.(Group|Match|Type)", text):
        _records([sample])


def _expand(text: str, values: Mapping[str, str]) -> str:
    def value_of(action: re.Match[str]) -> str:
        operand = _OPERAND.fullmatch(" ".join(action[1].split()))
        if operand is None or bool(operand["base"]) != action[1].startswith("parseInt"):
            raise ValueError(f"{action[0].strip()} is not supported")
        key = operand["group"] or operand["key"] or operand["number"] or f".{operand['field']}"
        if key not in values:
            raise ValueError(f"`match` has no group {key}")
        return str(int(values[key], int(operand["base"]))) if operand["base"] else values[key]

    return _ACTION.sub(value_of, text)


def _records(texts: Sequence[str]) -> list[dns.rrset.RRset]:
    """Records in the syntax of a zone file. All names are absolute, and TTL and class are optional."""
    if not texts:
        return []
    lines = "\n".join(text.strip() for text in texts)
    try:
        return dns.zonefile.read_rrsets(lines, rdclass=None, default_ttl=_DEFAULT_TTL_S, origin=ROOT)
    except dns.exception.DNSException, ValueError, KeyError:
        raise ValueError(f"`{lines}` is not a record: write NAME [TTL] [IN] TYPE DATA") from None
