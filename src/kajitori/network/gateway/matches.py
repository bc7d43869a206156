"""The matches of HTTP and gRPC routes as Envoy's RouteMatch, with the order in which they are to be tried.

Source: the references of HTTPRouteRule and GRPCRouteRule, "matches".
"""

import re
from collections.abc import Iterable, Iterator
from typing import Any

from kajitori.api.meta import Object
from kajitori.network.envoy.resources.patterns import fault_in

Resource = dict[str, Any]
Rank = tuple[int, ...]
"""The greatest is tried first."""

_EXACT, _PATTERN, _PREFIX = 2, 1, 0


def http_match(match: Object) -> tuple[Rank, Resource]:
    """Raises ValueError when a pattern is none."""
    path = match.get("path") or {}
    kind, value = path.get("type", "PathPrefix"), path.get("value", "/")
    found: Resource
    if kind == "RegularExpression":
        rank, found = _PATTERN, {"safe_regex": {"regex": _pattern(value)}}
    elif kind == "Exact":
        rank, found = _EXACT, {"path": value}
    else:
        value = value.rstrip("/")
        rank, found = _PREFIX, {"path_separated_prefix": value} if value else {"prefix": "/"}
    headers = list(_conditions(_distinct(match.get("headers") or ())))
    method = match.get("method")
    if method:
        headers.append({"name": ":method", "string_match": {"exact": method}})
    parameters = list(_conditions(match.get("queryParams") or ()))
    if headers:
        found["headers"] = headers
    if parameters:
        found["query_parameters"] = parameters
    return (rank, len(value), bool(method), len(headers) - bool(method), len(parameters)), found


def grpc_match(match: Object) -> tuple[Rank, Resource]:
    """Raises ValueError when a pattern is none."""
    named = match.get("method") or {}
    service, method = named.get("service") or "", named.get("method") or ""
    found: Resource
    if named.get("type") == "RegularExpression":
        found = {"safe_regex": {"regex": _pattern(f"/({service or '[^/]+'})/({method or '[^/]+'})")}}
    elif service and method:
        found = {"path": f"/{service}/{method}"}
    elif service:
        found = {"prefix": f"/{service}/"}
    elif method:
        found = {"safe_regex": {"regex": f"/[^/]+/{re.escape(method)}"}}
    else:
        found = {"prefix": "/"}
    headers = list(_conditions(_distinct(match.get("headers") or ())))
    if headers:
        found["headers"] = headers
    return (len(service), len(method), len(headers)), found


def _distinct(headers: Iterable[Object]) -> Iterable[Object]:
    """Only the first of several entries counts whose names differ in case alone."""
    found: dict[str, Object] = {}
    for header in headers:
        found.setdefault(header["name"].lower(), header)
    return found.values()


def _conditions(wanted: Iterable[Object]) -> Iterator[Resource]:
    for condition in wanted:
        if condition.get("type") == "RegularExpression":
            yield {"name": condition["name"], "string_match": {"safe_regex": {"regex": _pattern(condition["value"])}}}
        else:
            yield {"name": condition["name"], "string_match": {"exact": condition["value"]}}


def _pattern(text: str) -> str:
    if fault := fault_in(text):
        raise ValueError(f"{text!r}: {fault}")
    return text
