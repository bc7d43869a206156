"""Splits one large host into parts by ranges of paths.

The index finds the range of a canonical path with a pattern for each boundary. The routes for other paths (see `paths`)
move from the host to the index: `lua/paths.lua` looks up the part after it has made the path canonical.
"""

from itertools import takewhile
from typing import Any

from kajitori.network.envoy.resources.filters import PART_FILTERS
from kajitori.network.envoy.resources.part_index import (
    PART_PREFIX,
    Filters,
    Part,
    Section,
    filters_of,
    index_host,
    new_part,
    switched,
)
from kajitori.network.envoy.resources.path_ranges import END, PathRange, PathRanges, before
from kajitori.network.envoy.resources.paths import NO_HIDDEN_SLASH, is_preliminary, normalizes
from kajitori.network.envoy.resources.routes import EVERYTHING
from kajitori.network.envoy.resources.scripts import DISABLED, PATHS, sources

Resource = dict[str, Any]


class PathParts:
    """The parts of one host, each kept until its range changes."""

    def __init__(self) -> None:
        self._ranges = PathRanges()
        self._parts: dict[PathRange, Part] = {}
        self._common: tuple[Resource, bool] | None = None

    def split(self, host: Resource) -> tuple[Section, Filters] | None:
        """Also returns the filters of the routes that have moved to the index. None if the host must stay whole."""
        first = list(takewhile(is_preliminary, host["routes"]))
        ranges = self._ranges.of(host["routes"][len(first) :])
        if len(ranges) < 2 or not any(map(normalizes, first)):
            return None
        common = {**host, "routes": []}, first[0] is NO_HIDDEN_SLASH
        known = self._parts if common == self._common else {}
        self._parts, self._common = {each: known.get(each) or _part(*common, each) for each in ranges}, common
        parts = list(self._parts.values())
        table = {"boundaries": [each.low for each in ranges[1:]], "parts": [part.name for part in parts]}
        routes = [*(_for_index(route, table) for route in first), *(route for part in parts for route in part.routes)]
        filters = filters_of({**host, "routes": first})
        return Section(index_host(PART_PREFIX + host["name"], host["domains"], routes, filters), parts), filters


def _part(host: Resource, rejects_hidden_slash: bool, paths: PathRange) -> Part:
    """An index must not lead to a part that relies on a check which this index lacks, so the check is in the name."""
    own = {**host, "routes": paths.routes}
    match = EVERYTHING if paths.high == END else {"safe_regex": {"regex": before(paths.high)}}
    requests = host["domains"], paths.low, paths.high, rejects_hidden_slash
    return new_part(requests, match, [own], filters_of(own), paths.zones, whole=False)


def _for_index(route: Resource, table: Resource) -> Resource:
    filters = route.get("typed_per_filter_config", {}) | switched(PART_FILTERS, DISABLED)
    if not normalizes(route):
        return {**route, "typed_per_filter_config": filters}
    metadata = {"filter_metadata": {PATHS: route["metadata"]["filter_metadata"][PATHS] | table}}
    return {**route, "metadata": metadata, "typed_per_filter_config": filters | sources([PATHS])}
