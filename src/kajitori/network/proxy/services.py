"""The rules of every Service, compiled again only when it or its slices change."""

import logging
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace

from kajitori.api.kinds.core import SERVICE
from kajitori.api.meta import ObjectKey
from kajitori.client.cache import Cache
from kajitori.kit.addresses import Network
from kajitori.network.kernel.tables.ruleset import Ruleset
from kajitori.network.proxy.endpoints import NodeView, count_ready
from kajitori.network.proxy.rules import (
    Destination,
    RuleConfig,
    Sender,
    compile_service,
    health_check_port,
    udp_endpoints,
)
from kajitori.network.sync.service_slices import ServiceSlices

logger = logging.getLogger(__name__)

Flows = Mapping[Destination, frozenset[Sender]]


@dataclass(frozen=True, slots=True)
class Checked:
    """A Service whose health load balancers check at a port of its own."""

    port: int
    local_endpoints: int


class CompiledServices:
    """Compiles each Service by itself, so that an internal error with one does not affect the others."""

    def __init__(self, cache: Cache, config: RuleConfig) -> None:
        self.services = cache.informer(SERVICE)
        self.slices = ServiceSlices(cache)
        self.config = config
        self.rules: dict[ObjectKey, Ruleset] = {}
        self.checked: dict[ObjectKey, Checked] = {}
        self._udp: dict[ObjectKey, Flows] = {}

    def see_from(self, node: NodeView) -> None:
        """Compile for a node in another zone from now on. Call `update` for every Service after that."""
        self.config = replace(self.config, node=node)

    def keep_free(self, ranges: tuple[Network, ...]) -> None:
        """Keep these ranges for Service addresses from now on. Call `update` for every Service after that."""
        self.config = replace(self.config, ranges=ranges)

    def update(self, keys: Iterable[ObjectKey]) -> dict[Destination, frozenset[Sender]]:
        """Compile these Services. Returns the UDP destinations that lost an endpoint or got their first."""
        changed: dict[Destination, frozenset[Sender]] = {}
        for key in keys:
            before = self._udp.pop(key, {})
            try:
                now = self._compile(key)
            except Exception:
                logger.exception("the rules of Service %s cannot be compiled", key)
                continue
            if now:
                self._udp[key] = now
            changed |= changed_destinations(before, now)
        return changed

    def _compile(self, key: ObjectKey) -> Flows:
        self.rules.pop(key, None)
        self.checked.pop(key, None)
        service = self.services.get(key)
        if service is None:
            return {}
        slices = self.slices.of(key)
        self.rules[key] = compile_service(service, slices, self.config)
        if port := health_check_port(service):
            self.checked[key] = Checked(port, count_ready(slices, self.config.node.name, self.config.family))
        return udp_endpoints(service, slices, self.config)


def changed_destinations(before: Flows, now: Flows) -> dict[Destination, frozenset[Sender]]:
    """Destinations with flows that may now be wrong, because an endpoint went or the first one came, with their
    endpoints now.

    Flows to destinations without endpoints are left alone, as in kube-proxy: they would only be made again.
    """
    found = {}
    for destination in before.keys() | now.keys():
        old, new = before.get(destination, frozenset()), now.get(destination, frozenset())
        if new and (old - new or not old):
            found[destination] = new
    return found
