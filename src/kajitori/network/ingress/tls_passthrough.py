"""Hosts whose TLS connections are passed to the application without termination (`ssl-passthrough`).

The oldest Ingress with rules for a host decides, so that no other one can take its connections. Such a connection shows
only the server's name, so the backend of the shortest path gets all of them.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.envoy.resources.notices import ANNOTATION, Notice
from kajitori.network.envoy.resources.rules import PassthroughHost, Reading, Rule
from kajitori.network.ingress.annotations.parser import PREFIX


def passed_hosts(
    readings: Sequence[Reading], target: Callable[[Rule], Upstream | str]
) -> tuple[list[PassthroughHost], list[Notice]]:
    """`readings` must begin with the oldest."""
    found: list[PassthroughHost] = []
    notices: list[Notice] = []
    taken: set[str] = set()
    passed: set[str] = set()
    for reading in readings:
        for host, rule in _shortest(reading.rules).items():
            if rule.settings.passthrough and (not host or host in taken):
                why = "an older Ingress has rules for it" if host else "passthrough requires a host (SNI)"
                said = f"annotation {PREFIX}ssl-passthrough is ignored for {host or 'rules without a host'}: {why}"
                notices.append(Notice(rule.owner, ANNOTATION, said))
            elif rule.settings.passthrough and not rule.settings.closed and rule.backend:
                upstream = target(replace(rule, settings=replace(rule.settings, protocol="TCP", hash_by="")))
                if isinstance(upstream, Upstream):
                    found.append(PassthroughHost(host, upstream, rule.settings))
                    passed.add(host)
            elif host in passed:
                said = f"its rules for {host} apply to HTTP only: an older Ingress has {PREFIX}ssl-passthrough there"
                notices.append(Notice(rule.owner, ANNOTATION, said))
            taken.add(host)
    return found, notices


def _shortest(rules: Iterable[Rule]) -> dict[str, Rule]:
    served = (rule for rule in rules if not rule.host_only)
    return {rule.host: rule for rule in sorted(served, key=lambda r: (r.fallback, -len(r.path)))}
