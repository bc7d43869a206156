"""Decides which hosts each route configuration serves on the HTTPS port that Ingresses and Gateways share.

A host belongs to the filter chain that its name would select. On the connections of every other owner, it gets 421.
"""

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Mapping
from typing import Any

from kajitori.network.envoy.resources.misdirected import without_shared_tls

Resource = dict[str, Any]

EVERY_HOST = "*"


def closest_name(host: str, names: Container[str]) -> str:
    """The name that counts for a host, as Envoy chooses filter chains and virtual hosts; `*` without one."""
    if host in names:
        return host
    rest = host.removeprefix("*.").partition(".")[2]
    while rest:
        if f"*.{rest}" in names:
            return f"*.{rest}"
        rest = rest.partition(".")[2]
    return EVERY_HOST


class HostGuards:
    """Makes the virtual hosts that respond with 421. One that has not changed is the same object as in the last round,
    so that it is not encoded again."""

    def __init__(self) -> None:
        self._before: dict[tuple[int, bool, tuple[str, ...]], tuple[Resource, Resource]] = {}
        self._made = self._before

    def begin_round(self) -> None:
        self._before, self._made = self._made, {}

    def guard(self, host: Resource) -> Resource:
        return self._copy(host, tuple(host["domains"]), is_guarded=True)

    def exceptions(
        self,
        hosts: Mapping[str, Resource],
        guarded: Container[str],
        names: Iterable[str],
        is_foreign: Callable[[str, str], bool],
    ) -> list[Resource]:
        """Virtual hosts for those `names` that fall to a wildcard in `hosts`, but need the opposite of it: 421 although
        it is not `guarded`, or its routes although it is. `is_foreign` gets a name and that wildcard."""
        decided: dict[str, bool] = {}
        groups: dict[tuple[str, bool], list[str]] = defaultdict(list)
        # A wildcard comes before the names that it covers.
        for name in sorted((name for name in names if name not in hosts), key=lambda name: (name.count("."), name)):
            source, wider = closest_name(name, hosts), closest_name(name, decided)
            inherited = decided[wider] if len(wider) > len(source) else source in guarded
            if (needs_guard := is_foreign(name, source)) != inherited:
                decided[name] = needs_guard
                groups[source, needs_guard].append(name)
        return [
            self._copy(hosts[source], tuple(domains), is_guarded=needs_guard)
            for (source, needs_guard), domains in groups.items()
        ]

    def _copy(self, source: Resource, domains: tuple[str, ...], *, is_guarded: bool) -> Resource:
        key = id(source), is_guarded, domains
        known = self._before.get(key)
        if known is None:
            host = without_shared_tls(source) if is_guarded else source
            known = source, {**host, "name": domains[0], "domains": list(domains)}
        self._made[key] = known  # This keeps the source alive, and so its id unique.
        return known[1]
