"""Envoy's HTTP filters: a chain that does next to nothing by itself, and the configuration by which a route enables
single filters."""

from collections.abc import Iterable
from ipaddress import ip_network
from typing import Any

from kajitori.network.envoy.resources.scripts import ENABLED, LOCATION, PATHS, STATE, script_filter
from kajitori.network.envoy.resources.sessions import session_filter
from kajitori.network.envoy.resources.settings import Settings

Resource = dict[str, Any]

_EXTENSIONS = "type.googleapis.com/envoy.extensions."
_HTTP = f"{_EXTENSIONS}filters.http."
_FILTER_STATE = f"{_HTTP}set_filter_state.v3."
"""Kept apart from the type's name, and so out of `types.json`: the package xds-protos lacks `clear_route_cache`."""
CORS, ACCESS, SESSIONS = (f"envoy.filters.http.{name}" for name in ("cors", "rbac", "stateful_session"))
UNDERSCORES, EXTRACTS, EXEMPT, LIMITS, GATE, BODIES = "underscores", "extracts", "exempt", "limits", "gate", "bodies"
GRPC_AUTH = "grpc-auth"
NAMES_PART, CHOOSES_AGAIN, CHOOSES_NOW = PART_FILTERS = ("names-part", "chooses-again", "chooses-now")
SCOPE = "x-kajitori-routes"
"""Names the route configuration of a request. The listener overwrites the client's value."""
CORS_POLICY_TYPE = f"{_HTTP}cors.v3.CorsPolicy"
LIMITS_TYPE = f"{_HTTP}local_ratelimit.v3.LocalRateLimit"
LIMITED = {"key": ACCESS, "path": [{"key": "exempt_shadow_effective_policy_id"}]}
"""The metadata that a client has unless it is exempt from rate limits."""
AUTH_CLUSTER = "passwords"
AUTH_SOCKET = "passwords.sock"
_ADMITTED = {"filter": STATE, "path": [{"key": "admitted"}], "value": {"present_match": True}}
_SUBREQUEST = {"header": {"name": "x-kajitori-subrequest", "present_match": True}}
_LOOPBACK = ("127.0.0.0/8", "::1/128")


def filter_chain() -> list[Resource]:
    """The order is nginx's: choose the route, limit the rate, check the address, authenticate. No filter after `PATHS`
    may clear the route cache, because the request has its own path again by then."""
    # nginx drops such headers too: an application may take X_Forwarded_For or X.Forwarded.For for X-Forwarded-For.
    punctuated = {"safe_regex": {"regex": ".*[^:a-zA-Z0-9-].*"}}
    underscores = {"request_mutations": [{"remove_on_match": {"key_matcher": punctuated}}]}
    return [
        _filter(UNDERSCORES, f"{_HTTP}header_mutation.v3.HeaderMutation", mutations=underscores),
        script_filter(PATHS),
        _optional(EXTRACTS, f"{_HTTP}header_to_metadata.v3.Config", request_rules=[_UNUSED_RULE]),
        _optional(CORS, f"{_HTTP}cors.v3.Cors"),
        _optional(EXEMPT, f"{_HTTP}rbac.v3.RBAC"),
        _optional(LIMITS, LIMITS_TYPE, stat_prefix="ingress"),
        _optional(ACCESS, f"{_HTTP}rbac.v3.RBAC"),
        script_filter(LOCATION),
        _optional(GATE, f"{_HTTP}rbac.v3.RBAC"),
        _optional(GRPC_AUTH, f"{_HTTP}composite.v3.Composite"),
        _optional(SESSIONS, f"{_HTTP}stateful_session.v3.StatefulSession"),
        _optional(BODIES, f"{_HTTP}composite.v3.Composite"),
        _filter("envoy.filters.http.router", f"{_HTTP}router.v3.Router", suppress_envoy_headers=True),
    ]


def part_filters() -> list[Resource]:
    """These go first. They have Envoy choose again, in the route configuration that has the name of the first route."""
    change = {"header": {"key": SCOPE, "value": "%ROUTE_NAME%"}, "append_action": "OVERWRITE_IF_EXISTS_OR_ADD"}
    mutations = {"request_mutations": [{"append": change}]}
    return [
        _optional(NAMES_PART, f"{_HTTP}header_mutation.v3.HeaderMutation", mutations=mutations),
        _optional(CHOOSES_AGAIN, f"{_FILTER_STATE}Config", clear_route_cache=True),
        # Envoy chooses when a filter needs the route. That must happen before `UNDERSCORES` removes headers.
        _optional(CHOOSES_NOW, f"{_HTTP}header_mutation.v3.HeaderMutation"),
    ]


_UNUSED_RULE = {"header": "x-kajitori-uri", "remove": True, "on_header_present": {"key": "unused", "value": "-"}}
"""Envoy rejects this filter without a rule."""


def _filter(name: str, kind: str, **settings: Any) -> Resource:
    return {"name": name, "typed_config": {"@type": kind, **settings}}


def _optional(name: str, kind: str, **settings: Any) -> Resource:
    return _filter(name, kind, **settings) | {"disabled": True}


def auth_cluster() -> Resource:
    """The agent's own server, which checks the passwords."""
    endpoint = {"endpoint": {"address": {"pipe": {"path": f"./{AUTH_SOCKET}"}}}}
    return {
        "@type": "type.googleapis.com/envoy.config.cluster.v3.Cluster",
        "name": AUTH_CLUSTER,
        "type": "STATIC",
        "connect_timeout": "1s",
        "load_assignment": {"cluster_name": AUTH_CLUSTER, "endpoints": [{"lb_endpoints": [endpoint]}]},
    }


def route_filters(settings: Settings) -> Resource:
    """The `typed_per_filter_config` of a route that leads to a backend."""
    found: Resource = {}
    authenticates = bool(settings.auth or settings.external_auth)
    if limit := settings.rate_limit:
        found[LIMITS] = ENABLED
        if limit.exempt:
            others = _policy("limited", [{"not_id": from_any(limit.exempt)}])
            found[EXEMPT] = _rbac(shadow_rules=others, shadow_rules_stat_prefix="exempt_")
    if not (settings.satisfy_any and authenticates):
        if settings.allowed or settings.denied:
            found[ACCESS] = _rbac(rules=_access(settings))
    elif settings.allowed:
        found[ACCESS] = _rbac(shadow_rules=_access(settings), shadow_rules_stat_prefix="ranges_")
    if authenticates or settings.client_auth:
        found[GATE] = admitted_only(settings.client_auth.subject_pattern if settings.client_auth else "")
    if settings.stickiness:
        found[SESSIONS] = session_filter(settings.stickiness)
    if settings.body_bytes_max:
        kind = f"{_HTTP}body_size_limit.v3.BodySizeLimit"
        found[BODIES] = for_one_route("body_size_limit", kind, max_request_bytes=settings.body_bytes_max)
    return found


def extracts(rules: Iterable[tuple[str, str, str, str]]) -> Resource:
    """Each rule is a header, a regular expression, its substitution, and the key under which Lua finds the result."""
    found = [
        {
            "header": header,
            "remove": header == _UNUSED_RULE["header"],
            "on_header_present": {
                "metadata_namespace": STATE,
                "key": key,
                "regex_value_rewrite": {"pattern": {"regex": pattern}, "substitution": substitution},
            },
        }
        for header, pattern, substitution, key in rules
    ]
    return {"@type": f"{_HTTP}header_to_metadata.v3.Config", "request_rules": found}


def connection_filters(settings: Settings) -> list[Resource]:
    """Filters for connections that are passed through encrypted, so that Envoy cannot read their requests."""
    if not (settings.allowed or settings.denied):
        return []
    return [connection_gate("ingress_passed", _ranges(settings))]


def connection_gate(stat_prefix: str, conditions: list[Resource]) -> Resource:
    """A filter that closes a connection unless it meets all conditions."""
    kind = f"{_EXTENSIONS}filters.network.rbac.v3.RBAC"
    return _filter("envoy.filters.network.rbac", kind, rules=_policy("addresses", conditions), stat_prefix=stat_prefix)


def for_one_route(name: str, kind: str, **settings: Any) -> Resource:
    """Has a composite filter run a filter that has no configuration per route."""
    action = _filter(name, f"{_HTTP}composite.v3.ExecuteFilterAction", typed_config=_filter(name, kind, **settings))
    return {"@type": f"{_HTTP}composite.v3.CompositePerRoute", "matcher": {"on_no_match": {"action": action}}}


def request_gate(name: str, conditions: list[Resource]) -> Resource:
    """An HTTP filter that responds with 403 if a request meets all conditions. The access log then has its name."""
    return _filter(name, f"{_HTTP}rbac.v3.RBAC", rules=_policy(name, conditions) | {"action": "DENY"})


def _rbac(**settings: Any) -> Resource:
    return {"@type": f"{_HTTP}rbac.v3.RBACPerRoute", "rbac": settings}


def _policy(name: str, conditions: list[Resource]) -> Resource:
    policy = {"permissions": [{"any": True}], "principals": [{"and_ids": {"ids": conditions}}]}
    return {"action": "ALLOW", "policies": {name: policy}}


def _ranges(settings: Settings) -> list[Resource]:
    """The client's address must be in an allowed range, if there are any, and in no denied one."""
    found = [from_any(settings.allowed)] if settings.allowed else []
    return [*found, {"not_id": from_any(settings.denied)}] if settings.denied else found


def _access(settings: Settings) -> Resource:
    """A request that Envoy sends to itself for an `auth-url` does not count as one from this machine."""
    own = {"not_id": {"and_ids": {"ids": [_SUBREQUEST, from_any(_LOOPBACK, "direct_remote_ip")]}}}
    return _policy("addresses", [*_ranges(settings), *([own] if settings.allowed else ())])


def admitted_only(subject_pattern: str = "") -> Resource:
    """The configuration of `GATE`. Envoy continues to process a request whose script fails, so access depends on the
    mark that the script sets last."""
    conditions: list[Resource] = [{"sourced_metadata": {"metadata_matcher": _ADMITTED}}]
    if subject_pattern:
        pattern = f".*(?:{subject_pattern}).*"
        subject = {"name": "ssl-client-subject-dn", "string_match": {"safe_regex": {"regex": pattern}}}
        conditions.append({"header": subject})
    return _rbac(rules=_policy("admitted", conditions))


def from_any(cidrs: Iterable[str], address: str = "remote_ip") -> Resource:
    """A condition on the client's address, or with `direct_remote_ip` on that of the connection's peer."""
    return {"or_ids": {"ids": [{address: one} for one in cidr_ranges(with_mapped_ranges(cidrs))]}}


def with_mapped_ranges(cidrs: Iterable[str]) -> list[str]:
    """A proxy with a dual-stack socket reports an IPv4 client as `::ffff:ADDRESS`, which Envoy takes for IPv6."""
    networks = [ip_network(one) for one in cidrs]
    mapped = (f"::ffff:{one.network_address}/{96 + one.prefixlen}" for one in networks if one.version == 4)
    return [*map(str, networks), *mapped]


def cidr_ranges(cidrs: Iterable[str]) -> list[Resource]:
    return [{"address_prefix": str(one.network_address), "prefix_len": one.prefixlen} for one in map(ip_network, cidrs)]
