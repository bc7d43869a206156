"""Finds the Ingress rule of a request, with the code by which the Ingress controller reads and orders rules."""

import copy
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from functools import reduce

from kajitori.api.kinds import networking
from kajitori.api.meta import Object, annotations_of, key_of, name_of, status_of
from kajitori.api.objects.ingresses import NGINX_PREFIX, class_names, class_of
from kajitori.kit.translations import Message
from kajitori.network.envoy.resources.certificates import covers
from kajitori.network.envoy.resources.clusters import Backend
from kajitori.network.envoy.resources.routes import match_of
from kajitori.network.envoy.resources.rules import Routing, Rule
from kajitori.network.envoy.resources.settings import Settings
from kajitori.network.ingress.ingress_rules import by_age, read_ingress, route
from kajitori.why.explanation import Ref
from kajitori.why.facts.controllers import routes_like_nginx
from kajitori.why.facts.services import paths_of
from kajitori.why.hops import hop
from kajitori.why.host_certificate import allow_other_source, certificate_hops, declared_certificate_hops
from kajitori.why.http_request import HttpRequest
from kajitori.why.observations import Observation, Part
from kajitori.why.view import View

_EVENTS_MAX = 3
USUAL_CLASSES = frozenset({"kajitori"})
"""Those of the built-in controller, for a user who may not list IngressClasses."""


@dataclass(frozen=True, slots=True)
class Entrance:
    """The hops up to the Services of a request. `is_specific` says that a rule names its host."""

    hops: Sequence[Observation]
    backends: Sequence[Backend] = ()
    is_specific: bool = False
    is_built_in: bool = False


def rule_for(request: HttpRequest, ingresses: Sequence[Object]) -> Rule | None:
    """The rule that takes the request, among the Ingresses of one controller."""
    routing = _route(ingresses)
    by_host, path = routing.by_host(), request.canonical_path or request.merged_path
    host = request.virtual_host(by_host) or ""
    rules = [*by_host[host], *filter(None, [routing.default])]
    found = next((rule for rule in rules if request.matches(match_of(rule), path)), None)
    # Secrets are not read, so the certificate of every TLS entry is taken to be usable.
    secure_hosts = {name for entry in routing.tls for name in entry.hosts or entry.ruled}
    return replace(found, has_tls=True) if found and covers(secure_hosts, host) else found


def has_address(ingress: Object) -> bool:
    return bool((status_of(ingress).get("loadBalancer") or {}).get("ingress"))


def _route(ingresses: Sequence[Object]) -> Routing:
    return route([read_ingress(ingress, with_unread_ca) for ingress in by_age(ingresses)])


def with_unread_ca(settings: Settings) -> Settings:
    """Secrets are not read: the CA of client certificates is taken to be usable."""
    auth = settings.client_auth
    return replace(settings, client_auth=replace(auth, ca="unread")) if auth else settings


async def through_ingress(
    view: View, request: HttpRequest, ingresses: Sequence[Object], *, with_certificate: bool = False
) -> Entrance | None:
    """None if no rule matches. With `with_certificate`, the certificate of an HTTPS request is judged too."""
    classes = await view.if_allowed(networking.INGRESS_CLASS) if ingresses else []
    ours = class_names(classes) if classes is not None else USUAL_CLASSES
    known = {name_of(each) for each in classes or ()}
    by_controller: defaultdict[str | None, list[Object]] = defaultdict(list)
    foreign = {key_of(each): each for each in ingresses if not routes_like_nginx(each, classes or ())}
    for ingress in (_read_wildcards(each) if key_of(each) in foreign else each for each in ingresses):
        is_ours = class_of(ingress) in ours
        by_controller[None if is_ours else class_of(ingress)].append(ingress if is_ours else _routing_only(ingress))
    found = [(rule, name) for name, group in by_controller.items() if (rule := rule_for(request, group))]
    if undecided := _find_undecided(request, list(foreign.values()), [rule for rule, _ in found]):
        await _note_warnings(view, undecided)
        return Entrance([hop("other_controller", Ref.of(undecided), path=request.path)], is_specific=True)
    if not found:
        return None
    rule, other = max(found, key=lambda each: (bool(each[0].host), each[1] is None, each[1] in known))
    ingress = next(each for each in ingresses if key_of(each) == rule.owner)
    await _note_warnings(view, ingress)
    if other is not None and classes is not None and other not in known and not has_address(ingress):
        advice = Message("install a controller")
        if known:
            advice = Message(t"set spec.ingressClassName to one of: {', '.join(sorted(known))}")
        unserved = hop("absent_class" if other else "no_class", Ref.of(ingress), other=other, advice=advice)
        return Entrance([unserved], is_specific=bool(rule.host))
    hops = [hop("no_address", Ref.of(ingress), other=other)] if other and not has_address(ingress) else []
    if other is not None:
        view.note(
            Message(t"another controller serves Ingress {rule.owner}; its paths were matched as in ingress-nginx")
        )
    if request.scheme == "https" and with_certificate:
        try:
            if other is None:
                hops += await certificate_hops(view, request.host, rule, _route(by_controller[None]))
            else:
                certificates = await declared_certificate_hops(view, request.host, _route([ingress]).tls)
                hops += map(allow_other_source, certificates) if rule.owner in foreign else certificates
        except NotImplementedError as error:  # the playground cannot read certificates
            view.note(Message(t"the certificate was not checked: {error}"))
    last = _apply_rule(request, rule, Ref.of(ingress), is_ours=other is None)
    for note in _conditions(request, rule):
        view.note(note)
    backends = [rule.backend] if rule.backend and last.case == "matched" else []
    return Entrance([*hops, last], backends, bool(rule.host), is_built_in=other is None)


async def _note_warnings(view: View, ingress: Object) -> None:
    for event in (await view.warnings(ingress))[:_EVENTS_MAX]:
        view.note(Message(t"Ingress {key_of(ingress)} has the event {event.get('reason')}: {event.get('message')}"))


def _read_wildcards(ingress: Object) -> Object:
    """The controllers of AWS, Azure and GKE write a prefix as `/path/*`."""
    ingress = copy.deepcopy(ingress)
    for _, each in paths_of(ingress):
        if each.get("path", "").endswith("/*"):
            each.update(path=each["path"].removesuffix("*"), pathType="Prefix")
    return ingress


def _find_undecided(request: HttpRequest, foreign: Sequence[Object], matches: Sequence[Rule]) -> Object | None:
    """An Ingress of another controller for this host, with a path or an action that the API does not define."""
    for ingress in map(_read_wildcards, foreign):
        own = [rule for rule in matches if rule.owner == key_of(ingress)]
        paths = (path for host, path in paths_of(ingress) if fnmatchcase(request.host, host or "*"))
        is_open = any(
            each["pathType"] == "ImplementationSpecific" and each.get("path") != request.path for each in paths
        )
        has_action = any(rule.backend and rule.backend.port == "use-annotation" for rule in own)
        if has_address(ingress) and (has_action or (is_open and (own or not matches))):
            return ingress
    return None


def _routing_only(ingress: Object) -> Object:
    """Annotations that the built-in controller cannot enforce do not close the Ingress of another one."""
    routing: tuple[str, ...] = (
        "use-regex",
        "rewrite-target",
        "canary",
        "server-alias",
        "permanent-redirect",
        "temporal-redirect",
    )
    routing += ("ssl-redirect", "force-ssl-redirect")
    kept = {NGINX_PREFIX + name: text for name in routing if (text := annotations_of(ingress).get(NGINX_PREFIX + name))}
    return {**ingress, "metadata": {**ingress["metadata"], "annotations": kept}}


def _apply_rule(request: HttpRequest, rule: Rule, at: Ref, *, is_ours: bool) -> Observation:
    settings, backend = rule.settings, rule.backend
    name = Message(t"the rule {rule.host or '*'}{rule.written}")
    if rule.fallback:
        name = Message("the default backend")

    if is_ours and request.canonical_path is None:
        return hop("malformed_path", at, rule=name)
    if settings.closed:
        return hop("closed", at, rule=name, reason=settings.closed)
    if settings.redirects or (settings.app_root and request.path == "/"):
        target = settings.redirect_to or (settings.rewrite_target if settings.redirects else settings.app_root)
        return hop("redirect", at, rule=name, target=target)
    if backend is None:
        return hop("no_backend" if is_ours else "no_backend/unsure", at, rule=name)
    parts = [Part.of_rule(at, rule.written)]
    if request.path.rstrip("/") != rule.written.rstrip("/"):
        parts.append(Part.below_rule(at, rule.written))
    return hop("matched", at, *parts, rule=name, name=backend.service, port=backend.port)


def _join_needs(first: str, second: str) -> str:
    return Message(t"{first} and {second}")


def _conditions(request: HttpRequest, rule: Rule) -> list[str]:
    """The settings that decide by something that a URL does not have."""
    settings, notes = rule.settings, list[str]()
    needs: dict[str, object] = {
        Message("a password"): settings.auth,
        Message("external authentication"): settings.external_auth,
        Message("a client certificate"): settings.client_auth,
        Message("an allowed source IP"): settings.allowed or settings.denied,
    }
    if needed := [words for words, setting in needs.items() if setting]:
        notes.append(Message(t"the Ingress also checks for {reduce(_join_needs, needed)}"))
    if request.scheme == "http" and not settings.redirects and rule.needs_https(has_certificate=False):
        notes.append(Message("the Ingress first redirects HTTP to HTTPS"))
    if (
        rule.written.strip("/")
        and rule.backend
        and not (rule.fallback or settings.rewrite_target or settings.redirects)
    ):
        notes.append(Message(t"the rule does not strip {rule.written}, so the pod receives the path {request.path}"))
    if rule.canary is not None:
        notes.append(Message(t"the canary Ingress {rule.canary.owner} takes some of the requests"))
    return notes
