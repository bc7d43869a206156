"""Divides the routes of one host by ranges of paths, in the order of their bytes.

A range has every route that can match a path in it, in the host's order. So the first match in the range is the first
match in the host. A range begins at each path whose hash says so, and a change therefore moves no other boundary.
"""

import re
import zlib
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import count, pairwise
from operator import attrgetter
from typing import Any, NamedTuple

from kajitori.network.envoy.resources.edits import differing
from kajitori.network.envoy.resources.rate_limits import zones_of

Resource = dict[str, Any]

PATHS_A_RANGE = 100
"""The mean number of paths from one boundary to the next."""
COPIES_MAX = 3
"""A host is not divided if that would multiply its routes by more than this."""
RANGES_MAX = 4
"""Nor if it would have this many times the expected ranges: a user can choose paths that are all boundaries."""
END = "\U0010ffff"
_BOUNDARY = re.compile(r"/[!-~]{1,100}")
"""The start of a path that can be a boundary. Its length limits the size of the pattern in `before`."""
_ENDINGS = {"path": "\0", "path_separated_prefix": chr(ord("/") + 1), "prefix": END}
"""For each kind of match, the text after which its path sorts behind all that it matches."""


class _Entry(NamedTuple):
    """The route matches only paths from `low` to before `high`."""

    route: Resource
    low: str
    high: str
    boundary: str
    zones: list[str]


@dataclass(frozen=True, slots=True, eq=False)
class PathRange:
    """The routes for the paths from `low` to before `high`, and the zones of their rate limits."""

    low: str
    high: str
    routes: list[Resource]
    zones: frozenset[str]


class PathRanges:
    """Remembers routes by their identity. A range that has not changed is the same object as before."""

    def __init__(self) -> None:
        self._forget()

    def _forget(self) -> None:
        self._routes: Sequence[Resource] = ()
        self._entries: dict[int, _Entry] = {}
        self._boundaries = Counter[str]()
        self._ranges: list[PathRange] = []
        self._joined: dict[tuple[PathRange, ...], PathRange] = {}

    def of(self, routes: Sequence[Resource]) -> list[PathRange]:
        """The ranges in their order; none if there would be too many, or too many copies of routes."""
        gone, new = differing(self._routes, routes)
        removed = {key: self._entries.pop(key) for key in gone}
        added = {key: removed.get(key) or _entry(route) for key, route in new.items()}
        self._routes = routes
        self._entries |= added
        if len(self._entries) != len(routes):  # the same route twice
            self._forget()
            return []
        self._boundaries += Counter(entry.boundary for entry in added.values())
        self._boundaries -= Counter(entry.boundary for entry in removed.values())
        self._ranges = self._divide(removed.values(), (added if self._ranges else self._entries).values())
        runs = list(_sharing_limits(self._ranges))
        due = [run for run in runs if len(run) > 1 and run not in self._joined]
        members = [(run[0].low, run[-1].high, {id(route) for each in run for route in each.routes}) for run in due]
        known = self._joined | dict(zip(due, self._ordered(members), strict=True))
        self._joined = {run: known.get(run) or run[0] for run in runs}
        return list(self._joined.values())

    def _divide(self, removed: Iterable[_Entry], added: Iterable[_Entry]) -> list[PathRange]:
        lows, old_lows = sorted({"", *self._boundaries}), [old.low for old in self._ranges]
        if len(lows) > RANGES_MAX * (1 + len(self._routes) // PATHS_A_RANGE):
            return []
        routes_max = COPIES_MAX * len(self._routes)
        spans = [(id(entry.route), _overlap(lows, entry.low, entry.high)) for entry in added]
        if sum(len(span) for _, span in spans) > routes_max:
            return []
        arrived: dict[int, set[int]] = defaultdict(set)
        for key, span in spans:
            for number in span:
                arrived[number].add(key)
        changed = set(arrived).union(*(_overlap(lows, entry.low, entry.high) for entry in removed))
        found, due = [], []
        for number, (low, high) in enumerate(pairwise([*lows, END])):
            olds = [self._ranges[place] for place in _overlap(old_lows, low, high)] if old_lows else []
            if number not in changed and [(old.low, old.high) for old in olds] == [(low, high)]:
                found.append(olds[0])
            else:
                known = (self._entries.get(id(route)) for old in olds for route in old.routes)
                kept = {id(entry.route) for entry in known if entry and entry.low < high and low < entry.high}
                due.append((low, high, kept | arrived[number]))
        found = sorted([*found, *self._ordered(due)], key=attrgetter("low"))
        return found if sum(len(each.routes) for each in found) <= routes_max else []

    def _ordered(self, members: Sequence[tuple[str, str, set[int]]]) -> Iterator[PathRange]:
        """Makes ranges of their bounds and the identities of their routes, with one pass over the host."""
        wanted = set[int]().union(*(keys for _, _, keys in members))
        places = dict(zip(filter(wanted.__contains__, map(id, self._routes if wanted else ())), count()))
        for low, high, keys in members:
            entries = [self._entries[key] for key in sorted(keys, key=places.__getitem__)]
            zones = frozenset(zone for entry in entries for zone in entry.zones)
            yield PathRange(low, high, [entry.route for entry in entries], zones)


def _entry(route: Resource) -> _Entry:
    """A regular expression, or a path whose case is ignored, may match anywhere."""
    match = route["match"]
    for kind, ending in _ENDINGS.items():
        if (path := match.get(kind)) and match.get("case_sensitive", True):
            start = _BOUNDARY.match(path)
            boundary = start[0] if start and zlib.crc32(start[0].encode()) % PATHS_A_RANGE == 0 else ""
            return _Entry(route, path, path + ending, boundary, zones_of(route))
    return _Entry(route, "", END, "", zones_of(route))


def _overlap(lows: Sequence[str], low: str, high: str) -> range:
    """The numbers of the ranges that have paths from `low` to before `high`."""
    return range(bisect_right(lows, low) - 1, bisect_left(lows, high))


def _sharing_limits(ranges: Sequence[PathRange]) -> Iterator[tuple[PathRange, ...]]:
    """Runs of ranges that must stay together: the token buckets of a rate limit belong to one route configuration."""
    last: dict[str, int] = {}
    for number, each in enumerate(ranges):
        last |= dict.fromkeys(each.zones, number)
    first = end = 0
    for number, each in enumerate(ranges):
        end = max(end, number, *map(last.__getitem__, each.zones))
        if end == number:
            yield tuple(ranges[first : number + 1])
            first = number + 1


def before(boundary: str) -> str:
    """An RE2 pattern for the paths that sort before a boundary. `\\C` is any byte: a path need not be UTF-8."""
    pattern = ""
    for code in map(ord, reversed(boundary)):
        rest = rf"|\x{code:02x}{pattern}" if pattern else ""
        pattern = rf"(?:[\x00-\x{code - 1:02x}]\C*{rest})?"
    return pattern
