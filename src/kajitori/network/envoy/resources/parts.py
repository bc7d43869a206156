"""Splits a large route configuration into parts, because Envoy rebuilds a whole one when any route in it changes.

The configuration that keeps the name becomes an index with one virtual host per part, which lists the hosts of that
part. Its routes have Envoy choose again in the part (see `filters.part_filters`). Envoy decides by the first route
which filters run, so the hosts of a part need the same filters, and the index enables them. The name of a part is a
hash of its hosts and filters: whichever version of a part Envoy has, it fits every index that names it.
"""

import hashlib
import zlib
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate, compress, count
from operator import attrgetter, is_not
from typing import Any, NamedTuple

from kajitori.network.envoy.resources.filters import LIMITS, PART_FILTERS
from kajitori.network.envoy.resources.paths import UNUSUAL_PATHS
from kajitori.network.envoy.resources.rate_limits import descriptors_by_zone, zones_of
from kajitori.network.envoy.resources.routes import EVERYTHING, OFF_FOR_HOSTS, PLAIN_HTTP, direct
from kajitori.network.envoy.resources.scripts import DISABLED, ENABLED

Resource = dict[str, Any]

PART_PREFIX = "part."
WHOLE_ROUTES_MAX = 512
"""A configuration with more routes is split. Up to here Envoy rebuilds it in 15 ms, and requests save the index."""
PART_ROUTES_MAX = 512
"""A part has more routes only if it is one host, or hosts that share a rate limit."""
_FAILED = direct(500, "500: the routes of this host were not found; Envoy's log has the reason\n")
_ORDER = attrgetter("position", "name")


class _Filters(NamedTuple):
    """The filters that hosts disable, and those that their routes enable, by the kind of request."""

    disabled: frozenset[str]
    usual: frozenset[str]
    plain_http: frozenset[str]
    unusual_path: frozenset[str]


@dataclass(frozen=True, slots=True, eq=False)
class _Group:
    """Virtual hosts that stay together: the token buckets of a rate limit belong to one route configuration."""

    name: str
    position: int
    hosts: tuple[Resource, ...]
    routes: int
    filters: _Filters
    zones: frozenset[str]


@dataclass(slots=True)
class _Part:
    hosts: list[Resource]
    filters: frozenset[str]
    zones: list[str]
    entry: Resource
    """Its virtual host in the index."""
    scope: Resource
    configuration: Resource | None = None


class Split(NamedTuple):
    first: Resource
    """The index, or the whole configuration."""
    parts: dict[str, Resource]
    scopes: dict[str, Resource]
    """One for the index and for each part."""


class _Shelf:
    """The groups that need the same filters, ordered by a hash of their names, and cut into parts."""

    def __init__(self) -> None:
        self.groups: list[_Group] = []
        self._routes: list[int] = []
        self._parts: dict[range, _Part] = {}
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

    def parts(self) -> Iterable[_Part]:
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
        self._shelves: dict[_Filters, _Shelf] = {}

    def split(self, whole: Resource) -> Split:
        """A small configuration stays as it is, without parts."""
        hosts, scopes = whole.get("virtual_hosts", ()), {whole["name"]: _scope(whole["name"])}
        is_small = len(hosts) <= WHOLE_ROUTES_MAX and sum(len(h.get("routes", ())) for h in hosts) <= WHOLE_ROUTES_MAX
        self._regroup(() if is_small else hosts)
        if is_small:
            return Split(whole, {}, scopes)
        parts = {part.entry["name"]: part for shelf in self._shelves.values() for part in shelf.parts()}
        before, self._common = self._common, {**whole, "virtual_hosts": []}
        is_changed = before != self._common
        due = [part for part in parts.values() if is_changed or not part.configuration]
        filters = whole["typed_per_filter_config"]
        descriptors = descriptors_by_zone(filters[LIMITS]) if any(part.zones for part in due) else {}
        for part in due:
            own = {name: settings for name, settings in filters.items() if name in part.filters}
            if LIMITS in own:
                own[LIMITS] = {**own[LIMITS], "descriptors": [descriptors[zone] for zone in part.zones]}
            part.configuration = _configuration(whole, part.entry["name"], part.hosts, own)
        return Split(
            _configuration(whole, whole["name"], [parts[name].entry for name in sorted(parts)], {}),
            {name: part.configuration for name, part in parts.items() if part.configuration},
            scopes | {name: part.scope for name, part in parts.items()},
        )

    def _regroup(self, hosts: Sequence[Resource]) -> None:
        before, after = _differing(self._hosts, hosts)
        self._hosts = hosts
        gone = [self._singles.pop(key) for key in before.keys() - after.keys()]
        loose = {key: _single(after[key]) for key in after.keys() - before.keys()}
        self._singles |= loose
        keys = [*(one.name for one in gone), *(zone for one in loose.values() for zone in one.zones)]
        for group in {self._groups[key] for key in keys if key in self._groups}:
            loose |= {id(host): self._singles[id(host)] for host in group.hosts if id(host) in self._singles}
            self._shelves[group.filters].remove(group)
            for key in _keys(group):
                del self._groups[key]
        for group in _joined(loose.values()):
            self._groups |= dict.fromkeys(_keys(group), group)
            self._shelves.setdefault(group.filters, _Shelf()).add(group)
        self._shelves = {filters: shelf for filters, shelf in self._shelves.items() if shelf.groups}


def _differing(before: Sequence[Resource], after: Sequence[Resource]) -> list[dict[int, Resource]]:
    """The elements of each list by their identity, without the start and the end that both have."""
    shorter = min(len(before), len(after))
    start = next(compress(count(), map(is_not, before, after)), shorter)
    end = min(next(compress(count(), map(is_not, reversed(before), reversed(after))), shorter), shorter - start)
    return [{id(host): host for host in hosts[start : len(hosts) - end]} for hosts in (before, after)]


def _configuration(whole: Resource, name: str, hosts: list[Resource], filters: Resource) -> Resource:
    return {**whole, "name": name, "virtual_hosts": hosts, "typed_per_filter_config": filters}


def _keys(group: _Group) -> list[str]:
    return [*(host["name"] for host in group.hosts), *group.zones]


def _single(host: Resource) -> _Group:
    usual, plain_http, every = set[str](), set[str](), set[str]()
    for route in host["routes"]:
        if names := route.get("typed_per_filter_config"):
            conditions = route["match"].get("headers", ())
            every.update(names)
            if not any(unusual in conditions for unusual in UNUSUAL_PATHS):
                plain_http.update(names)
                usual.update(() if PLAIN_HTTP in conditions else names)
    disabled = host.get("typed_per_filter_config", {}).keys() - OFF_FOR_HOSTS.keys()
    filters = _Filters(*map(frozenset, (disabled, usual, plain_http, every)))
    zones = frozenset(zone for route in host["routes"] for zone in zones_of(route))
    return _Group(host["name"], zlib.crc32(host["name"].encode()), (host,), len(host["routes"]), filters, zones)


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
    filters = _Filters(*(frozenset[str]().union(*each) for each in zip(*(m.filters for m in members), strict=True)))
    hosts, zones = tuple(m.hosts[0] for m in members), frozenset[str]().union(*(m.zones for m in members))
    return _Group(members[0].name, members[0].position, hosts, sum(m.routes for m in members), filters, zones)


def _part(groups: Sequence[_Group]) -> _Part:
    filters, hosts = groups[0].filters, [host for group in groups for host in group.hosts]
    domains = [domain for host in hosts for domain in host["domains"]]
    name = PART_PREFIX + hashlib.sha256(repr((domains, [sorted(each) for each in filters])).encode()).hexdigest()[:24]
    cases: list[tuple[Resource, frozenset[str]]] = [(EVERYTHING, filters.usual)]
    if filters.plain_http != filters.usual:
        cases.insert(0, ({**EVERYTHING, "headers": [PLAIN_HTTP]}, filters.plain_http))
    if filters.unusual_path != filters.usual:
        cases[:0] = [({**EVERYTHING, "headers": [unusual]}, filters.unusual_path) for unusual in UNUSUAL_PATHS]
    routes = [
        {"name": name, "match": match, "direct_response": _FAILED, "typed_per_filter_config": _switched(names, ENABLED)}
        for match, names in cases
    ]
    common = _switched(PART_FILTERS, ENABLED) | _switched(filters.disabled, DISABLED)
    entry = {"name": name, "domains": domains, "routes": routes, "typed_per_filter_config": common}
    zones = sorted(zone for group in groups for zone in group.zones)
    return _Part(hosts, filters.unusual_path, zones, entry, _scope(name))


def _switched(names: Iterable[str], switch: Resource) -> Resource:
    return dict.fromkeys(sorted(names), switch)


def _scope(name: str) -> Resource:
    """Makes a route configuration available under its name (envoy.config.route.v3.ScopedRouteConfiguration)."""
    return {
        "@type": "type.googleapis.com/envoy.config.route.v3.ScopedRouteConfiguration",
        "name": name,
        "route_configuration_name": name,
        "key": {"fragments": [{"string_key": name}]},
    }
