"""Request paths as nginx matches them.

A route is chosen by the canonical path: escapes decoded, slashes merged, and only the characters that a URL cannot
contain escaped again. The backend gets the path as it came. Most paths are canonical already; the others first take a
route on which `lua/paths.lua` has Envoy choose again.
"""

from collections.abc import Iterable, Sequence
from typing import Any
from urllib.parse import quote, unquote_to_bytes

from kajitori.network.envoy.resources.scripts import ENABLED, PATHS, STATE

Resource = dict[str, Any]

_UNESCAPED = "/!$&'()*+,:;=@[]?#"
_FIRST_PASS = {"filter": STATE, "path": [{"key": "uri"}], "value": {"present_match": True}, "invert": True}
_MALFORMED = {"status": 400, "body": {"inline_string": "400: the path of this request is malformed\n"}}
UNUSUAL_PATHS = [{"name": ":path", "string_match": {"contains": sign}} for sign in ("//", "%")]
"""A path that meets neither condition is canonical."""
REWRITES = {"rewrites": True}
"""The metadata of a route whose action changes the path: it works on the canonical one."""
_HIDDEN_SLASH = "400: %2F is not accepted in the paths of this host, because their access controls differ\n"
NO_HIDDEN_SLASH: Resource = {
    "match": {"safe_regex": {"regex": ".*%2[fF].*"}},
    "direct_response": {"status": 400, "body": {"inline_string": _HIDDEN_SLASH}},
}
"""An application may take /admin%2Fusers for a path below /admin, whose password Envoy would not ask for. If the same
people may use all paths, it is passed on unchanged, for package registries and others that need it."""


def canonical(path: str) -> str:
    """The canonical form of a path in a rule."""
    return quote(unquote_to_bytes(path.encode(errors="replace")), safe=_UNESCAPED)


def normalizing_routes(
    routes: Sequence[Resource], *, decodes: bool, filters: Iterable[str] | None = None
) -> list[Resource]:
    """The routes that go before those of a host; none when the path makes no difference there. `filters` saves the
    call of `filters_in`."""
    if all(
        route["match"].get("prefix") == "/" and PATHS not in route.get("metadata", {}).get("filter_metadata", ())
        for route in routes
    ):
        return []
    # Envoy decides which filters run before the route is chosen again.
    used = {PATHS, *(filters_in(routes) if filters is None else filters)}
    common = {
        "direct_response": _MALFORMED,
        "metadata": {"filter_metadata": {PATHS: {"normalize": "decode" if decodes else "merge"}}},
        "typed_per_filter_config": dict.fromkeys(sorted(used), ENABLED),
    }
    conditions = UNUSUAL_PATHS if decodes else UNUSUAL_PATHS[:1]
    return [
        {"match": {"prefix": "/", "headers": [one], "dynamic_metadata": [_FIRST_PASS]}, **common} for one in conditions
    ]


def normalizes(route: Resource) -> bool:
    """Whether the route is one of `normalizing_routes`."""
    return _FIRST_PASS in route["match"].get("dynamic_metadata", ())


def is_preliminary(route: Resource) -> bool:
    """Whether the route only checks or normalizes the path. A host has these before all others."""
    return route is NO_HIDDEN_SLASH or normalizes(route)


def filters_in(routes: Iterable[Resource]) -> frozenset[str]:
    return frozenset(name for route in routes for name in route.get("typed_per_filter_config", ()))
