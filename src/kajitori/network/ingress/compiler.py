"""Ingresses, Services, EndpointSlices and Secrets in, Envoy's resources out. Equal input gives equal output.

Each Ingress, backend and certificate is compiled by itself: one that cannot be served is left out with a notice to its
owner, whatever is wrong with it. The parts are remembered, so a change costs the work on what it touches.
"""

import logging
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from typing import Any, TypeVar

from kajitori.api.core import SECRET
from kajitori.api.ingresses import class_of
from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.api.networking import DEFAULT_CERTIFICATE
from kajitori.network.envoy.resources.certificates import Certificate, read_certificate
from kajitori.network.envoy.resources.clusters import (
    ServiceAt,
    Upstream,
    assignment,
    cluster,
    find_upstream,
    why_unreachable,
)
from kajitori.network.envoy.resources.filters import AUTH_CLUSTER, auth_cluster
from kajitori.network.envoy.resources.listeners import FALLBACK_CERTIFICATE, ListenConfig, listeners
from kajitori.network.envoy.resources.model import EnvoyResources, Lookup
from kajitori.network.envoy.resources.notices import (
    ANNOTATION,
    BAD_CERTIFICATE,
    CLOSED,
    NO_BACKEND,
    REFUSED,
    Notice,
    closed_notice,
)
from kajitori.network.envoy.resources.routes import Routes
from kajitori.network.envoy.resources.rules import Reading, Routing, Rule
from kajitori.network.envoy.resources.settings import BasicAuth
from kajitori.network.ingress.annotations import traefik
from kajitori.network.ingress.ingress_rules import by_age, read_ingress, read_unserved, route
from kajitori.network.ingress.passwords import read_users
from kajitori.network.ingress.references import References
from kajitori.network.ingress.tls import choose_certificates, with_client_auth
from kajitori.network.ingress.tls_passthrough import passed_hosts

logger = logging.getLogger(__name__)

Resource = dict[str, Any]
T = TypeVar("T")
_LONELY = "is not served: this is a canary, and no other Ingress of its namespace has a rule for the same host and path"
_FAULT = "internal error in Kajitori; see the node agent's log"


@dataclass(frozen=True, slots=True)
class _Known:
    """The reading of an Ingress, and the objects that were looked up for it."""

    ingress: Object
    references: References
    reading: Reading


class Compiler:
    def __init__(self) -> None:
        self._ingresses: dict[ObjectKey, _Known] = {}
        self._clusters: dict[str, tuple[Upstream, Resource]] = {}
        self._endpoints: dict[str, tuple[Upstream, list[Object], Resource]] = {}
        self._routes = Routes()

    def compile(
        self, ingresses: Iterable[Object], lookup: Lookup, config: ListenConfig, rejected: Iterable[Object] = ()
    ) -> EnvoyResources:
        """`rejected` are the Ingresses that Envoy does not accept."""
        every = [self._read(ingress, lookup, config) for ingress in by_age(ingresses)]
        self._ingresses = {key_of(known.ingress): known for known in every}
        readings = [known.reading for known in every]
        routing = route([*readings, *(read_unserved(ingress, "Envoy rejects it") for ingress in rejected)])
        served = [*routing.rules, routing.default] if routing.default else list(routing.rules)
        served += [rule.canary for rule in routing.rules if rule.canary]
        notices = [notice for reading in readings for notice in reading.notices]
        notices += [*routing.notices, *_missing(served, lookup)]
        notices += [Notice(rule.owner, NO_BACKEND, f"{rule.host}{rule.path} {_LONELY}") for rule in routing.lonely]
        passwords = {rule.owner: auth for rule in served if (auth := rule.settings.auth) and not rule.settings.canary}
        notices += [
            Notice(owner, CLOSED, why) for owner, auth in passwords.items() if (why := _locked(owner, auth, lookup))
        ]
        found = {rule.target.name: rule.target for rule in served if isinstance(rule.target, Upstream)}
        for known in every:
            if asked := known.references.auth_service:
                found[asked.name] = asked
                if why := why_unreachable(asked, lookup.slices(asked.key)):
                    notices.append(
                        Notice(key_of(known.ingress), CLOSED, f"requests get 500: the auth-url's host {why}")
                    )
        passed, complaints = passed_hosts(readings, lambda rule: _target(rule, lookup.service))
        notices += complaints
        found |= {host.upstream.name: host.upstream for host in passed}
        others = frozenset(host.host for host in passed)
        chosen = choose_certificates(routing.tls, lambda key: _read_certificate(key, lookup), others)
        default = _read_certificate(DEFAULT_CERTIFICATE, lookup) if lookup.secret(DEFAULT_CERTIFICATE) else None
        if isinstance(default, str):
            said = f"it cannot be used as the default certificate: {default}"
            notices.append(Notice(DEFAULT_CERTIFICATE, BAD_CERTIFICATE, said, SECRET.kind))
        chosen_default = [default.resource] if isinstance(default, Certificate) else []
        secure_hosts = others.union(*(certificate.hosts for certificate in chosen.served))
        default_name = default.resource["name"] if isinstance(default, Certificate) else FALLBACK_CERTIFICATE
        clients = {rule.host: one for rule in routing.rules if (one := rule.settings.client_auth) and one.ca}
        chains = with_client_auth(
            chosen.served, {host: clients[host] for host in clients.keys() - others}, default_name
        )
        upstreams = dict(sorted(found.items()))
        return EnvoyResources(
            listeners=listeners(config, chains, passed, default_name),
            routes=self._routes.configuration(routing, secure_hosts=secure_hosts, https_port=config.https_port),
            clusters=self._clusters_of(upstreams) | ({AUTH_CLUSTER: auth_cluster()} if passwords else {}),
            endpoints=self._endpoints_of(upstreams, lookup),
            certificates={**chosen.resources, **{resource["name"]: resource for resource in chosen_default}},
            notices=sorted({*notices, *chosen.notices}),
            secrets=frozenset(_secrets(routing, passwords)).union(*(known.references.secrets for known in every)),
            config_maps=frozenset(key for known in every for key in known.references.config_maps),
            services=frozenset(key for known in every for key in known.references.services),
            passwords=passwords,
            upstreams=upstreams,
        )

    def _read(self, ingress: Object, lookup: Lookup, config: ListenConfig) -> _Known:
        """Objects of the cache are replaced when they change, never altered."""
        known = self._ingresses.get(key_of(ingress))
        if known and known.ingress is ingress and known.references.are_current(lookup):
            return known
        references = References(key_of(ingress).namespace, lookup, config)
        reading = _alone(lambda found: _with_targets(found, references), ingress, _unreadable)
        return _Known(ingress, references, reading)

    def _clusters_of(self, upstreams: dict[str, Upstream]) -> dict[str, Resource]:
        before, self._clusters = self._clusters, {}
        for name, upstream in upstreams.items():
            known = before.get(name)
            self._clusters[name] = known if known and known[0] == upstream else (upstream, cluster(upstream))
        return {name: resource for name, (_, resource) in self._clusters.items()}

    def _endpoints_of(self, upstreams: dict[str, Upstream], lookup: Lookup) -> dict[str, Resource]:
        before, self._endpoints = self._endpoints, {}
        for name, upstream in upstreams.items():
            known, slices = before.get(name), list(lookup.slices(upstream.key))
            if known is None or known[0] != upstream or known[1] != slices:
                known = upstream, slices, assignment(upstream, slices)
            self._endpoints[name] = known
        return {name: resource for name, (_, _, resource) in self._endpoints.items()}


def compile_ingress(ingresses: Iterable[Object], lookup: Lookup, config: ListenConfig) -> EnvoyResources:
    """Compile everything again."""
    return Compiler().compile(ingresses, lookup, config)


def _unreadable(ingress: Object) -> Reading:
    notice = Notice(key_of(ingress), REFUSED, f"it is not served: {_FAULT}")
    closed = _alone(lambda found: read_unserved(found, _FAULT), ingress, lambda _: Reading())
    return replace(closed, notices=(notice,))


def _with_targets(ingress: Object, references: References) -> Reading:
    """Read the Ingress and find the Service behind each rule, which may have settings of its own."""
    reading, service_at = read_ingress(ingress, references.complete), references.service
    notices = dict.fromkeys(reading.notices)
    for_traefik = traefik.is_for_traefik(ingress, class_of(ingress))

    def settled(rule: Rule) -> Rule:
        if rule.backend is None:
            return rule
        service = service_at(ObjectKey(rule.backend.namespace, rule.backend.service))
        settings, problems = traefik.with_service(rule.settings, service)
        notices.update(dict.fromkeys(Notice(rule.owner, ANNOTATION, problem) for problem in problems))
        if settings.closed != rule.settings.closed:
            notices[closed_notice(rule.owner, settings.closed)] = None
        if for_traefik and not settings.protocol:
            settings = replace(settings, protocol=traefik.implied_protocol(service, rule.backend.port))
        rule = replace(rule, settings=settings)
        target = _alone(lambda found: _target(found, service_at), rule, lambda _: f"Service: {_FAULT}")
        return replace(rule, target=target)

    rules, default = tuple(map(settled, reading.rules)), settled(reading.default) if reading.default else None
    return replace(reading, rules=rules, default=default, notices=tuple(notices))


def _alone(compute: Callable[[Any], T], subject: Any, instead: Callable[[Any], T]) -> T:
    """A bug of ours affects only the object that shows it."""
    try:
        return compute(subject)
    except Exception:
        logger.exception("failed to compile an Ingress rule")
        return instead(subject)


def _target(rule: Rule, service_at: ServiceAt) -> Upstream | str:
    assert rule.backend is not None
    return find_upstream(rule.backend, service_at, rule.settings)


def _missing(served: Iterable[Rule], lookup: Lookup) -> Iterable[Notice]:
    for rule in served:
        why = rule.target
        if isinstance(why, Upstream):
            why = why.external and why_unreachable(why, lookup.slices(why.key))
        if why and not rule.settings.redirects and not rule.settings.closed:
            outcome = "gets no requests as a canary" if rule.settings.canary else "responds with 503"
            yield Notice(rule.owner, NO_BACKEND, f"{rule.host}{rule.path} {outcome}: {why}")


def _locked(owner: ObjectKey, auth: BasicAuth, lookup: Lookup) -> str:
    """The reason why no password can be right; "" when one may be."""
    secret = lookup.secret(ObjectKey(owner.namespace, auth.secret))
    try:
        if secret is not None and read_users(secret, auth):
            return ""
        reason = "it has no users" if secret else lookup.why_missing(ObjectKey(owner.namespace, auth.secret))
    except ValueError as wrong:
        reason = str(wrong)
    return f"access is denied to everyone: password Secret {auth.secret}: {reason}"


def _read_certificate(key: ObjectKey, lookup: Lookup) -> Certificate | str:
    secret = lookup.secret(key)
    if secret is None:
        return lookup.why_missing(key)
    version = secret["metadata"].get("resourceVersion", "")
    known = lookup.certificates.get(key)
    if known is None or not version or known[0] != version:
        read = _alone(read_certificate, secret, lambda _: _FAULT)
        known = lookup.certificates[key] = version, read
    return known[1]


def _secrets(routing: Routing, passwords: dict[ObjectKey, BasicAuth]) -> Iterable[ObjectKey]:
    yield from (entry.secret for entry in routing.tls)
    yield from (ObjectKey(owner.namespace, auth.secret) for owner, auth in passwords.items())
