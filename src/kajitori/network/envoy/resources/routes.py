"""Routing as an Envoy route configuration (envoy.config.route.v3.RouteConfiguration)."""

import re
from bisect import bisect_left
from dataclasses import replace
from itertools import chain
from typing import Any, NamedTuple

from kajitori.api.kinds.networking import INGRESS
from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources import cors
from kajitori.network.envoy.resources.canary import canary_clusters, conditions, shares
from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.envoy.resources.edits import edits
from kajitori.network.envoy.resources.filters import LIMITS, SCOPE
from kajitori.network.envoy.resources.forwarded import FORWARDED
from kajitori.network.envoy.resources.location import Location, redirect_of, set_header
from kajitori.network.envoy.resources.misdirected import NOT_ON_SHARED_TLS, SHARED_TLS
from kajitori.network.envoy.resources.paths import NO_HIDDEN_SLASH, canonical, filters_in, normalizing_routes
from kajitori.network.envoy.resources.patterns import path_pattern
from kajitori.network.envoy.resources.rate_limits import Buckets
from kajitori.network.envoy.resources.request_metrics import RouteLabels
from kajitori.network.envoy.resources.retries import with_repetition
from kajitori.network.envoy.resources.rules import Rule
from kajitori.network.envoy.resources.scripts import DISABLED, SCRIPTS, sources
from kajitori.network.envoy.resources.settings import RateLimit
from kajitori.network.envoy.resources.table import Table

Resource = dict[str, Any]

ROUTES = "ingresses"
"""The name of the route configuration. An Envoy that outlives an upgrade keeps following it."""
NOT_FOUND = "404: no Ingress has a rule for this host and path\n"
EVERYTHING = {"prefix": "/"}
PLAIN_HTTP = {"name": "x-forwarded-proto", "string_match": {"exact": "http"}}
_INT64_MAX = (1 << 63) - 1
UPGRADE = "x-kajitori-upgrade"
"""The client's `Upgrade` header, while Envoy sees a protocol that it knows (see `listeners.py`)."""
OFF_FOR_HOSTS = dict.fromkeys((*SCRIPTS, LIMITS), DISABLED)
"""The filters that the route configuration configures, and that only single routes enable."""


def route_configuration(name: str, virtual_hosts: list[Resource], filters: Resource) -> Resource:
    """A route's own changes of headers come after those for all routes."""
    headers = (*FORWARDED, ("upgrade", f"%REQ({UPGRADE})%"))
    return {
        "@type": "type.googleapis.com/envoy.config.route.v3.RouteConfiguration",
        "name": name,
        "ignore_port_in_host_matching": True,
        "most_specific_header_mutations_wins": True,
        "virtual_hosts": virtual_hosts,
        # CGI programs take the header Proxy for their HTTP proxy (httpoxy).
        "request_headers_to_remove": ["proxy", SCOPE, SHARED_TLS],
        "request_headers_to_add": [set_header(*header) for header in headers],
        "typed_per_filter_config": filters,
    }


class Routes:
    """The route configuration of all Ingresses, changed host by host. Equal input gives equal output."""

    def __init__(self, https_port: int) -> None:
        self._https_port = https_port
        self._names: list[str] = []
        self._hosts: list[Resource] = []
        """In the order of `_names`, which are sorted."""
        self._compilers: dict[str, _HostCompiler] = {}
        self._buckets = Buckets()

    def put(self, host: str, rules: list[Rule], *, has_certificate: bool, passes_tls: bool = False) -> None:
        """`host` is "" for all that have no rules of their own. With `passes_tls`, its pods terminate TLS."""
        compiler = self._compilers.get(host)
        if compiler is None or compiler.has_certificate != has_certificate:
            compiler = _HostCompiler(host, has_certificate=has_certificate, https_port=self._https_port)
        self.remove(host)
        self._compilers[host], place = compiler, bisect_left(self._names, host)
        self._names.insert(place, host)
        self._hosts.insert(place, compiler.virtual_host(rules, passes_tls=passes_tls))

    def remove(self, host: str) -> None:
        if self._compilers.pop(host, None):
            place = bisect_left(self._names, host)
            del self._names[place], self._hosts[place]

    def configuration(self, limits: Table[ObjectKey, RateLimit]) -> Resource:
        """`limits` are those of the rules, by Ingress."""
        filters = sources() | ({LIMITS: self._buckets.of(limits)} if limits else {})
        return route_configuration(ROUTES, self._hosts.copy(), filters)


class _Traits(NamedTuple):
    """The properties of a rule that matter for its whole host. Most rules have none."""

    guards: tuple[object, ...] = ()
    filters: frozenset[str] = frozenset()
    has_app_root: bool = False


_NO_TRAITS = _Traits()


class _HostCompiler:
    def __init__(self, host: str, *, has_certificate: bool, https_port: int) -> None:
        self._host = host
        self.has_certificate = has_certificate
        self._https_port = https_port
        self._rules: list[Rule] = []
        self._routes_of: list[list[Resource]] = []
        self._traits_of: list[_Traits] = []
        """These two have an element for each of the rules."""

    def virtual_host(self, rules: list[Rule], *, passes_tls: bool) -> Resource:
        for old, new in reversed(list(edits(self._rules, rules))):
            known = dict(
                zip(
                    map(id, self._rules[old]), zip(self._routes_of[old], self._traits_of[old], strict=True), strict=True
                )
            )
            compiled = [known.get(id(rule)) or self._compile(rule) for rule in rules[new]]
            self._routes_of[old] = [routes for routes, _ in compiled]
            self._traits_of[old] = [traits for _, traits in compiled]
        self._rules, traits = rules, set(self._traits_of)
        routes = self._app_root(rules) if any(each.has_app_root for each in traits) else []
        filters = filters_in(routes).union(*(each.filters for each in traits))
        routes += chain.from_iterable(self._routes_of)
        if not routes or routes[-1]["match"] != EVERYTHING:
            routes.append(_NO_RULE)
        if passes_tls:
            routes.insert(0, NOT_ON_SHARED_TLS)
        routes[:0] = normalizing_routes(routes, decodes=True, filters=filters)
        if len({each.guards for each in traits}) > 1:
            routes.insert(0, NO_HIDDEN_SLASH)
        name = self._host or "*"
        return {"name": name, "domains": [name], "routes": routes, "typed_per_filter_config": OFF_FOR_HOSTS}

    def _compile(self, rule: Rule) -> tuple[list[Resource], _Traits]:
        name = _route_name(rule)
        routes = [{"name": name, **route} for route in self._routes(rule)]
        traits = _Traits(rule.settings.guards, filters_in(routes), bool(rule.settings.app_root))
        return routes, _NO_TRAITS if traits == _NO_TRAITS else traits

    def _app_root(self, rules: list[Rule]) -> list[Resource]:
        """`/` is redirected whichever paths the Ingress has, as in ingress-nginx."""
        for rule in rules:
            if rule.settings.app_root and rule.host == self._host and not rule.settings.closed:
                location, match = Location(rule), match_of(replace(rule, path="/", exact=True, pattern=False))
                redirect = location.redirect(302, to=location.text(rule.settings.app_root))
                return [{"name": _route_name(rule), "match": match, **redirect}]
        return []

    def _routes(self, rule: Rule) -> list[Resource]:
        settings, match = rule.settings, match_of(rule)
        if settings.closed:
            return [_respond(match, 503, "503: this Ingress is closed; its events have the reason\n")]
        found = [
            {"match": _with(match, *headers), **Location(rule, origins).respond({"status": 204})}
            for headers, origins in (cors.preflights(settings.cors) if settings.cors else ())
        ]
        if settings.redirects:
            return [*found, {"match": match, **redirect_of(rule)}]
        if rule.needs_https(has_certificate=self.has_certificate):
            port = f":{self._https_port}" if self._https_port != 443 else ""
            wanted = {"https_port": port, "strips_slash": settings.strips_trailing_slash}
            found.append({"match": _with(match, PLAIN_HTTP), **Location(rule).redirect(308, **wanted)})
        target = rule.target
        if isinstance(target, str):
            return [*found, _respond(match, 503, f"503: {target}\n")]
        if settings.body_bytes_max:
            too_long = {"start": settings.body_bytes_max + 1, "end": _INT64_MAX}
            condition = {"name": "content-length", "range_match": too_long}
            response = Location(rule).respond(direct(413, "413: the request body is too large\n"))
            found.append({"match": _with(match, condition), **response})
        fields = Location(rule).forward()
        for headers, backends in _backends(rule, target):
            found += with_repetition({**fields, "match": _with(match, *headers), "route": backends | fields["route"]})
        return found


def _respond(match: Resource, status: int, body: str) -> Resource:
    return {"match": match, "direct_response": direct(status, body)}


def _with(match: Resource, *headers: Resource) -> Resource:
    return {**match, "headers": [*match.get("headers", ()), *headers]} if headers else match


def match_of(rule: Rule) -> Resource:
    match: Resource
    if rule.pattern:
        match = {"safe_regex": {"regex": path_pattern(rule.path)}}
    elif rule.exact:
        match = {"path": canonical(rule.path)}
    elif rule.path == "/" or rule.within:
        match = {"prefix": canonical(rule.path)}
    else:
        match = {"path_separated_prefix": canonical(rule.path).rstrip("/")}
    if rule.ignores_case:
        match["case_sensitive"] = False
    if rule.settings.scheme:
        match = _with(match, {"name": "x-forwarded-proto", "string_match": {"exact": rule.settings.scheme}})
    if rule.host.startswith("*."):
        # Envoy's wildcard covers any number of labels, an Ingress's exactly one.
        pattern = rf"(?i)[^.]+{re.escape(rule.host[1:])}(:\d*)?"
        match = _with(match, {"name": ":authority", "string_match": {"safe_regex": {"regex": pattern}}})
    return match


def _backends(rule: Rule, target: Upstream) -> list[tuple[list[Resource], Resource]]:
    """The clusters of an action, with the conditions for them; the last one has none."""
    split = canary_clusters(rule)
    if split is None:
        return [([], {"cluster": target.name})]
    main, other, canary = split
    found = [([when], {"cluster": other.name if wanted else main.name}) for when, wanted in conditions(canary)]
    weighted = shares(canary, main, other)
    return [*found, ([], {"weighted_clusters": weighted} if weighted else {"cluster": main.name})]


def _route_name(rule: Rule) -> str:
    service = rule.backend.service if rule.backend else ""
    port = str(rule.target.number) if isinstance(rule.target, Upstream) else ""
    return RouteLabels(INGRESS.kind, *rule.owner, service, port, rule.host, rule.written or "/").route_name


def direct(status: int, body: str) -> Resource:
    return {"status": status, "body": {"inline_string": body}}


_NO_RULE = _respond(EVERYTHING, 404, NOT_FOUND)
