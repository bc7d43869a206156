"""The routes of listeners as Envoy route configurations: one for each port with plain HTTP and each HTTPS listener.

A host belongs to the most specific listener of its port ("Listener Isolation" in the reference of Gateway), and there
to the routes that name it most closely.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import product
from typing import Any

from kajitori.network.envoy.resources import routes as envoy_routes
from kajitori.network.envoy.resources.filters import UNDERSCORES
from kajitori.network.envoy.resources.forwarded import FORWARDED
from kajitori.network.envoy.resources.paths import NO_HIDDEN_SLASH, normalizing_routes
from kajitori.network.envoy.resources.scripts import DISABLED, SCRIPTS, sources
from kajitori.network.gateway.authentication import guard_of
from kajitori.network.gateway.hosts import covers, specificity
from kajitori.network.gateway.matches import Rank
from kajitori.network.gateway.model import Listener

Resource = dict[str, Any]
Order = tuple[Rank, tuple[str, str, str], int, int]
"""The rank of a match, the age of its route, and its place there."""

_NOT_FOUND = {"status": 404, "body": {"inline_string": "404: no route of this Gateway has a rule for this request\n"}}
MISDIRECTED = {"status": 421, "body": {"inline_string": "421: another listener serves this host\n"}}
_EVERYTHING = {"prefix": "/"}
_FILTERS = envoy_routes.OFF_FOR_HOSTS | {UNDERSCORES: DISABLED}
_LOOKALIKES = [
    "".join(map(str.__add__, name.split("-"), (*marks, ""), strict=False))
    for name in (*dict(FORWARDED), "x-forwarded-proto")
    for marks in product("-_", repeat=name.count("-"))
    if "_" in marks
]
"""Names with underscores are valid in a Gateway, but an application may take these for the headers that it trusts."""


@dataclass(slots=True)
class Site:
    """The Envoy routes of one listener by host, in any order."""

    listener: Listener
    routes: dict[str, list[tuple[Order, Resource]]] = field(default_factory=lambda: defaultdict(list))
    known: dict[str, tuple[list[tuple[Order, Resource]], Resource]] = field(default_factory=dict)
    """The virtual hosts of the last compilation, with their routes. An unchanged one is not encoded again."""

    def virtual_host(self, host: str) -> Resource:
        routes, known = self.routes.get(host, []), self.known.get(host)
        if known is None or known[0] != routes:
            ordered = [route for _, route in sorted(routes, key=first_to_last)]
            known = self.known[host] = routes, _virtual_host(host, ordered)
        return known[1]

    def emptied(self) -> Site:
        """The site for the next compilation."""
        return Site(self.listener, known={host: self.known[host] for host in self.routes if host in self.known})


def owner_of(host: str, listeners: Iterable[Listener]) -> Listener:
    """The listener that a request for this host belongs to; one of them must cover it."""
    return max((one for one in listeners if covers(one.host, host)), key=lambda one: specificity(one.host))


def route_configuration(name: str, sites: Sequence[Site], others: Iterable[Listener] = ()) -> Resource:
    """`others` are listeners whose hosts must be asked for by a connection of their own."""
    listeners = [site.listener for site in sites]
    hosts: dict[str, Resource] = {}
    for site in sites:
        for host in (site.listener.host, *site.routes):
            if owner_of(host, listeners) is site.listener:
                hosts[host] = site.virtual_host(host)
    for other in others:
        if other.host not in hosts:
            response = {"match": _EVERYTHING, "direct_response": MISDIRECTED}
            hosts[other.host] = {"name": other.host or "*", "domains": [other.host or "*"], "routes": [response]}
    used = {
        name for host in hosts.values() for one in host["routes"] for name in one.get("typed_per_filter_config", ())
    }
    scripts = sources(script for script in SCRIPTS if script in used)
    found = envoy_routes.route_configuration(name, [hosts[host] for host in sorted(hosts)], scripts)
    return found | {"validate_clusters": False}


def first_to_last(entry: tuple[Order, Resource]) -> Order:
    rank, age, rule, match = entry[0]
    return tuple(-part for part in rank), age, rule, match


def _virtual_host(host: str, routes: list[Resource]) -> Resource:
    last = {"match": _EVERYTHING, "direct_response": _NOT_FOUND}
    first = [NO_HIDDEN_SLASH] if len(set(map(guard_of, routes))) > 1 else []
    return {
        "name": host or "*",
        "domains": [host or "*"],
        "routes": [*first, *normalizing_routes(routes, decodes=False), *routes, last],
        "request_headers_to_remove": _LOOKALIKES,
        "typed_per_filter_config": _FILTERS,
    }


NO_ROUTES = _virtual_host("", [])
"""Responds with 404 for every host."""


def has_rules(host: Resource) -> bool:
    """Whether a virtual host has more than its final 404 or 421."""
    return len(host["routes"]) > 1
