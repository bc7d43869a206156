"""Splits a large route configuration into parts, because Envoy rebuilds a whole one when any route in it changes.

The configuration that keeps the name becomes an index with one virtual host per part, which lists the hosts of that
part. Its routes have Envoy choose again in the part (see `filters.part_filters`). Envoy decides by the first route
which filters run, so the hosts of a part need the same filters, and the index enables them. The name of a part is a
hash of its hosts and filters: whichever version of a part Envoy has, it fits every index that names it. A large host
has several parts (`path_parts`).
"""

import zlib
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate
from operator import attrgetter, itemgetter
from typing import Any, NamedTuple

from kajitori.network.envoy.resources.edits import differing
from kajitori.network.envoy.resources.filters import LIMITS
from kajitori.network.envoy.resources.part_index import (
    Filters,
    Section,
    all_of,
    filters_of,
    index_host,
    new_part,
    scope,
)
from kajitori.network.envoy.resources.path_parts import PathParts
from kajitori.network.envoy.resources.rate_limits import descriptors_by_zone, zones_of
from kajitori.network.envoy.resources.routes import EVERYTHING

Resource = dict[str, Any]

WHOLE_ROUTES_MAX = 512
"""A configuration with more routes is split. Up to here Envoy rebuilds it in 15 ms, and requests save the index."""
PART_ROUTES_MAX = 512
"""A host with more routes is split by path. A part has more if that fails, or if its hosts share a rate limit."""
_ORDER = attrgetter("position", "name")


@dataclass(frozen=True, slots=True, eq=False)
class _Group:
    """Virtual hosts that stay together: the token buckets of a rate limit belong to one route configuration."""

    name: str
    position: int
    hosts: tuple[Resource, ...]
    routes: int
    filters: Filters
    zones: frozenset[str]
    section: Section | None = None
    """The parts of a single host that is split by path."""


class Split(NamedTuple):
    first: Resource
    """The index, or the whole configuration."""
    parts: dict[str, Resource]
    scopes: dict[str, Resource]
    """One for the index and for each part."""


class _FilterBucket:
    """The groups that need the same filters, ordered by a hash of their names, and cut into parts."""

    def __init__(self) -> None:
        self.groups: list[_Group] = []
        self._routes: list[int] = []
        self._parts: dict[range, Section] = {}
        """The parts by their range of positions."""
        self._changed: list[int] = []

    def add(self, group: _Group) -> None:
        place = bisect_left(self.groups, _ORDER(group), key=_ORDER)
        self.groups.insert(place, group)
        self._routes.insert(place, group.routes)
        self._changed.append(group.position)

    def remove(self, group: _Group) -> None:
        place = bisect_left(self.groups, _ORDER(group), key=_ORDER)
        del self.groups[place], self._routes[place]
        self._changed.append(group.position)

    def parts(self) -> Iterable[Section]:
        if self._changed:
            kept = {span: part for span, part in self._parts.items() if not any(map(span.__contains__, self._changed))}
            self._parts = {span: kept.get(span) or _part(self.groups[first:end]) for span, first, end in self._runs()}
            self._changed = []
        return self._parts.values()

    def _runs(self) -> Iterator[tuple[range, int, int]]:
        """Halves the range of positions until each run is small enough, so a new host changes no other run."""
        routes_before = [0, *accumulate(self._routes)]
        runs = [(range(1 << 32), 0, len(self.groups))]
        for span, first, end in runs:
            if min(end - first, len(span)) > 1 and routes_before[end] - routes_before[first] > PART_ROUTES_MAX:
                half = len(span) // 2
                cut = bisect_left(self.groups, span[half], first, end, key=attrgetter("position"))
                runs += [(span[:half], first, cut), (span[half:], cut, end)]
            elif first < end:
                yield span, first, end


class Parts:
    """Remembers virtual hosts by their identity, so a change costs the work on its part. Equal input gives equal
    output."""

    def __init__(self) -> None:
        self._hosts: Sequence[Resource] = ()
        self._common: Resource = {}
        """The rest of the configuration."""
        self._singles: dict[int, _Group] = {}
        self._groups: dict[str, _Group] = {}
        """The groups by the name of each host, and by each zone of a rate limit."""
        self._shelves: dict[Filters, _FilterBucket] = {}
        self._path_parts: dict[str, PathParts] = {}
        self._by_path: dict[str, Section] = {}
        """The hosts that are split by path, and so on no shelf."""

    def split(self, whole: Resource) -> Split:
        """A small configuration stays as it is, without parts."""
        hosts, scopes = whole.get("virtual_hosts", ()), {whole["name"]: scope(whole["name"])}
        is_small = len(hosts) <= WHOLE_ROUTES_MAX and sum(len(h.get("routes", ())) for h in hosts) <= WHOLE_ROUTES_MAX
        self._regroup(() if is_small else hosts)
        if is_small:
            return Split(whole, {}, scopes)
        sections = [*self._by_path.values(), *(each for shelf in self._shelves.values() for each in shelf.parts())]
        parts = {part.name: part for section in sections for part in section.parts}
        if (common := {**whole, "virtual_hosts": []}) != self._common:
            self._common = common
        due = [part for part in parts.values() if part.common is not self._common]
        filters = whole["typed_per_filter_config"]
        descriptors = descriptors_by_zone(filters[LIMITS]) if any(part.zones for part in due) else {}
        for part in due:
            own = {name: settings for name, settings in filters.items() if name in part.filters.unusual_path}
            if LIMITS in own:
                own[LIMITS] = {**own[LIMITS], "descriptors": [descriptors[zone] for zone in part.zones]}
            part.configuration = _configuration(whole, part.name, part.hosts, own)
            part.common = self._common
        return Split(
            _configuration(whole, whole["name"], sorted((each.host for each in sections), key=itemgetter("name")), {}),
            {name: part.configuration for name, part in parts.items() if part.configuration},
            scopes | {name: part.scope for name, part in parts.items()},
        )

    def _regroup(self, hosts: Sequence[Resource]) -> None:
        before, after = differing(self._hosts, hosts)
        self._hosts = hosts
        gone = [self._singles.pop(key) for key in before.keys() - after.keys()]
        known = {one.name: self._path_parts.pop(one.name, None) for one in gone}
        loose = {key: self._single(after[key], known.get(after[key]["name"])) for key in after.keys() - before.keys()}
        self._singles |= loose
        keys = [*(one.name for one in gone), *(zone for one in loose.values() for zone in one.zones)]
        for group in {self._groups[key] for key in keys if key in self._groups}:
            loose |= {id(host): self._singles[id(host)] for host in group.hosts if id(host) in self._singles}
            if not self._by_path.pop(group.name, None):
                self._shelves[group.filters].remove(group)
            for key in _keys(group):
                del self._groups[key]
        for group in _joined(loose.values()):
            self._groups |= dict.fromkeys(_keys(group), group)
            if group.section:
                self._by_path[group.name] = group.section
            else:
                self._shelves.setdefault(group.filters, _FilterBucket()).add(group)
        self._shelves = {filters: shelf for filters, shelf in self._shelves.items() if shelf.groups}

    def _single(self, host: Resource, known: PathParts | None) -> _Group:
        name, routes = host["name"], host["routes"]
        split = None
        if len(routes) > PART_ROUTES_MAX:
            split = self._path_parts.setdefault(name, known or PathParts()).split(host)
        if split:
            section, first = split
            filters = all_of([first, *(part.filters for part in section.parts)])
            zones = frozenset[str]().union(*(part.zones for part in section.parts))
        else:
            section, filters = None, filters_of(host)
            zones = frozenset(zone for route in routes for zone in zones_of(route))
        return _Group(name, zlib.crc32(name.encode()), (host,), len(routes), filters, zones, section)


def _configuration(whole: Resource, name: str, hosts: list[Resource], filters: Resource) -> Resource:
    return {**whole, "name": name, "virtual_hosts": hosts, "typed_per_filter_config": filters}


def _keys(group: _Group) -> list[str]:
    return [*(host["name"] for host in group.hosts), *group.zones]


def _joined(singles: Iterable[_Group]) -> Iterator[_Group]:
    """Joins the hosts that are connected by zones."""
    left = dict.fromkeys(singles)
    by_zone: dict[str, list[_Group]] = {}
    for one in left:
        for zone in one.zones:
            by_zone.setdefault(zone, []).append(one)
    while left:
        members = [left.popitem()[0]]
        for member in members:
            for other in (other for zone in member.zones for other in by_zone.pop(zone, ()) if other in left):
                del left[other]
                members.append(other)
        yield members[0] if len(members) == 1 else _together(sorted(members, key=_ORDER))


def _together(members: Sequence[_Group]) -> _Group:
    filters = all_of(member.filters for member in members)
    hosts, zones = tuple(m.hosts[0] for m in members), frozenset[str]().union(*(m.zones for m in members))
    return _Group(members[0].name, members[0].position, hosts, sum(m.routes for m in members), filters, zones)


def _part(groups: Sequence[_Group]) -> Section:
    filters, hosts = groups[0].filters, [host for group in groups for host in group.hosts]
    domains = [domain for host in hosts for domain in host["domains"]]
    zones = (zone for group in groups for zone in group.zones)
    part = new_part(domains, EVERYTHING, hosts, filters, zones, whole=True)
    return Section(index_host(part.name, domains, part.routes, filters), [part])
