"""What Envoy does with a request that matches a rule: the rule's filters, timeouts and backends.

Source: the references of HTTPRouteFilter, GRPCRouteFilter and HTTPRouteTimeouts.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from kajitori.api.meta import Object
from kajitori.api.values.go_durations import duration_ns
from kajitori.network.envoy.resources.clusters import SAFE_RETRIES, Upstream
from kajitori.network.envoy.resources.filters import CORS, CORS_POLICY_TYPE
from kajitori.network.envoy.resources.paths import REWRITES
from kajitori.network.envoy.resources.scripts import ENABLED, LOCATION, PATHS
from kajitori.network.gateway.model import Condition

Resource = dict[str, Any]
Find = Callable[[Object], Upstream | Condition]
"""Finds the Service port behind a reference, or says why there is none."""

NOWHERE = "nowhere"
"""A cluster that does not exist: requests for it get a 500 response."""
_WELL_KNOWN = {"http": 80, "https": 443}
_MILLION = 1_000_000
_CHANGES = ("RequestHeaderModifier", "ResponseHeaderModifier")
_FILTERS = (*_CHANGES, "CORS", "RequestRedirect", "URLRewrite", "RequestMirror")
"""Any other filter may restrict access, so the requests that it would process get 500."""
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


def action_of(rule: Object, find: Find, place: Place, prefix: str) -> Action:
    """`prefix` is the part of the path that the rule's only match names."""
    found = Action({})
    filters = rule.get("filters") or ()
    kinds = {each["type"]: each for each in filters}
    if unknown := _unknown_filter(filters):
        said = f"unsupported filter of kind {unknown}"
        return Action(respond(500, said), ("False", "InvalidKind", said), [f"filter {unknown}"])
    _change_headers(found.resource, filters)
    if "CORS" in kinds:
        found.resource["typed_per_filter_config"] = {CORS: _cors(kinds["CORS"]["cors"])}
    if "RequestRedirect" in kinds:
        found.resource["redirect"] = _redirect(kinds["RequestRedirect"]["requestRedirect"], place, prefix)
        _add_scripts(found.resource, place)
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
    route |= _timeouts(rule.get("timeouts") or {})
    _add_scripts(found.resource, place)
    return found


def _unknown_filter(filters: Iterable[Object]) -> str:
    unknown = (each for each in filters if each["type"] not in _FILTERS)
    return next(((each.get("extensionRef") or {}).get("kind") or each["type"] for each in unknown), "")


def _add_scripts(resource: Resource, place: Place) -> None:
    redirect, metadata = resource.get("redirect"), dict[str, Resource]()
    if {"prefix_rewrite", "regex_rewrite"} & (redirect or resource["route"]).keys():
        metadata[PATHS] = REWRITES
    # Unless a redirect names a host or port, Envoy keeps the port of the request.
    if (
        redirect
        and not {"host_redirect", "port_redirect"} & redirect.keys()
        and place.port != _WELL_KNOWN[place.scheme]
    ):
        metadata[LOCATION] = {"request": {"drops_port": True}}
        resource.setdefault("typed_per_filter_config", {})[LOCATION] = ENABLED
    if metadata:
        resource["metadata"] = {"filter_metadata": metadata}


def respond(status: int, said: str) -> Resource:
    return {"direct_response": {"status": status, "body": {"inline_string": f"{status}: {said}\n"}}}


def _forward(found: Action, rule: Object, find: Find) -> None:
    """Share the requests among the backends; the share of one that cannot be used gets a 500 response."""
    shares = []
    for reference in rule.get("backendRefs") or ():
        target = find(reference)
        filters = reference.get("filters") or ()
        found.unsupported += [f"{f['type']} for one backend" for f in filters if f["type"] not in _CHANGES]
        name = NOWHERE
        if not isinstance(target, Upstream):
            found.problem = found.problem or target
        elif unknown := _unknown_filter(filters):
            found.problem = found.problem or ("False", "InvalidKind", f"unsupported filter of kind {unknown}")
        else:
            name = target.name
        share: Resource = {"name": name, "weight": reference.get("weight", 1)}
        _change_headers(share, filters)
        shares.append(share)
    shares = [share for share in shares if share["weight"]]
    if not shares or all(share["name"] == NOWHERE for share in shares):
        said = found.problem[2] if found.problem else "the matching rule has no backend"
        found.resource |= respond(500, said)
    elif len(shares) == 1 and len(shares[0]) == 2:
        found.resource["route"] = {"cluster": shares[0]["name"]}
    else:
        not_found = {"cluster_not_found_response_code": "INTERNAL_SERVER_ERROR"}
        found.resource["route"] = {"weighted_clusters": {"clusters": shares}, **not_found}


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


def _timeouts(wanted: Object) -> Resource:
    """Without a timeout a response may last: it may be a stream."""
    retries: Resource = {
        "retry_on": SAFE_RETRIES,
        "num_retries": 4,
        "retry_back_off": {"base_interval": "0.025s", "max_interval": "0.25s"},
    }
    if (each := _seconds(wanted.get("backendRequest"))) != "0s":
        retries["per_try_timeout"] = each
    return {"timeout": _seconds(wanted.get("request")), "retry_policy": retries}


def _seconds(text: str | None) -> str:
    """Envoy's form of a duration."""
    return f"{duration_ns(text or '0s') / 1e9:.3f}".rstrip("0").rstrip(".") + "s"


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
