"""Compiles one route. Its errors are reported in its status and never affect other routes."""

import logging
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from kajitori.api.gateway import kinds
from kajitori.api.meta import Object, ObjectKey, key_of, namespace_of
from kajitori.network.envoy.resources.certificates import Certificate
from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.gateway.actions import NOWHERE, Action, Place, action_of
from kajitori.network.gateway.attachments import Parent
from kajitori.network.gateway.backends import Backends
from kajitori.network.gateway.matches import grpc_match, http_match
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


def compile_route(route: Object, kind: str, parents: list[Parent], backends: Backends, rejected: str) -> Outcome:
    """`rejected` is Envoy's reason for rejecting the route; "" when it accepts it."""
    if rejected:
        return _left_out(parents, f"Envoy rejects it: {rejected}")
    found = Outcome(())
    try:
        compile_kind = _compile_http if kind in _HTTP_KINDS else _compile_stream
        conditions = compile_kind(route, kind, parents, backends, found)
    except Exception:
        logger.exception("%s %s cannot be compiled", kind, key_of(route))
        return _left_out(parents, _FAULT)
    found.attached = [one.listener for parent in parents for one in parent.attached]
    found.parents = tuple((parent.reference, {"Accepted": parent.accepted, **conditions}) for parent in parents)
    return found


def _left_out(parents: Iterable[Parent], why: str) -> Outcome:
    conditions = {"Accepted": ("False", "UnsupportedValue", why), "ResolvedRefs": RESOLVED}
    return Outcome(tuple((parent.reference, conditions) for parent in parents))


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
    problems = _Problems()
    for parent in parents:
        shown = parent.entrance.client_certificate
        find = _finder(route, kind, parents, backends, found, shown)
        for one in parent.attached:
            scheme, port = ("https" if one.listener.protocol == HTTPS else "http"), one.listener.port
            place = scheme, port, shown.resource["name"] if shown else ""
            if place not in compiled:
                compiled[place] = list(_routes(route, kind, find, Place(scheme, port), problems))
            found.routes += [(one.listener, host, compiled[place]) for host in one.hosts]
    if not compiled:  # The owner learns what is wrong with the references even if no listener takes the route.
        find = _finder(route, kind, parents, backends, found)
        list(_routes(route, kind, find, Place("http", 80), problems))
    return problems.conditions()


@dataclass(slots=True)
class _Problems:
    """The first bad reference of a route, and what is not supported."""

    reference: Condition | None = None
    unsupported: list[str] = field(default_factory=list)

    def take(self, action: Action) -> None:
        self.reference = self.reference or action.problem
        self.unsupported += action.unsupported

    def conditions(self) -> Conditions:
        found = {"ResolvedRefs": self.reference or RESOLVED}
        if self.unsupported:
            said = f"some rules of the route are ignored: {'; '.join(dict.fromkeys(self.unsupported))}"
            found["PartiallyInvalid"] = "True", "UnsupportedValue", said
        return found


def _routes(
    route: Object, kind: str, find: Find, place: Place, problems: _Problems
) -> Iterable[tuple[Order, Resource]]:
    read, born = _HTTP_KINDS[kind], age(route)
    for number, rule in enumerate(route["spec"].get("rules") or ()):
        matches = rule.get("matches") or [{}]
        prefix = (matches[0].get("path") or {}).get("value") or "/" if kind == kinds.HTTP_ROUTE.kind else "/"
        action = action_of(rule, find, place, prefix)
        problems.take(action)
        for index, match in enumerate(matches):
            try:
                rank, wanted = read(match)
            except ValueError as wrong:
                problems.unsupported.append(str(wrong))
                continue
            yield (rank, born, number, index), {"match": wanted, **action.resource}


def _compile_stream(route: Object, kind: str, parents: list[Parent], backends: Backends, found: Outcome) -> Conditions:
    find, problems = _finder(route, kind, parents, backends, found), _Problems()
    shares: list[Share] = []
    for reference in route["spec"]["rules"][0]["backendRefs"]:
        target = find(reference)
        if isinstance(target, Upstream):
            shares.append((target.name, reference.get("weight", 1)))
        else:
            problems.reference = problems.reference or target
            shares.append((NOWHERE, reference.get("weight", 1)))
    if kind == kinds.UDP_ROUTE.kind:
        usable = [share for share in shares if share[0] != NOWHERE and share[1]]
        shares = [(backends.together(usable), 1)] if usable else []
        found.clusters |= {name for name, _ in shares}
    found.shares = [(one.listener, one.hosts, shares) for parent in parents for one in parent.attached]
    return problems.conditions()
