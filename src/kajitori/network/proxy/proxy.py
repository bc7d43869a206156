"""Keeps the kernel's rules equal to the cluster's Services, until cancelled; the rules stay after that."""

import asyncio
import logging
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field, replace
from ipaddress import ip_network

from kajitori.api.kinds.core import NODE
from kajitori.api.kinds.networking import SERVICE_CIDR
from kajitori.api.meta import Object, ObjectKey, key_of, labels_of, name_of
from kajitori.api.well_known import LABEL_ZONE
from kajitori.client.cache import Cache
from kajitori.client.events import WARNING, EventRecorder
from kajitori.client.interface import Client
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty, Problems
from kajitori.kit.toggle import Toggle
from kajitori.network.errors import CommandFailed
from kajitori.network.family import IPV4, IPFamily, within
from kajitori.network.kernel.monitor import KernelChanges
from kajitori.network.kernel.tables.kernel_table import RETIRE_AFTER_S, KernelTable
from kajitori.network.kernel.tables.ruleset import Ruleset
from kajitori.network.machines import internal_ip_of
from kajitori.network.podnet.host import read_links
from kajitori.network.proxy.health import ProxyHealth
from kajitori.network.proxy.health_checks import HealthChecks
from kajitori.network.proxy.metrics import ProxyMetrics
from kajitori.network.proxy.node_ports import addresses_within
from kajitori.network.proxy.observed import form_of
from kajitori.network.proxy.reserved_ports import ComponentPorts, ReservedPorts
from kajitori.network.proxy.rules import RuleConfig, compile_ranges, find_conflicts, service_ranges
from kajitori.network.proxy.services import CompiledServices
from kajitori.network.proxy.union import Union
from kajitori.network.sync.changes import Changes
from kajitori.network.sync.rejections import Rejections
from kajitori.network.sync.service_slices import service_of

logger = logging.getLogger(__name__)

_RETRY = Backoff(initial_s=0.2, max_s=30.0)
_RANGES = ObjectKey("", "")
"""The key under which the Service CIDRs are stored in `Union`, beside the rules of each Service."""


@dataclass(frozen=True, slots=True)
class ProxyConfig:
    rules: RuleConfig
    interval_s: float = 0.1
    """The least time between two transactions; a change after a quiet spell is applied at once."""
    components: ComponentPorts = field(default_factory=ComponentPorts)


class Reports:
    """The metrics and the health of a node's proxies, of which there is one for each address family."""

    def __init__(self, node: str, cache: Cache, clock: Clock, families: Collection[IPFamily] = (IPV4,)) -> None:
        nodes = cache.informer(NODE)
        self.families = families
        self.metrics = ProxyMetrics(clock, families)
        self.health = ProxyHealth(clock, lambda: nodes.get(ObjectKey("", node)), families)


class Proxy:
    """Keeps the nftables rules of one address family equal to the cluster's Services.

    It compiles only the Services that have changed, and sends only the differences, as one transaction. A Service is
    queued at most once, however often it changes.
    """

    def __init__(
        self,
        config: ProxyConfig,
        cache: Cache,
        clock: Clock,
        kernel: KernelChanges | None = None,
        client: Client | None = None,
        reports: Reports | None = None,
        problems: Problems | None = None,
    ) -> None:
        """Set up the proxy, which `run` starts.

        With a `client`, a Service whose rules the kernel rejects gets an event. `reports` has the metrics and the
        health, which are shared with the proxy of the other address family.
        """
        self._family = config.rules.family
        self._kernel = kernel
        self._clock = clock
        self._must_check_kernel = False
        """Whether the kernel's tables have changed, perhaps this one."""
        self._compiled = CompiledServices(cache, config.rules)
        self._node = ObjectKey("", config.rules.node.name)
        self._nodes = cache.informer(NODE)
        self._reserved = ReservedPorts(config.components, self._node.name)
        self._must_reserve = True
        """Whether the reserved ports have changed since the last sync."""
        self._conflicts: dict[ObjectKey, str] = {}
        """The conflict with a reserved port that was last reported for each Service."""
        self._cidrs = cache.informer(SERVICE_CIDR)
        self._node_port_ranges = config.rules.table.node_port_ranges
        self._table = KernelTable(form_of(config.rules.table), clock)
        self._changes = Changes(clock, config.interval_s)
        self._duty = Duty(f"{self._family} Service rules", logger, clock, problems)
        self._dirty: set[ObjectKey] = set()
        self._unconfirmed: set[ObjectKey] = set()
        """Services whose current rules the kernel has not taken yet."""
        self._rejections: Rejections[Ruleset] = Rejections()
        self._desired = Union()
        """The rules of all Services except for those that the kernel rejects."""
        self._events = EventRecorder(client, clock, "kube-proxy", self._node.name) if client else None
        reports = reports or Reports(self._node.name, cache, clock, (self._family,))
        self.metrics, self.health = reports.metrics, reports.health
        self._numbers = self.metrics.of[self._family]
        self._checks = HealthChecks(clock, self.health, self._family)
        self.synced = Toggle()
        """Set when the kernel's rules are complete for the first time."""

    async def run(self) -> None:
        """Apply every change until cancelled. It waits for full caches: rules from half a list would drop traffic."""
        services, slices = self._compiled.services, self._compiled.slices.informer
        for informer in (services, slices, self._nodes, self._cidrs):
            await informer.synced()
        unsubscribe = [self._cidrs.subscribe(self._note_range), self._nodes.subscribe(self._note_node)]
        unsubscribe += [services.subscribe(self._note_service), slices.subscribe(self._note_slice)]
        if self._kernel is not None:
            unsubscribe.append(self._kernel.subscribe(self._note_kernel))
        self._compiled.udp.adopt(await self._table.adopt())
        if ranges := self._node_port_ranges:
            self._checks.addresses = addresses_within(ranges, await read_links())
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._changes.follow(self._sync, _RETRY, self._duty, self._failed))
                group.create_task(self._checks.run())
        finally:
            for end in unsubscribe:
                end()

    def _failed(self) -> None:
        """Handle a failed sync. The kernel's state is then unknown, so the next sync rewrites the whole table."""
        self._numbers.failures += 1
        self._table.distrust()
        self._unconfirmed.update(self._compiled.rules)

    def _note_kernel(self) -> None:
        """Note that some program has changed the kernel's nftables, so that the next sync checks our table."""
        self._must_check_kernel = True
        self._changes.mark()

    def _note_node(self, kind: str, node: Object, old: Object | None) -> None:
        """Compile Services again if reserved ports, this node's zone, or the nodes on its machine have changed."""
        if self._reserved.put(node, is_gone=kind == "DELETED"):
            self._must_reserve = True
            self._changes.mark()
        seen = self._compiled.config.node
        zone = labels_of(node).get(LABEL_ZONE, "") if key_of(node) == self._node else seen.zone
        behind = self._behind(seen.behind, node, is_gone=kind == "DELETED")
        if (zone, behind) != (seen.zone, seen.behind):
            self._compiled.see_from(replace(seen, zone=zone, behind=behind))
            self._note_all()

    def _behind(self, known: frozenset[str], node: Object, *, is_gone: bool) -> frozenset[str]:
        """Return the names of the other nodes on this machine, `known`, updated for a change of `node`.

        Only the first node of the cluster's first machine tracks them, because outside traffic for that machine reaches
        the others through it.
        """
        config = self._compiled.config
        nodes = ip_network(config.table.node_cidr)
        # The first node has the first host address of the nodes' network.
        is_first_node = config.node_ip == str(nodes[1])
        if not is_first_node or key_of(node) == self._node:
            return known
        ip = internal_ip_of(node, self._family)
        is_behind = not is_gone and bool(ip) and within(ip, nodes)
        if is_behind:
            return known | {name_of(node)}
        return known - {name_of(node)}

    def _note_range(self, kind: str, service_cidr: Object, old: Object | None) -> None:
        """Compile all Services again if the ranges of Service addresses have changed. No Service may claim an external
        address in them, because it could take another Service's traffic."""
        ranges = service_ranges(self._cidrs.list(), self._family)
        if ranges != self._compiled.config.ranges:
            self._compiled.keep_free(ranges)
            self._note_all()
            self._changes.mark()

    def _note_all(self) -> None:
        for service in self._compiled.services.list():
            self._note(key_of(service))

    def _note_service(self, kind: str, service: Object, old: Object | None) -> None:
        self.metrics.service_changes += 1
        self._note(key_of(service))

    def _note_slice(self, kind: str, endpoint_slice: Object, old: Object | None) -> None:
        self.metrics.endpoint_changes += 1
        # A changed label moves the slice from one Service to another.
        for version in (endpoint_slice, old):
            if version and (service := service_of(version)):
                self._note(service)

    def _note(self, key: ObjectKey) -> None:
        """Mark a Service as changed, so that the next sync compiles its rules again."""
        self._dirty.add(key)
        self.health.queued(self._family)
        self.metrics.queued(self._family)
        self._changes.mark()

    async def _sync(self) -> None:
        """Compile the changed Services, and send the difference to the kernel."""
        if self._must_reserve:
            self._reserve_ports()
        # Another program may have changed the kernel's table. If it has not, and nothing else is due, there is no sync.
        if self._must_check_kernel and self.synced.is_set():
            self._must_check_kernel = False
            is_same = await self._table.check()
            self._table.check_later(self._note_kernel)
            has_work = not is_same or self._dirty or self._table.has_retired
            if not has_work:
                return
        began_s = self._clock.monotonic()
        dirty, self._dirty = self._dirty, set()
        self._compiled.update(dirty)
        self._report_conflicts(dirty)
        # If the kernel rejects the update, the Service at fault is searched among these.
        self._unconfirmed |= dirty
        self._update_desired(dirty)
        await self._apply()
        self._checks.update(self._compiled.checked)
        self.health.updated(self._family)
        self.metrics.synced(self._clock.monotonic() - began_s, self._family)
        self.synced.set()
        # Chains that are no longer used are deleted only by a later sync.
        if self._table.has_retired:
            self._changes.mark_in(RETIRE_AFTER_S)
        # Only after the new rules: under the old ones, the next packet would create the same stale flow again.
        self._numbers.forgotten_flows += await self._compiled.udp.reconcile()

    def _reserve_ports(self) -> None:
        self._must_reserve = False
        self._compiled.reserve(self._reserved.everywhere())
        for service in self._compiled.services.list():
            if service["spec"].get("type") != "ClusterIP" or service["spec"].get("externalIPs"):
                self._dirty.add(key_of(service))

    def _report_conflicts(self, keys: Iterable[ObjectKey]) -> None:
        """Give an event to each of these Services that newly asks for a port of this node's components."""
        reserved = self._reserved.here()
        for key in keys:
            reported = self._conflicts.pop(key, "")
            # A Service that could not be compiled has no rules, and would raise its error here too.
            service = self._compiled.services.get(key) if key in self._compiled.rules else None
            if service and (conflict := next(find_conflicts(service, reserved, self._family), "")):
                self._conflicts[key] = conflict
                if conflict != reported:
                    self._warn(key, "PortTaken", f"{conflict}, and does not lead to this Service; choose another port")

    def _warn(self, key: ObjectKey, reason: str, message: str) -> None:
        if self._events and (service := self._compiled.services.get(key)):
            self._events.event({"apiVersion": "v1", "kind": "Service", **service}, WARNING, reason, message)

    def _update_desired(self, keys: Iterable[ObjectKey]) -> None:
        """Put the compiled rules of these Services into the desired ruleset, unless the kernel has rejected them."""
        self._desired.put(_RANGES, compile_ranges(self._compiled.config))
        for key in keys:
            rules = self._compiled.rules.get(key)
            is_rejected = self._rejections.holds(key, rules)
            self._desired.put(key, None if is_rejected else rules)

    async def _apply(self) -> None:
        """Send the desired ruleset to the kernel.

        If the kernel rejects it, send it again without the Services at fault, so that one Service cannot block the
        updates of all others.
        """
        now_s = self._clock.monotonic()
        # Services that the kernel has rejected earlier are tried again from time to time.
        accepted = await self._rejections.reconsider(self._rejected, now_s)
        self._unconfirmed.update(accepted)
        self._update_desired(accepted)
        try:
            await self._write_table()
        except CommandFailed as error:
            logger.info("cannot apply Service rules: %s; isolating the invalid Service", error)
            if await self._table.rejection(Ruleset()):
                raise  # even the empty table is rejected, so no Service is to blame
            if not await self._exclude_rejected_services(now_s):
                # Nothing is wrong with the rules, so the kernel's table is not what we think.
                self._table.distrust()
            await self._write_table()
        self._desired.settle()
        self._unconfirmed.clear()
        if (next_s := self._rejections.next_s()) is not None:
            self._changes.mark_in(next_s - now_s)

    async def _write_table(self) -> None:
        # Flows that began while the table was missing or damaged were not translated.
        self._compiled.udp.is_due |= not self._table.is_trusted
        await self._table.apply(self._desired.rules, self._desired.touched)

    async def _rejected(self, keys: Collection[ObjectKey]) -> dict[ObjectKey, str]:
        """Those of these Services whose rules the kernel rejects, each with the reason."""
        rules = self._compiled.rules
        return await self._table.rejected({key: rules[key] for key in sorted(keys) if key in rules})

    async def _exclude_rejected_services(self, now_s: float) -> bool:
        """Find the Services whose rules are rejected, and take them out. Returns whether there are any."""
        rejected = await self._rejected([key for key in self._unconfirmed if self._desired.has(key)])
        for key, reason in rejected.items():
            self._rejections.blame(key, self._compiled.rules[key], reason, now_s)
            logger.warning("Service %s has no rules: the kernel rejects them: %s", key, reason)
            self._warn(key, "RulesRefused", f"the Service cannot be reached on this node: {reason}")
        self._update_desired(rejected)
        return bool(rejected)
