"""Rate limits per Ingress and client IP, by Envoy's local rate limit filter.

The token buckets belong to the route configuration, so that all hosts and paths of an Ingress share them. A bucket of
`burst + 1` tokens that fills continuously admits the same requests as nginx's `limit_req ... burst=N nodelay`.
"""

from collections.abc import Iterator
from typing import Any

from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources.filters import LIMITED, LIMITS_TYPE
from kajitori.network.envoy.resources.settings import RateLimit
from kajitori.network.envoy.resources.table import Table, changed_keys

Resource = dict[str, Any]

CLIENTS_MAX = 16_384
"""Clients that each limit remembers; the one that was idle longest is forgotten first."""
_TOKENS_MAX = (1 << 32) - 1
_ALWAYS = {"default_value": {"numerator": 100, "denominator": "HUNDRED"}}


def _zones(owner: ObjectKey, limit: RateLimit) -> Iterator[tuple[str, int, int]]:
    """The name, the requests and the seconds of each limit."""
    for count, seconds in ((limit.per_minute, 60), (limit.per_second, 1)):
        if count:
            yield f"{owner}/{seconds}s", count, seconds


def route_limits(owner: ObjectKey, limit: RateLimit) -> list[Resource]:
    """The `rate_limits` of a route's action. An exempt client lacks the metadata, so that no bucket applies."""
    client: list[Resource] = [{"remote_address": {}}]
    if limit.exempt:
        client.append({"metadata": {"descriptor_key": "client", "metadata_key": LIMITED}})
    zones = _zones(owner, limit)
    return [{"actions": [{"generic_key": {"descriptor_value": zone}}, *client]} for zone, _, _ in zones]


def zones_of(route: Resource) -> list[str]:
    """The names of the limits that apply to a route."""
    return [
        one["actions"][0]["generic_key"]["descriptor_value"] for one in route.get("route", {}).get("rate_limits", ())
    ]


def descriptors_by_zone(buckets: Resource) -> dict[str, Resource]:
    return {descriptor["entries"][0]["value"]: descriptor for descriptor in buckets["descriptors"]}


class Buckets:
    """Builds the filter's configuration, and remembers the descriptors of each Ingress."""

    def __init__(self) -> None:
        self._limits = Table[ObjectKey, RateLimit]()
        self._descriptors: dict[ObjectKey, list[Resource]] = {}
        self._resource = _buckets([])

    def of(self, limits: Table[ObjectKey, RateLimit]) -> Resource:
        changed = [key for key in changed_keys(self._limits, limits) if self._limits.get(key) != limits.get(key)]
        self._limits = limits.copy()
        for owner in changed:
            if limit := limits.get(owner):
                self._descriptors[owner] = _descriptors(owner, limit)
            else:
                del self._descriptors[owner]
        if changed:
            self._resource = _buckets([one for owner in sorted(self._descriptors) for one in self._descriptors[owner]])
        return self._resource


def _descriptors(owner: ObjectKey, limit: RateLimit) -> list[Resource]:
    client = [{"key": "remote_address"}, *([{"key": "client", "value": "limited"}] if limit.exempt else ())]
    return [
        {
            "entries": [{"key": "generic_key", "value": zone}, *client],
            "token_bucket": _bucket(count * limit.burst_multiplier + 1, count, seconds),
        }
        for zone, count, seconds in _zones(owner, limit)
    ]


def _buckets(descriptors: list[Resource]) -> Resource:
    return {
        "@type": LIMITS_TYPE,
        "stat_prefix": "ingress",
        "status": {"code": "ServiceUnavailable"},
        "token_bucket": _bucket(_TOKENS_MAX, _TOKENS_MAX, 1),
        "always_consume_default_token_bucket": False,
        "filter_enabled": _ALWAYS,
        "filter_enforced": _ALWAYS,
        "max_dynamic_descriptors": CLIENTS_MAX,
        "descriptors": descriptors,
    }


def _bucket(size: int, count: int, seconds: int) -> Resource:
    return {"max_tokens": min(size, _TOKENS_MAX), "tokens_per_fill": count, "fill_interval": f"{seconds}s"}
