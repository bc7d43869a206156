"""Rules that change a query and its response: CoreDNS's plugin `rewrite` (coredns.io/plugins/rewrite)."""

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

import dns.rcode
import dns.rdatatype
import dns.rrset

from kajitori.network.dns.answers import Answer, Name, RdataType
from kajitori.network.dns.arguments import Line, dotted, read_name, read_number, read_pattern, read_rcode, read_type

Rename = Callable[[str], str | None]
"""Maps a lower-case name with its final dot to another one; returns None if the name does not match."""
Change = Callable[[Answer], Answer]

_MATCHES = ("exact", "prefix", "suffix", "substring", "regex")
_GROUP = re.compile(r"\{(\d{1,2})\}")
_TTL_MAX_S = 2**31 - 1
_NAME_IN_DATA = {"CNAME": "target", "DNAME": "target", "NS": "target", "PTR": "target", "SRV": "target"}
_NAME_IN_DATA |= {"MX": "exchange", "NAPTR": "replacement", "SOA": "mname"}


@dataclass(frozen=True, slots=True)
class Rewritten:
    """A query after some rules, and the changes that its response needs, in the order of the rules."""

    name: Name
    kind: RdataType
    changes: tuple[Change, ...] = ()

    def response(self, answer: Answer, asked: Name) -> Answer:
        """Records of the rewritten name always get the client's name, because resolvers discard others."""
        for change in reversed(self.changes):
            answer = change(answer)
        records = [_with(each, name=asked) if each.name == self.name else each for each in answer.answers]
        return replace(answer, answers=records)


@dataclass(frozen=True, slots=True)
class Rewrite:
    apply: Callable[[Rewritten], Rewritten | None]
    """Returns None if the rule does not match."""
    continues: bool


def rewrite(rules: Iterable[Rewrite], name: Name, kind: RdataType) -> Rewritten:
    """The first matching rule decides, unless it says `continue`. Raises ValueError if the new name is invalid."""
    query = Rewritten(name, kind)
    for rule in rules:
        if (found := rule.apply(query)) is not None:
            query = found
            if not rule.continues:
                break
    return query


def rewrite_words(line: Line) -> tuple[bool, list[str]]:
    """Whether the rule says `continue`, and its words from the field on; they may be spread over a block."""
    words = [*line.words, *(word for child in line.children for word in child.words)]
    mode = words.pop(0).lower() if words[0].lower() in ("continue", "stop") else "stop"
    return mode == "continue", [words[0].lower(), *words[1:]]


def read_rewrite(line: Line) -> Rewrite:
    """rewrite [continue|stop] name|type|ttl|rcode ARGUMENTS..."""
    continues, (field, *words) = rewrite_words(line)
    if field == "type":
        old, new = read_type(words[0]), read_type(words[1])
        return Rewrite(lambda query: replace(query, kind=new) if query.kind == old else None, continues)
    match, *words = [words[0].lower(), *words[1:]] if words[0].lower() in _MATCHES else ["exact", *words]
    if field == "name":
        return Rewrite(_name_rule(match, words[0], words[1], words[2:]), continues)
    matches = _renamer(match, words[0], ".")
    change = _ttl_change(words[1]) if field == "ttl" else _rcode_change(read_rcode(words[1]), read_rcode(words[2]))

    def apply(query: Rewritten) -> Rewritten | None:
        return None if matches(_text(query.name)) is None else replace(query, changes=(*query.changes, change))

    return Rewrite(apply, continues)


def _name_rule(match: str, old: str, new: str, options: Sequence[str]) -> Callable[[Rewritten], Rewritten | None]:
    rename = _renamer(match, old, new)
    auto, explicit = _answer_rules(options)

    def apply(query: Rewritten) -> Rewritten | None:
        before = _text(query.name)
        if (after := rename(before)) is None:
            return None
        changes = list(explicit)
        if auto and match == "suffix":
            changes[:0] = _both(_renamer("suffix", new, old))
        elif auto or match == "exact":
            changes[:0] = _both(partial(_moved, after, before))
        return Rewritten(read_name(after), query.kind, (*query.changes, *changes))

    return apply


def _answer_rules(options: Sequence[str]) -> tuple[bool, list[Change]]:
    """answer auto | answer name|value PATTERN REPLACEMENT, any number of times"""
    auto, changes, words = False, [], list(options)
    while words:
        word = words.pop(0)
        if word == "auto":
            auto = True
        elif word in ("name", "value"):
            rename = _renamer("regex", words.pop(0), words.pop(0))
            changes.append(_both(rename)[word == "value"])
        elif word != "answer":
            raise ValueError(f"expected `answer auto`, `answer name` or `answer value`, found {word}")
    return auto, changes


def _renamer(match: str, old: str, new: str) -> Rename:
    if match == "regex":
        pattern = read_pattern(old)
        if any(int(number) > pattern.groups for number in _GROUP.findall(new)):
            raise ValueError(f"{new} refers to a group that {old} does not have")
        return partial(_substituted, pattern, dotted(new))
    # CoreDNS appends a dot to every text. After a hyphen that could never match, so the text is taken as it is.
    old, new = (old.lower(), new.lower()) if old.endswith("-") else (dotted(old), dotted(new))
    renamers: dict[str, Rename] = {
        "exact": lambda name: new if name == old else None,
        "prefix": lambda name: new + name.removeprefix(old) if name.startswith(old) else None,
        "suffix": lambda name: name.removesuffix(old) + new if name.endswith(old) else None,
        "substring": lambda name: name.replace(old, new) if old in name else None,
    }
    return renamers[match]


def _substituted(pattern: Any, replacement: str, name: str) -> str | None:
    found = pattern.search(name)
    return None if found is None else _GROUP.sub(lambda number: found[int(number[1])] or "", replacement)


def _moved(old: str, new: str, name: str) -> str | None:
    return name.removesuffix(old) + new if name == old or name.endswith(f".{old}") else None


def _text(name: Name) -> str:
    return name.to_text().lower()


def _both(rename: Rename) -> tuple[Change, Change]:
    """The change of the records' names, and the change of the names in their data."""

    def renamed(name: Name) -> Name:
        text = rename(_text(name))
        return name if text is None else read_name(text)

    def in_data(rrset: dns.rrset.RRset) -> dns.rrset.RRset:
        if (field := _NAME_IN_DATA.get(dns.rdatatype.to_text(rrset.rdtype))) is None:
            return rrset
        data = [record.replace(**{field: renamed(getattr(record, field))}) for record in rrset]
        return dns.rrset.from_rdata_list(rrset.name, rrset.ttl, data)

    return partial(_each, lambda rrset: _with(rrset, name=renamed(rrset.name))), partial(_each, in_data)


def _ttl_change(text: str) -> Change:
    """SECONDS, or a range MIN-MAX in which one bound may be missing"""
    low, dash, high = text.partition("-")
    least_s = read_number(low) if low or not high else 0
    most_s = (read_number(high) if high else _TTL_MAX_S) if dash else least_s
    if least_s > most_s:
        raise ValueError(f"{text} is an empty range")
    return partial(clamp_ttls, least_s, most_s)


def clamp_ttls(least_s: int, most_s: int, answer: Answer) -> Answer:
    return _each(lambda rrset: _with(rrset, ttl_s=min(max(rrset.ttl, least_s), most_s)), answer)


def _rcode_change(old: dns.rcode.Rcode, new: dns.rcode.Rcode) -> Change:
    """The rule acts on records, as in CoreDNS, so a response without any keeps its code."""

    def change(answer: Answer) -> Answer:
        has_records = answer.answers or answer.authority or answer.additional
        return replace(answer, rcode=new) if answer.rcode == old and has_records else answer

    return change


def _each(change: Callable[[dns.rrset.RRset], dns.rrset.RRset], answer: Answer) -> Answer:
    answers, additional, authority = (
        list(map(change, section)) for section in (answer.answers, answer.additional, answer.authority)
    )
    return Answer(answer.rcode, answers, additional, authority, answer.follow)


def _with(rrset: dns.rrset.RRset, *, name: Name | None = None, ttl_s: int | None = None) -> dns.rrset.RRset:
    return dns.rrset.from_rdata_list(name or rrset.name, rrset.ttl if ttl_s is None else ttl_s, list(rrset))
