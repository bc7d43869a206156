"""What Envoy does with a request that matches a rule: the rule's filters, timeouts and backends.

Source: the references of HTTPRouteFilter, GRPCRouteFilter, HTTPRouteTimeouts and HTTPRouteRetry.
"""

import re
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.values.go_durations import duration_ns
from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.envoy.resources.filters import CORS, CORS_POLICY_TYPE
from kajitori.network.envoy.resources.paths import REWRITES
from kajitori.network.envoy.resources.retries import ATTEMPTS, ATTEMPTS_MAX, Retry
from kajitori.network.envoy.resources.scripts import PATHS, instruct
from kajitori.network.envoy.resources.sessions import can_share_pods, with_session_peers
from kajitori.network.gateway.authentication import (
    EXTERNAL_AUTH,
    TIMEOUT_MS,
    auth_filters,
    auth_upstream,
    mark_guard,
    require_auth,
)
from kajitori.network.gateway.model import Condition
from kajitori.network.gateway.sessions import persist_sessions

Resource = dict[str, Any]
Find = Callable[[Object], Upstream | Condition]
"""Finds the Service port behind a reference, or says why there is none."""

NOWHERE = "nowhere"
"""A cluster that does not exist: requests for it get a 500 response."""
_WELL_KNOWN = {"http": 80, "https": 443}
_MILLION = 1_000_000
_BACKOFF_MS_MAX = 3_600_000
_CHANGES = ("RequestHeaderModifier", "ResponseHeaderModifier")
_FILTERS = (*_CHANGES, "CORS", "RequestRedirect", "URLRewrite", "RequestMirror")
"""Any other filter may restrict access, so the requests that it would process get 500."""
_SESSIONS_APART = (
    "spec.rules.sessionPersistence is ignored between backends with different filters, protocols or BackendTLSPolicies"
)
_REDIRECT_CODES = {
    301: "MOVED_PERMANENTLY",
    302: "FOUND",
    303: "SEE_OTHER",
    307: "TEMPORARY_REDIRECT",
    308: "PERMANENT_REDIRECT",
}


@dataclass(slots=True)
class Place:
    """Where a request comes in: redirects keep its scheme and port."""

    scheme: str
    port: int


@dataclass(slots=True)
class Action:
    """The parts of an Envoy Route beside its match. `problem` is the condition ResolvedRefs of the worst reference, and
    `unsupported` names what is not done."""

    resource: Resource
    problem: Condition | None = None
    unsupported: list[str] = field(default_factory=list)
    ignored: list[str] = field(default_factory=list)
    """Messages about settings that have no effect, or a limited one, although the rule is served."""
    upstreams: list[Upstream] = field(default_factory=list)
    """The clusters that it uses, which may be variants of those that `Find` returns."""


def action_of(rule: Object, find: Find, place: Place, prefix: str, rule_id: str = "") -> Action:
    """`prefix` is the part of the path that the rule's only match names. `rule_id` is unique for each rule."""
    filters, guards = rule.get("filters") or (), auth_filters(rule)
    if unknown := _unknown_filter(filters, (*_FILTERS, EXTERNAL_AUTH)):
        said = f"unsupported filter of kind {unknown}"
        found = Action(respond(500, said), ("False", "InvalidKind", said), [f"filter {unknown}"])
    else:
        found = _unprotected_action(rule, find, place, prefix, rule_id)
        if guards:
            found = _protected(found, guards, find, _timeout_ms(rule, "request"))
    if guards:
        mark_guard(found.resource, guards)
    return found


def _unprotected_action(rule: Object, find: Find, place: Place, prefix: str, rule_id: str) -> Action:
    found = Action({})
    filters = rule.get("filters") or ()
    kinds = {each["type"]: each for each in filters}
    _change_headers(found.resource, filters)
    if "CORS" in kinds:
        found.resource["typed_per_filter_config"] = {CORS: _cors(kinds["CORS"]["cors"])}
    if "RequestRedirect" in kinds:
        wanted = kinds["RequestRedirect"]["requestRedirect"]
        found.resource["redirect"] = _redirect(wanted, place, prefix)
        _add_scripts(found.resource, place)
        if "port_redirect" in found.resource["redirect"] and not wanted.get("port"):
            # The listener's port is not the one at which the clients of a trusted proxy arrive.
            instruct(found.resource, "request", follows_proxy_port=True)
            instruct(found.resource, "response", follows_proxy_port=True)
        return found
    _forward(found, rule, find)
    if (route := found.resource.get("route")) is None:
        return found
    if "URLRewrite" in kinds:
        rewrite = kinds["URLRewrite"]["urlRewrite"]
        if host := rewrite.get("hostname"):
            route["host_rewrite_literal"] = host
        route |= _path_change(rewrite.get("path"), prefix)
    mirrors = [_mirror(each["requestMirror"], find, found) for each in filters if each["type"] == "RequestMirror"]
    if mirrors := [mirror for mirror in mirrors if mirror]:
        route["request_mirror_policies"] = mirrors
    route |= _timeouts(rule)
    _add_scripts(found.resource, place)
    if rule.get("sessionPersistence") is not None:
        found.ignored += persist_sessions(found.resource, rule, rule_id, is_https=place.scheme == "https")
    return found


def _protected(found: Action, guards: Sequence[Object], find: Find, timeout_ms: int) -> Action:
    """The action behind its ExternalAuth filter. If that cannot be used, all requests get 500."""
    wanted = guards[0].get("externalAuth")
    # The CRDs of the standard channel prune the filter's settings from a stored route.
    if len(guards) > 1 or not wanted:
        said = "more than one ExternalAuth filter" if wanted else "an ExternalAuth filter without externalAuth"
        return Action(respond(500, f"the rule has {said}"), found.problem, [*found.unsupported, said])
    service = find(wanted["backendRef"])
    if not isinstance(service, Upstream):
        return Action(respond(500, "the authentication service cannot be used"), service, found.unsupported)
    service = auth_upstream(wanted, service)
    found.upstreams.append(service)
    require_auth(found.resource, wanted, service, min(timeout_ms or TIMEOUT_MS, TIMEOUT_MS))
    return found


def _unknown_filter(filters: Iterable[Object], known: Container[str] = _FILTERS) -> str:
    unknown = (each for each in filters if each["type"] not in known)
    return next(((each.get("extensionRef") or {}).get("kind") or each["type"] for each in unknown), "")


def _add_scripts(resource: Resource, place: Place) -> None:
    redirect = resource.get("redirect")
    if {"prefix_rewrite", "regex_rewrite"} & (redirect or resource["route"]).keys():
        resource["metadata"] = {"filter_metadata": {PATHS: REWRITES}}
    # Unless a redirect names a host or port, Envoy keeps the port of the request.
    if (
        redirect
        and not {"host_redirect", "port_redirect"} & redirect.keys()
        and place.port != _WELL_KNOWN[place.scheme]
    ):
        instruct(resource, "request", drops_port=True)


def respond(status: int, said: str) -> Resource:
    return {"direct_response": {"status": status, "body": {"inline_string": f"{status}: {said}\n"}}}


def _forward(found: Action, rule: Object, find: Find) -> None:
    """Share the requests among the backends; the share of one that cannot be used gets a 500 response."""
    references = rule.get("backendRefs") or ()
    clusters = _clusters(found, rule, [_backend(found, reference, find) for reference in references])
    shares = []
    for reference, cluster in zip(references, clusters, strict=True):
        if weight := reference.get("weight", 1):
            share: Resource = {"name": cluster.name if cluster else NOWHERE, "weight": weight}
            _change_headers(share, reference.get("filters") or ())
            shares.append(share)
            found.upstreams += [cluster] if cluster else []
    if not shares or all(share["name"] == NOWHERE for share in shares):
        said = found.problem[2] if found.problem else "the matching rule has no backend"
        found.resource |= respond(500, said)
    elif len(shares) == 1 and len(shares[0]) == 2:
        found.resource["route"] = {"cluster": shares[0]["name"]}
    else:
        not_found = {"cluster_not_found_response_code": "INTERNAL_SERVER_ERROR"}
        found.resource["route"] = {"weighted_clusters": {"clusters": shares}, **not_found}


def _backend(found: Action, reference: Object, find: Find) -> Upstream | None:
    """The Service port behind a reference. If it cannot be used, `found` gets the reason."""
    target, filters = find(reference), reference.get("filters") or ()
    found.unsupported += [f"{each['type']} for one backend" for each in filters if each["type"] not in _CHANGES]
    if not isinstance(target, Upstream):
        found.problem = found.problem or target
        return None
    if unknown := _unknown_filter(filters):
        found.problem = found.problem or ("False", "InvalidKind", f"unsupported filter of kind {unknown}")
        return None
    return target


def _clusters(found: Action, rule: Object, backends: Sequence[Upstream | None]) -> list[Upstream | None]:
    """The cluster for each backend, with the rule's sessions and retries."""
    clusters = list(backends)
    if rule.get("sessionPersistence") is not None:
        filters = [reference.get("filters") or [] for reference in rule.get("backendRefs") or ()]
        usable = [(place, backend) for place, backend in enumerate(backends) if backend]
        for place, backend in usable:
            # A session's request gets the filters and the connection of the backend that the weights have chosen.
            peers = [one for at, one in usable if filters[at] == filters[place] and can_share_pods(backend, one)]
            clusters[place] = with_session_peers(backend, peers)
            if len(peers) < len(usable):
                found.ignored.append(_SESSIONS_APART)
    if rule.get("retry") is not None:
        retry = _retry(rule["retry"], found)
        clusters = [cluster.variant(retry=retry) if cluster else None for cluster in clusters]
    return clusters


def _retry(wanted: Object, found: Action) -> Retry:
    attempts = wanted.get("attempts", ATTEMPTS)
    if attempts > ATTEMPTS_MAX:
        found.ignored.append(f"spec.rules.retry.attempts is ignored above {ATTEMPTS_MAX}")
    if backoff_ms := duration_ns(wanted.get("backoff") or "0s") // _MILLION:
        found.ignored.append("spec.rules.retry.backoff is ignored as a minimum: it is the mean of a random wait")
    if backoff_ms > _BACKOFF_MS_MAX:
        found.ignored.append("spec.rules.retry.backoff is ignored above 1h")
    return Retry(
        max(0, min(attempts, ATTEMPTS_MAX)), tuple(wanted.get("codes") or ()), min(backoff_ms, _BACKOFF_MS_MAX)
    )


def _change_headers(resource: Resource, filters: Iterable[Object]) -> None:
    for each in filters:
        if each["type"] in _CHANGES:
            way = "request" if each["type"] == _CHANGES[0] else "response"
            changes = each[f"{way}HeaderModifier"]
            added = [_header(header, "OVERWRITE_IF_EXISTS_OR_ADD") for header in changes.get("set") or ()]
            added += [_header(header, "APPEND_IF_EXISTS_OR_ADD") for header in changes.get("add") or ()]
            if added:
                resource[f"{way}_headers_to_add"] = added
            if changes.get("remove"):
                resource[f"{way}_headers_to_remove"] = changes["remove"]


def _header(header: Mapping[str, str], how: str) -> Resource:
    return {"header": {"key": header["name"], "value": header["value"].replace("%", "%%")}, "append_action": how}


def _redirect(wanted: Object, place: Place, prefix: str) -> Resource:
    """The port of the new address is the given one, else that of a given scheme, else the listener's."""
    scheme = wanted.get("scheme") or ""
    port = wanted.get("port") or (_WELL_KNOWN[scheme] if scheme else place.port)
    found: Resource = {"response_code": _REDIRECT_CODES[wanted.get("statusCode") or 302]}
    if scheme:
        found["scheme_redirect"] = scheme
    if host := wanted.get("hostname"):
        found["host_redirect"] = host
    if port != _WELL_KNOWN[scheme or place.scheme]:
        found["port_redirect"] = port
    path = wanted.get("path") or {}
    if path.get("type") == "ReplaceFullPath":
        return found | {"path_redirect": path["replaceFullPath"] or "/"}
    return found | _path_change(path, prefix)


def _path_change(change: Object | None, prefix: str) -> Resource:
    if not change:
        return {}
    if change["type"] == "ReplaceFullPath":
        return _substitute("^/.*$", change["replaceFullPath"] or "/")
    new = change["replacePrefixMatch"].rstrip("/")
    if prefix.rstrip("/") and new:
        return {"prefix_rewrite": new}
    # One of the two ends with the slash that the other lacks.
    return _substitute(f"^{re.escape(prefix.rstrip('/'))}/*", f"{new}/")


def _substitute(pattern: str, text: str) -> Resource:
    return {"regex_rewrite": {"pattern": {"regex": pattern}, "substitution": text.replace("\\", "\\\\")}}


def _mirror(wanted: Object, find: Find, found: Action) -> Resource | None:
    target = find(wanted["backendRef"])
    if not isinstance(target, Upstream):
        found.problem = found.problem or target
        return None
    share = _MILLION
    if fraction := wanted.get("fraction"):
        share = fraction["numerator"] * _MILLION // (fraction.get("denominator") or 100)
    elif (percent := wanted.get("percent")) is not None:
        share = percent * _MILLION // 100
    part = {"default_value": {"numerator": share, "denominator": "MILLION"}}
    return {"cluster": target.name, "runtime_fraction": part, "disable_shadow_host_suffix_append": True}


def _timeouts(rule: Object) -> Resource:
    """Without a timeout a response may last: it may be a stream."""
    total_ms, each_ms = _timeout_ms(rule, "request"), _timeout_ms(rule, "backendRequest")
    if each_ms and rule.get("retry") is not None:
        # The cluster's policy decides about retries, but Envoy takes this timeout from the route's.
        return {"timeout": _seconds(total_ms), "retry_policy": {"per_try_timeout": _seconds(each_ms)}}
    # A timeout of one attempt would count as a reset, after which an idempotent request is repeated.
    return {"timeout": _seconds(each_ms or total_ms)}


def _timeout_ms(rule: Object, name: str) -> int:
    return duration_ns((rule.get("timeouts") or {}).get(name) or "0s") // _MILLION


def _seconds(milliseconds: int) -> str:
    """Envoy's form of a duration."""
    return f"{milliseconds / 1000:.3f}".rstrip("0").rstrip(".") + "s"


def _cors(wanted: Object) -> Resource:
    """Unlike an Ingress, a route echoes the origin for `*` too, as the Gateway API requires."""
    return {
        "@type": CORS_POLICY_TYPE,
        "allow_origin_string_match": [_origin(origin) for origin in wanted.get("allowOrigins") or ()],
        "allow_methods": ", ".join(wanted.get("allowMethods") or ()),
        "allow_headers": ", ".join(wanted.get("allowHeaders") or ()),
        "expose_headers": ", ".join(wanted.get("exposeHeaders") or ()),
        "max_age": str(wanted.get("maxAge") or 5),
        "allow_credentials": bool(wanted.get("allowCredentials")),
        # A preflight from another origin gets a response without the headers, which means no.
        "forward_not_matching_preflights": False,
    }


def _origin(origin: str) -> Resource:
    if "*" not in origin:
        return {"exact": origin}
    return {"safe_regex": {"regex": ".*" if origin == "*" else re.escape(origin).replace(r"\*", "[A-Za-z0-9.-]+")}}
