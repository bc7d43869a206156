"""Shapes of the routes: HTTPRoute, GRPCRoute, TLSRoute, TCPRoute and UDPRoute."""

from collections.abc import Iterator

from kajitori.api.gateway.filters import GRPC_FILTERS, HTTP_FILTERS, METHODS
from kajitori.api.gateway.references import (
    HEADER_NAME,
    HOST_OR_WILDCARD,
    PARENTS,
    ROUTE_STATUS,
    SECTION,
    weighted_backend,
)
from kajitori.api.meta import Object
from kajitori.api.shapes import Rule, choice, listing, struct, text

_RULES_MAX = 16
_MATCHES_MAX = 128
_FIRST = {"path": {"type": "PathPrefix", "value": "/"}}
_HOW = choice("Exact", "RegularExpression", default="Exact")
_HOSTS = listing(HOST_OR_WILDCARD, 16)


def _route(needed: str, **spec: Object) -> Object:
    return struct("spec", spec=struct(needed, parentRefs=PARENTS, **spec), status=ROUTE_STATUS)


def _few_matches() -> Rule:
    """CEL cannot add up a list, so each rule is named."""
    counts = (f"(size(self) > {i} && has(self[{i}].matches) ? size(self[{i}].matches) : 0)" for i in range(_RULES_MAX))
    return (
        f"{' + '.join(counts)} <= {_MATCHES_MAX}",
        f"the total number of matches in all rules must not exceed {_MATCHES_MAX}",
    )


def _literal_path() -> Iterator[Rule]:
    """Rules for paths that are compared letter by letter: no normalized request has these parts."""
    literal = "self.type == 'RegularExpression' ||"
    yield f"{literal} self.value.startsWith('/')", "a path must begin with /"
    for part in ("//", "/./", "/../", "%2f", "%2F", "#"):
        yield f"{literal} !self.value.contains('{part}')", f"a path must not contain {part}"
    for end in ("/..", "/."):
        yield f"{literal} !self.value.endsWith('{end}')", f"a path must not end with {end}"
    letters = r"^(?:[-A-Za-z0-9/._~!$&\'()*+,;=:@]|[%][0-9a-fA-F]{2})+$"
    yield (
        f'{literal} self.value.matches(r"{letters}")'.replace(r"\'", "'"),
        "a path must not contain characters that need percent-encoding",
    )


_HTTP_MATCH = struct(
    path=struct(
        "",
        *_literal_path(),
        default=_FIRST["path"],
        type=choice("Exact", "PathPrefix", "RegularExpression", default="PathPrefix"),
        value=text(1024, least=0, default="/"),
    ),
    headers=listing(struct("name value", type=_HOW, name=HEADER_NAME, value=text(4096)), 16, keys=("name",)),
    queryParams=listing(struct("name value", type=_HOW, name=HEADER_NAME, value=text(1024)), 16, keys=("name",)),
    method=choice(*METHODS),
)


def _prefix_rules() -> Iterator[Rule]:
    """Only a single prefix says which part of the path is to be replaced."""
    single = "size(self.matches) == 1 && has(self.matches[0].path) && self.matches[0].path.type == 'PathPrefix'"
    for field in ("requestRedirect", "urlRewrite"):
        replaces = f"has(f.{field}) && has(f.{field}.path) && f.{field}.path.type == 'ReplacePrefixMatch'"
        said = f"{field} with ReplacePrefixMatch needs exactly one match, of type PathPrefix"
        yield f"!has(self.filters) || !self.filters.exists(f, {replaces}) || ({single})", said
        inner = f"has(b.filters) && b.filters.exists(f, {replaces})"
        yield f"!has(self.backendRefs) || !self.backendRefs.exists(b, {inner}) || ({single})", said


_REDIRECT_ALONE: Rule = (
    "!has(self.backendRefs) || size(self.backendRefs) == 0 || !has(self.filters) || "
    "self.filters.all(f, !has(f.requestRedirect))",
    "a rule with RequestRedirect must not have backendRefs",
)
_DURATION = text(pattern="^([0-9]{1,5}(h|m|s|ms)){1,4}$")
_TIMEOUTS = struct(
    "",
    (
        "!has(self.request) || !has(self.backendRequest) || duration(self.request) == duration('0s') || "
        "duration(self.backendRequest) <= duration(self.request)",
        "backendRequest may not be longer than request",
    ),
    request=_DURATION,
    backendRequest=_DURATION,
)
HTTP_ROUTE = _route(
    "",
    hostnames=_HOSTS,
    rules=listing(
        struct(
            "",
            _REDIRECT_ALONE,
            *_prefix_rules(),
            name=SECTION,
            matches=listing(_HTTP_MATCH, 64, default=[_FIRST]),
            filters=HTTP_FILTERS,
            backendRefs=listing(weighted_backend(filters=HTTP_FILTERS), 16),
            timeouts=_TIMEOUTS,
        ),
        _RULES_MAX,
        _few_matches(),
        least=1,
        default=[{"matches": [_FIRST]}],
    ),
)

_EXACT = "self.type == 'RegularExpression' ||"
_GRPC_METHOD = struct(
    "",
    ("has(self.service) || has(self.method)", "service or method is required"),
    (
        f"{_EXACT} !has(self.service) || self.service.matches(r'^(?i)\\.?[a-z_][a-z_0-9]*(\\.[a-z_][a-z_0-9]*)*$')",
        "service must be a valid gRPC service name",
    ),
    (
        f"{_EXACT} !has(self.method) || self.method.matches(r'^[A-Za-z_][A-Za-z_0-9]*$')",
        "method must be a valid gRPC method name",
    ),
    type=_HOW,
    service=text(1024, least=0),
    method=text(1024, least=0),
)
GRPC_ROUTE = _route(
    "",
    hostnames=_HOSTS,
    rules=listing(
        struct(
            name=SECTION,
            matches=listing(
                struct(
                    method=_GRPC_METHOD,
                    headers=listing(
                        struct("name value", type=_HOW, name=HEADER_NAME, value=text(4096)), 16, keys=("name",)
                    ),
                ),
                64,
            ),
            filters=GRPC_FILTERS,
            backendRefs=listing(weighted_backend(filters=GRPC_FILTERS), 16),
        ),
        _RULES_MAX,
        _few_matches(),
    ),
)

_CONNECTIONS = listing(
    struct("backendRefs", name=SECTION, backendRefs=listing(weighted_backend(), 16, least=1)), 1, least=1
)
TLS_ROUTE = _route(
    "hostnames rules",
    hostnames=listing(HOST_OR_WILDCARD, 1024, ("self.all(h, !isIP(h))", "a host is a name, not an address"), least=1),
    rules=_CONNECTIONS,
)
TCP_ROUTE = UDP_ROUTE = _route("rules", rules=_CONNECTIONS)
