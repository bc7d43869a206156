"""Compiles one route. Its errors are reported in its status and never affect other routes."""

import logging
import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from kajitori.api.gateway import kinds
from kajitori.api.meta import Object, ObjectKey, key_of, namespace_of
from kajitori.network.envoy.resources.certificates import Certificate
from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.envoy.resources.patterns import literal_start
from kajitori.network.envoy.resources.request_metrics import RouteLabels
from kajitori.network.envoy.resources.retries import with_repetition
from kajitori.network.gateway.actions import NOWHERE, Action, Place, action_of, respond
from kajitori.network.gateway.attachments import Parent
from kajitori.network.gateway.authentication import auth_filters, mark_guard
from kajitori.network.gateway.backends import Backends
from kajitori.network.gateway.matches import Rank, grpc_match, http_match
from kajitori.network.gateway.model import HTTPS, RESOLVED, Condition, Conditions, Listener, age
from kajitori.network.gateway.virtual_hosts import Order

logger = logging.getLogger(__name__)

Resource = dict[str, Any]
Share = tuple[str, int]
"""A cluster and its weight."""
Find = Callable[[Object], Upstream | Condition]

_HTTP_KINDS = {kinds.HTTP_ROUTE.kind: http_match, kinds.GRPC_ROUTE.kind: grpc_match}
_FAULT = "internal error in Kajitori; see the node agent's log"


@dataclass(slots=True)
class Outcome:
    """Everything that follows from a route. `parents` has those that are ours, and the conditions for each."""

    parents: tuple[tuple[Object, Conditions], ...]
    attached: list[Listener] = field(default_factory=list)
    routes: list[tuple[Listener, str, list[tuple[Order, Resource]]]] = field(default_factory=list)
    """Envoy routes by listener and host."""
    shares: list[tuple[Listener, tuple[str, ...], Sequence[Share]]] = field(default_factory=list)
    """Where connections go that are not HTTP, by listener and hosts."""
    clusters: set[str] = field(default_factory=set)
    ignored: list[str] = field(default_factory=list)
    """Messages about settings that have no effect, or a limited one."""


def compile_route(route: Object, kind: str, parents: list[Parent], backends: Backends, rejected: str) -> Outcome:
    """`rejected` is Envoy's reason for rejecting the route; "" when it accepts it."""
    if rejected:
        return _left_out(route, parents, f"Envoy rejects it: {rejected}")
    found = Outcome(())
    try:
        compile_kind = _compile_http if kind in _HTTP_KINDS else _compile_stream
        conditions = compile_kind(route, kind, parents, backends, found)
    except Exception:
        logger.exception("%s %s cannot be compiled", kind, key_of(route))
        return _left_out(route, parents, _FAULT)
    found.attached = [one.listener for parent in parents for one in parent.attached]
    found.parents = tuple((parent.reference, {"Accepted": parent.accepted, **conditions}) for parent in parents)
    return found


def _left_out(route: Object, parents: Sequence[Parent], why: str) -> Outcome:
    """The outcome of a route that cannot be served. The paths of its protected rules are closed."""
    conditions = {"Accepted": ("False", "UnsupportedValue", why), "ResolvedRefs": RESOLVED}
    found = Outcome(tuple((parent.reference, conditions) for parent in parents))
    closed: list[tuple[Order, Resource]] = []
    for number, rule in enumerate(route["spec"].get("rules") or ()):
        for index, match in enumerate(rule.get("matches") or [{}]) if auth_filters(rule) else ():
            rank, resource = _closed(match, auth_filters(rule))
            closed.append(((rank, age(route), number, index), resource))
    if closed:
        found.routes = [(one.listener, host, closed) for each in parents for one in each.attached for host in one.hosts]
    return found


def _finder(
    route: Object,
    kind: str,
    parents: Iterable[Parent],
    backends: Backends,
    found: Outcome,
    shown: Certificate | None = None,
) -> Find:
    namespace, gateways = namespace_of(route), {parent.entrance.key for parent in parents}

    def find(reference: Object) -> Upstream | Condition:
        target = backends.find(reference, kind, namespace, shown)
        if isinstance(target, Upstream):
            found.clusters.add(target.name)
        service = ObjectKey(reference.get("namespace") or namespace, reference["name"])
        for gateway in gateways:
            backends.policies.note(service, gateway)
        return target

    return find


def _compile_http(route: Object, kind: str, parents: list[Parent], backends: Backends, found: Outcome) -> Conditions:
    compiled: dict[tuple[str, int, str], list[tuple[Order, Resource]]] = {}
    summary = _Summary()
    for parent in parents:
        shown = parent.entrance.client_certificate
        find = _finder(route, kind, parents, backends, found, shown)
        for one in parent.attached:
            scheme, port = ("https" if one.listener.protocol == HTTPS else "http"), one.listener.port
            place = scheme, port, shown.resource["name"] if shown else ""
            if place not in compiled:
                compiled[place] = list(_routes(route, kind, find, Place(scheme, port), summary))
            found.routes += [(one.listener, host, compiled[place]) for host in one.hosts]
    if not compiled:  # The owner learns what is wrong with the references even if no listener takes the route.
        find = _finder(route, kind, parents, backends, found)
        list(_routes(route, kind, find, Place("http", 80), summary))
    for upstream in summary.upstreams:
        backends.add(upstream)
        found.clusters.add(upstream.name)
    found.ignored = list(dict.fromkeys(summary.ignored))
    return summary.conditions()


@dataclass(slots=True)
class _Summary:
    """The sum of a route's actions: the first bad reference, what is not supported or ignored, and the clusters."""

    reference: Condition | None = None
    unsupported: list[str] = field(default_factory=list)
    ignored: list[str] = field(default_factory=list)
    upstreams: list[Upstream] = field(default_factory=list)

    def take(self, action: Action) -> None:
        self.reference = self.reference or action.problem
        self.unsupported += action.unsupported
        self.ignored += action.ignored
        self.upstreams += action.upstreams

    def conditions(self) -> Conditions:
        found = {"ResolvedRefs": self.reference or RESOLVED}
        if self.unsupported:
            said = f"some rules of the route are ignored: {'; '.join(dict.fromkeys(self.unsupported))}"
            found["PartiallyInvalid"] = "True", "UnsupportedValue", said
        return found


def _routes(route: Object, kind: str, find: Find, place: Place, summary: _Summary) -> Iterable[tuple[Order, Resource]]:
    read, born = _HTTP_KINDS[kind], age(route)
    name = RouteLabels(kind, *key_of(route)).route_name
    for number, rule in enumerate(route["spec"].get("rules") or ()):
        matches = rule.get("matches") or [{}]
        prefix = (matches[0].get("path") or {}).get("value") or "/" if kind == kinds.HTTP_ROUTE.kind else "/"
        action = action_of(rule, find, place, prefix, f"{name} {rule.get('name') or number}")
        summary.take(action)
        for index, match in enumerate(matches):
            try:
                rank, wanted = read(match)
            except ValueError as wrong:
                summary.unsupported.append(str(wrong))
                if guards := auth_filters(rule):
                    rank, closed = _closed(match, guards)
                    yield (rank, born, number, index), {"name": name, **closed}
                continue
            found = {"name": name, "match": wanted, **action.resource}
            # A rule's own retries include every method. Sorting keeps the order of routes with the same rank.
            for each in with_repetition(found) if "route" in found and rule.get("retry") is None else [found]:
                yield (rank, born, number, index), each


def _closed(match: Object, guards: list[Object]) -> tuple[Rank, Resource]:
    """A route that rejects all requests for the paths of a protected rule that cannot be served. They must not fall to
    a rule without protection."""
    path = match.get("path") or {}
    try:
        rank, wanted = http_match({"path": path})
    except ValueError:
        rank, wanted = http_match({"path": {**path, "value": f"{re.escape(literal_start(path['value']))}.*"}})
    route = {
        "match": wanted,
        **respond(500, "a protected rule cannot be served; the route's status has the reason"),
    }
    mark_guard(route, guards)
    return rank, route


def _compile_stream(route: Object, kind: str, parents: list[Parent], backends: Backends, found: Outcome) -> Conditions:
    find, summary = _finder(route, kind, parents, backends, found), _Summary()
    if len(route["spec"]["rules"]) > 1:
        found.ignored.append("spec.rules is ignored after the first rule: a connection has nothing to match")
    shares: list[Share] = []
    for reference in route["spec"]["rules"][0]["backendRefs"]:
        target = find(reference)
        if isinstance(target, Upstream):
            shares.append((target.name, reference.get("weight", 1)))
        else:
            summary.reference = summary.reference or target
            shares.append((NOWHERE, reference.get("weight", 1)))
    if kind == kinds.UDP_ROUTE.kind:
        usable = [share for share in shares if share[0] != NOWHERE and share[1]]
        shares = [(backends.together(usable), 1)] if usable else []
        found.clusters |= {name for name, _ in shares}
    found.shares = [(one.listener, one.hosts, shares) for parent in parents for one in parent.attached]
    return summary.conditions()
