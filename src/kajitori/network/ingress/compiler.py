"""Compiles Ingresses, Services, EndpointSlices and Secrets into Envoy's resources. Equal input gives equal output.

Each Ingress, backend and certificate is compiled by itself: one that cannot be served is left out with a notice to its
owner, whatever is wrong with it. The results are remembered per Ingress and per host, so a change costs the work on the
hosts that it touches, and in a large host on its paths.
"""

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from kajitori.api.kinds.networking import DEFAULT_CERTIFICATE
from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.network.envoy.resources.certificates import covers, is_local_host
from kajitori.network.envoy.resources.clusters import Upstream
from kajitori.network.envoy.resources.filters import AUTH_CLUSTER, auth_cluster
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import EnvoyResources, Lookup
from kajitori.network.envoy.resources.routes import Routes
from kajitori.network.envoy.resources.rules import PassthroughHost, Rule
from kajitori.network.envoy.resources.settings import ClientAuth
from kajitori.network.envoy.resources.table import merged
from kajitori.network.ingress import host_paths
from kajitori.network.ingress.hosts import Host, needs_of, plan_host
from kajitori.network.ingress.needs import AllNeeds, HostPath
from kajitori.network.ingress.ports import Ports, compile_ports
from kajitori.network.ingress.readings import Known, Readings

Resource = dict[str, Any]

_DEFAULT = "default backend"
"""Stands among the hosts for the default backend of the oldest Ingress without rules."""
_NO_HOST = Host()


class Compiler:
    """After an exception its state is undefined: use a new one."""

    def __init__(self, config: ListenConfig) -> None:
        self._config = config
        self._readings = Readings()
        self._needs = AllNeeds()
        self._routes = Routes(config.https_port)
        self._hosts: dict[str, Host] = {}
        self._large: dict[str, host_paths.HostPaths] = {}
        self._with_default: dict[ObjectKey, Known] = {}
        self._with_tls: dict[ObjectKey, Known] = {}
        self._passed: dict[str, PassthroughHost] = {}
        self._clients: dict[str, ClientAuth] = {}
        self._local: dict[str, ObjectKey] = {}
        """Local hosts, each with its oldest Ingress."""
        self._ports: Ports | None = None
        self._are_ports_stale = False

    def compile(
        self,
        ingresses: Mapping[ObjectKey, Object],
        lookup: Lookup,
        rejected: Iterable[ObjectKey] = (),
        changed: Collection[ObjectKey] = (),
    ) -> EnvoyResources:
        """`rejected` are the Ingresses that Envoy does not accept. `changed` are the Services, Secrets, ConfigMaps and
        external names for which `lookup` may find something else than in the last call; for endpoints see `move`."""
        needs, stale = self._needs, self._needs.owners(changed)
        hosts = {owner for owner in stale if isinstance(owner, str)}
        keys = [owner for owner in stale if isinstance(owner, ObjectKey)]
        for owner in stale:
            if isinstance(owner, HostPath):
                hosts.add(owner.host)
                self._large[owner.host].note(owner.path)
        for key, (before, after) in self._readings.update(ingresses, rejected, keys, lookup, self._config).items():
            hosts |= self._take_ingress(key, before, after, lookup)
        hosts = {name for name in hosts if self._plan(name, lookup)}
        if self._ports is None:
            hosts.add("")
        ports, secured = self._compile_ports(lookup, changed)
        self._compile_routes(hosts | secured, ports)
        return EnvoyResources(
            listeners=ports.listeners,
            routes=self._routes.configuration(needs.limits),
            clusters=merged(needs.clusters, {AUTH_CLUSTER: auth_cluster()} if needs.passwords else {}),
            endpoints=needs.endpoints.copy(),
            certificates=ports.certificates,
            notices=sorted(needs.notices.owners | dict.fromkeys(ports.notices)),
            secrets=ports.secrets.union(needs.secrets.owners),
            config_maps=needs.config_maps.keys,
            services=needs.services.keys,
            passwords=needs.passwords.copy(),
            upstreams=needs.upstreams.copy(),
        )

    def move(self, services: Iterable[ObjectKey], lookup: Lookup) -> dict[str, Resource]:
        """These Services have new endpoints. Returns those of the clusters that lead to them, by name."""
        return self._needs.move(services, lookup)

    @property
    def external(self) -> Iterable[Upstream]:
        """The upstreams that are names outside the cluster."""
        return self._needs.external.values()

    def _take_ingress(self, key: ObjectKey, before: Known, after: Known, lookup: Lookup) -> set[str]:
        """Returns the hosts that may have changed."""
        self._needs.replace(key, before.needs, after.needs, lookup)
        default = after.reading.default
        _put(self._with_default, key, after if default and not default.settings.canary else None)
        _put(self._with_tls, key, after if after.reading.tls else None)
        if before.reading.tls != after.reading.tls or (after.reading.tls and before.rank != after.rank):
            self._are_ports_stale = True
        for name in (before.by_host.keys() | after.by_host.keys()) & self._large.keys():
            self._large[name].take(key, before, after)
        hosts = self._readings.hosts_of(before) | self._readings.hosts_of(after)
        return hosts | {_DEFAULT} if default or before.reading.default else hosts

    def _plan(self, name: str, lookup: Lookup) -> bool:
        """Returns whether the rules of the host have changed."""
        before = self._hosts.get(name, _NO_HOST)
        if name == _DEFAULT:
            oldest = min(self._with_default.values(), key=lambda known: known.rank, default=None)
            rules = (oldest.reading.default,) if oldest and oldest.reading.default else ()
            after = Host(rules, needs_of(rules, lookup))
        else:
            after = self._plan_by_path(name, lookup) or plan_host(name, self._readings.for_host(name), lookup)
        _put(self._hosts, name, None if after == _NO_HOST else after)
        _put(self._passed, name, after.passed)
        _put(self._clients, name, after.client)
        if lookup.local_certificate and is_local_host(name):
            self._note_local_host(name, after)
        self._needs.replace(name, before.needs, after.needs, lookup)
        self._are_ports_stale |= (before.passed, before.client) != (after.passed, after.client)
        return (before.rules, before.passed) != (after.rules, after.passed)

    def _note_local_host(self, name: str, host: Host) -> None:
        oldest = min({rule.owner for rule in host.rules}, key=lambda key: self._readings.known[key].rank, default=None)
        self._are_ports_stale |= self._local.get(name) != oldest
        _put(self._local, name, oldest)

    def _plan_by_path(self, name: str, lookup: Lookup) -> Host | None:
        """None for a host that is small, or whose paths depend on each other."""
        keys, paths = self._readings.with_rules_for(name), self._large.get(name)
        if len(keys) < host_paths.INGRESSES_MIN:
            if paths:
                self._large.pop(name).forget(lookup)
            return None
        if paths is None:
            paths = self._large[name] = host_paths.HostPaths(name, self._needs)
            for key in keys:
                paths.take(key, Known(), self._readings.known[key])
        if paths.is_separable:
            return paths.plan(lookup)
        paths.forget(lookup)
        return None

    def _compile_ports(self, lookup: Lookup, changed: Collection[ObjectKey]) -> tuple[Ports, set[str]]:
        """Also returns the hosts that may have got or lost a certificate."""
        before = self._ports
        if (
            before
            and not self._are_ports_stale
            and DEFAULT_CERTIFICATE not in changed
            and before.secrets.isdisjoint(changed)
        ):
            return before, set()
        by_rank = sorted(self._with_tls.values(), key=lambda known: known.rank)
        entries = [entry for known in by_rank for entry in known.reading.tls]
        local = dict(sorted(self._local.items(), key=lambda each: (self._readings.known[each[1]].rank, each[0])))
        self._ports = compile_ports(entries, self._passed, self._clients, local, lookup, self._config)
        self._are_ports_stale = False
        names = self._ports.secure_hosts ^ (before.secure_hosts if before else frozenset())
        return self._ports, {host for host in self._hosts if covers(names, host)} - {_DEFAULT} if names else set()

    def _compile_routes(self, hosts: set[str], ports: Ports) -> None:
        """Each host also has the rules for every host, and the default backend."""
        if "" in hosts or _DEFAULT in hosts:
            hosts = {"", *hosts, *self._hosts} - {_DEFAULT}
        common = (*self._rules(""), *self._rules(_DEFAULT))
        for name in sorted(hosts):
            own = self._rules(name) if name else ()
            if own or not name:
                is_secure = covers(ports.secure_hosts, name)
                self._routes.put(name, [*own, *common], has_certificate=is_secure, passes_tls=name in self._passed)
            else:
                self._routes.remove(name)

    def _rules(self, name: str) -> tuple[Rule, ...]:
        return self._hosts.get(name, _NO_HOST).rules


def _put[K, V](found: dict[K, V], key: K, value: V | None) -> None:
    if value is None:
        found.pop(key, None)
    else:
        found[key] = value


def compile_ingress(ingresses: Iterable[Object], lookup: Lookup, config: ListenConfig) -> EnvoyResources:
    """Compile everything again."""
    return Compiler(config).compile({key_of(ingress): ingress for ingress in ingresses}, lookup)
