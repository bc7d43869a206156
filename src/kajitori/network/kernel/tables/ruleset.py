"""A ruleset as data, so that two can be merged and compared, and only the difference travels to the kernel."""

from collections.abc import Iterable, Iterator, Mapping
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field
from typing import Any

from kajitori.network.family import IPV4, IPFamily


@dataclass(frozen=True, slots=True)
class Ruleset:
    """The part of a table that changes with the cluster's objects. Base chains and the maps themselves never change.

    chains: rules by chain. maps: verdict by key, by map. elements: members by set. sets: declarations, by name, of the
    sets that come and go; others are always there.
    """

    chains: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    maps: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    elements: Mapping[str, AbstractSet[str]] = field(default_factory=dict)
    sets: Mapping[str, str] = field(default_factory=dict)

    def has_shape_of(self, other: Ruleset) -> bool:
        """Whether everything is equal except for the rules in chains, which cannot be read back as they were written:
        only their number counts."""
        mine, theirs = ({name: found for name, found in each.maps.items() if found} for each in (self, other))
        own, others = ({name: found for name, found in each.elements.items() if found} for each in (self, other))
        return (
            self.chains.keys() == other.chains.keys()
            and all(len(rules) == len(other.chains[name]) for name, rules in self.chains.items())
            and mine == theirs
            and own == others
            and self.sets.keys() == other.sets.keys()
        )


@dataclass(frozen=True, slots=True)
class Names:
    """Names of parts of a ruleset: chains, keys by map, members by set, sets. More can be added."""

    chains: set[str] = field(default_factory=set)
    maps: dict[str, set[str]] = field(default_factory=dict)
    elements: dict[str, set[str]] = field(default_factory=dict)
    sets: set[str] = field(default_factory=set)

    def add(self, rules: Ruleset) -> None:
        self.chains.update(rules.chains)
        for name, entries in rules.maps.items():
            self.maps.setdefault(name, set()).update(entries)
        for name, members in rules.elements.items():
            self.elements.setdefault(name, set()).update(members)
        self.sets.update(rules.sets)

    def __bool__(self) -> bool:
        return bool(self.chains or self.maps or self.elements or self.sets)

    def clear(self) -> None:
        for names in (self.chains, self.maps, self.elements, self.sets):
            names.clear()

    def of(self, rules: Ruleset) -> Ruleset:
        """The part of `rules` that has these names."""
        nothing: Mapping[str, str] = {}
        chains = {name: rules.chains[name] for name in self.chains if name in rules.chains}
        maps = {
            name: {key: found[key] for key in keys if key in found}
            for name, keys in self.maps.items()
            for found in (rules.maps.get(name, nothing),)
        }
        elements = {name: members & rules.elements.get(name, frozenset()) for name, members in self.elements.items()}
        sets = {name: rules.sets[name] for name in self.sets if name in rules.sets}
        return Ruleset(chains, maps, elements, sets)


UNKNOWN_RULES = ("unknown",)
"""Stands for a rule of a chain found in the kernel: no compiled chain equals it, so the chain is written again."""


def count_rules(listing: Iterable[Mapping[str, Any]]) -> dict[str, tuple[str, ...]]:
    """The chains in the output of `nft -json list table`, with as many unknown rules as each has."""
    found: dict[str, tuple[str, ...]] = {}
    for item in listing:
        if chain := item.get("chain"):
            found.setdefault(chain["name"], ())
        elif rule := item.get("rule"):
            found[rule["chain"]] = found.get(rule["chain"], ()) + UNKNOWN_RULES
    return found


def merge(parts: Iterable[Ruleset]) -> Ruleset:
    """All parts together. If two claim the same key of a map, the earlier one gets it."""
    chains: dict[str, tuple[str, ...]] = {}
    maps: dict[str, dict[str, str]] = {}
    elements: dict[str, set[str]] = {}
    sets: dict[str, str] = {}
    for part in parts:
        chains.update(part.chains)
        for name, entries in part.maps.items():
            if name not in maps:
                maps[name] = dict(entries)
                continue
            for key, verdict in entries.items():
                maps[name].setdefault(key, verdict)
        for name, members in part.elements.items():
            elements.setdefault(name, set()).update(members)
        sets.update(part.sets)
    return Ruleset(chains, maps, {name: frozenset(members) for name, members in elements.items()}, sets)


def difference(table: str, old: Ruleset, new: Ruleset, family: IPFamily = IPV4) -> str:
    """An nftables transaction that turns `old` into `new`; "" when they are equal.

    Chains and sets are added before the first reference to them, and removed after the last.
    """
    return "".join(f"{line}\n" for line in _lines(f"{family.nft} {table}", old, new))


def _lines(where: str, old: Ruleset, new: Ruleset) -> Iterator[str]:
    gone = sorted(old.chains.keys() - new.chains.keys())
    for name in sorted(new.sets.keys() - old.sets.keys()):
        yield f"add set {where} {name} {{ {new.sets[name]} }}"
    for name in sorted(new.chains.keys() - old.chains.keys()):
        yield f"add chain {where} {name}"
    yield from _map_removals(where, old, new)
    for name in gone:
        yield f"flush chain {where} {name}"
    for name, rules in sorted(new.chains.items()):
        known = old.chains.get(name)
        if known == rules:
            continue
        if known is not None:
            yield f"flush chain {where} {name}"
        for rule in rules:
            yield f"add rule {where} {name} {rule}"
    yield from _map_additions(where, old, new)
    for name in gone:
        yield f"delete chain {where} {name}"
    for name in sorted(old.sets.keys() - new.sets.keys()):
        yield f"delete set {where} {name}"


def _map_removals(where: str, old: Ruleset, new: Ruleset) -> Iterator[str]:
    for name, entries in sorted(old.maps.items()):
        kept = new.maps.get(name, {})
        stale = [key for key, verdict in sorted(entries.items()) if kept.get(key) != verdict]
        yield from _elements("delete", where, name, stale)
    for name, members in sorted(old.elements.items()):
        if name not in old.sets or name in new.sets:
            yield from _elements("delete", where, name, sorted(members - new.elements.get(name, frozenset())))


def _map_additions(where: str, old: Ruleset, new: Ruleset) -> Iterator[str]:
    for name, entries in sorted(new.maps.items()):
        known = old.maps.get(name, {})
        fresh = [f"{key} : {verdict}" for key, verdict in sorted(entries.items()) if known.get(key) != verdict]
        yield from _elements("add", where, name, fresh)
    for name, members in sorted(new.elements.items()):
        yield from _elements("add", where, name, sorted(members - old.elements.get(name, frozenset())))


def _elements(verb: str, where: str, name: str, items: list[str]) -> Iterator[str]:
    if items:
        yield f"{verb} element {where} {name} {{ {', '.join(items)} }}"
