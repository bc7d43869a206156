"""The resources that Ingresses and hosts need in addition to their routes, and their union."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple

from kajitori.api.meta import ObjectKey
from kajitori.network.envoy.resources.clusters import Upstream, cluster, endpoints_of
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.envoy.resources.notices import Notice
from kajitori.network.envoy.resources.settings import BasicAuth, RateLimit
from kajitori.network.envoy.resources.table import Table
from kajitori.network.ingress.claims import Claims

Resource = dict[str, Any]


@dataclass(frozen=True, slots=True)
class HostPath:
    host: str
    path: str


Owner = ObjectKey | str | HostPath
"""An Ingress, a host, or one path of a large host."""


class Needs(NamedTuple):
    services: tuple[ObjectKey, ...] = ()
    secrets: tuple[ObjectKey, ...] = ()
    config_maps: tuple[ObjectKey, ...] = ()
    upstreams: tuple[Upstream, ...] = ()
    notices: tuple[Notice, ...] = ()
    passwords: tuple[tuple[ObjectKey, BasicAuth], ...] = ()
    limits: tuple[tuple[ObjectKey, RateLimit], ...] = ()


class AllNeeds:
    def __init__(self) -> None:
        self.services = Claims[ObjectKey, Owner]()
        self.secrets = Claims[ObjectKey, Owner]()
        self.config_maps = Claims[ObjectKey, Owner]()
        self.notices = Claims[Notice, Owner]()
        self.upstreams = Table[str, Upstream]()
        self.external: dict[str, Upstream] = {}
        """The upstreams that are names outside the cluster."""
        self.clusters = Table[str, Resource]()
        self.endpoints = Table[str, Resource]()
        self.passwords = Table[ObjectKey, BasicAuth]()
        self.limits = Table[ObjectKey, RateLimit]()
        self._clusters = Claims[ObjectKey, str]()
        """The clusters that lead to each Service or external name."""
        self._external = Claims[ObjectKey, Owner]()
        self._upstreams = Claims[str, Owner]()
        self._passwords = Claims[ObjectKey, Owner]()
        self._limits = Claims[ObjectKey, Owner]()

    def owners(self, keys: Iterable[ObjectKey]) -> set[Owner]:
        """Those that depend on objects with these keys, or on the addresses of these external names."""
        keys = list(keys)
        return self.services.of(keys) | self.secrets.of(keys) | self.config_maps.of(keys) | self._external.of(keys)

    def replace(self, owner: Owner, before: Needs, after: Needs, lookup: Lookup) -> None:
        if before == after:
            return
        self.services.replace(owner, before.services, after.services)
        self.secrets.replace(owner, before.secrets, after.secrets)
        self.config_maps.replace(owner, before.config_maps, after.config_maps)
        self.notices.replace(owner, before.notices, after.notices)
        for lost in self._passwords.replace(owner, dict(before.passwords), dict(after.passwords)):
            del self.passwords[lost]
        self.passwords.update(after.passwords)
        for lost in self._limits.replace(owner, dict(before.limits), dict(after.limits)):
            del self.limits[lost]
        self.limits.update(after.limits)
        self._replace_upstreams(owner, before.upstreams, after.upstreams, lookup)

    def _replace_upstreams(
        self, owner: Owner, before: tuple[Upstream, ...], after: tuple[Upstream, ...], lookup: Lookup
    ) -> None:
        self._external.replace(owner, *([one.key for one in each if one.external] for each in (before, after)))
        for lost in self._upstreams.replace(owner, (one.name for one in before), (one.name for one in after)):
            self._clusters.replace(lost, self.upstreams.pop(lost).keys, ())
            self.external.pop(lost, None)
            del self.clusters[lost], self.endpoints[lost]
        for one in after:
            if (known := self.upstreams.get(one.name)) != one:
                self._clusters.replace(one.name, known.keys if known else (), one.keys)
                self.upstreams[one.name], self.clusters[one.name] = one, cluster(one)
                self.endpoints[one.name] = endpoints_of(one, lookup.slices)
                self.external.pop(one.name, None)
                if one.external:
                    self.external[one.name] = one

    def move(self, services: Iterable[ObjectKey], lookup: Lookup) -> dict[str, Resource]:
        upstreams = (self.upstreams[name] for name in self._clusters.of(services))
        found = {one.name: endpoints_of(one, lookup.slices) for one in upstreams}
        self.endpoints.update(found)
        return found
