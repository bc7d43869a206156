"""One part of a split route configuration, and the routes by which the index leads to it (see `parts`)."""

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple

from kajitori.network.envoy.resources.filters import PART_FILTERS
from kajitori.network.envoy.resources.paths import UNUSUAL_PATHS
from kajitori.network.envoy.resources.routes import OFF_FOR_HOSTS, PLAIN_HTTP, direct
from kajitori.network.envoy.resources.scripts import DISABLED, ENABLED

Resource = dict[str, Any]

PART_PREFIX = "part."
_FAILED = direct(500, "500: the routes of this host were not found; Envoy's log has the reason\n")


class Filters(NamedTuple):
    """The filters that hosts disable, and those that their routes enable, by the kind of request."""

    disabled: frozenset[str]
    usual: frozenset[str]
    plain_http: frozenset[str]
    unusual_path: frozenset[str]


@dataclass(slots=True)
class Part:
    name: str
    hosts: list[Resource]
    filters: Filters
    zones: list[str]
    routes: list[Resource]
    """Those of the index that lead here."""
    scope: Resource
    configuration: Resource | None = None
    common: Resource | None = None
    """The rest of the whole configuration, at the time when `configuration` was made."""


def filters_of(host: Resource) -> Filters:
    usual, plain_http, every = set[str](), set[str](), set[str]()
    for route in host["routes"]:
        if names := route.get("typed_per_filter_config"):
            conditions = route["match"].get("headers", ())
            every.update(names)
            if not any(unusual in conditions for unusual in UNUSUAL_PATHS):
                plain_http.update(names)
                usual.update(() if PLAIN_HTTP in conditions else names)
    disabled = host.get("typed_per_filter_config", {}).keys() - OFF_FOR_HOSTS.keys()
    return Filters(*map(frozenset, (disabled, usual, plain_http, every)))


def all_of(filters: Iterable[Filters]) -> Filters:
    return Filters(*(frozenset[str]().union(*each) for each in zip(*filters, strict=True)))


def new_part(
    requests: object, match: Resource, hosts: list[Resource], filters: Filters, zones: Iterable[str], *, whole: bool
) -> Part:
    """`requests` identifies those that the part serves, and `match` selects them among those for its hosts. Without
    `whole`, the index has routes of its own for unusual paths."""
    name = PART_PREFIX + hashlib.sha256(repr((requests, [sorted(each) for each in filters])).encode()).hexdigest()[:24]
    cases: list[tuple[Resource, frozenset[str]]] = [(match, filters.usual)]
    if filters.plain_http != filters.usual:
        cases.insert(0, ({**match, "headers": [PLAIN_HTTP]}, filters.plain_http))
    if whole and filters.unusual_path != filters.usual:
        cases[:0] = [({**match, "headers": [unusual]}, filters.unusual_path) for unusual in UNUSUAL_PATHS]
    routes = [
        {"name": name, "match": case, "direct_response": _FAILED, "typed_per_filter_config": switched(names, ENABLED)}
        for case, names in cases
    ]
    return Part(name, hosts, filters, sorted(zones), routes, scope(name))


def index_host(name: str, domains: list[str], routes: list[Resource], filters: Filters) -> Resource:
    common = switched(PART_FILTERS, ENABLED) | switched(filters.disabled, DISABLED)
    return {"name": name, "domains": domains, "routes": routes, "typed_per_filter_config": common}


def switched(names: Iterable[str], switch: Resource) -> Resource:
    return dict.fromkeys(sorted(names), switch)


def scope(name: str) -> Resource:
    """Makes a route configuration available under its name (envoy.config.route.v3.ScopedRouteConfiguration)."""
    return {
        "@type": "type.googleapis.com/envoy.config.route.v3.ScopedRouteConfiguration",
        "name": name,
        "route_configuration_name": name,
        "key": {"fragments": [{"string_key": name}]},
    }


class Section(NamedTuple):
    """A virtual host of the index, and the parts to which it leads."""

    host: Resource
    parts: list[Part]
