"""Keeps the kernel's table equal to the cluster's NetworkPolicies, as long as there are any."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from itertools import islice

from kajitori.api.kinds.core import NAMESPACE, POD
from kajitori.api.meta import Object, ObjectKey, key_of, labels_of, name_of, namespace_of
from kajitori.api.objects.node_problems import POLICY_RULES
from kajitori.client.events import EventRecorder
from kajitori.client.informer import Informer
from kajitori.client.interface import Client, WatchEventType
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty, Problems
from kajitori.network.errors import CommandFailed
from kajitori.network.family import IPV4, IPFamily
from kajitori.network.kernel.monitor import KernelChanges
from kajitori.network.kernel.tables.kernel_table import RETIRE_AFTER_S, KernelTable
from kajitori.network.kernel.tables.ruleset import Ruleset
from kajitori.network.policy.allowed import NamedPort, allowed
from kajitori.network.policy.chains import Group, chains_of
from kajitori.network.policy.documents import Direction, Policy
from kajitori.network.policy.grants import Grants
from kajitori.network.policy.ingress_peers import IngressPeers
from kajitori.network.policy.pods import identity_of, only_metadata, pod_of, trim
from kajitori.network.policy.rules import PolicyRules
from kajitori.network.policy.selections import Pod
from kajitori.network.policy.selector_index import Labels
from kajitori.network.policy.table import addresses, addresses_with_ports, form_of
from kajitori.network.sync.changes import Changes

logger = logging.getLogger(__name__)

INTERVAL_S = 0.05
"""The least time between two transactions; a change after a quiet spell is applied at once."""
BATCH = 500
"""The number of pods that are worked on before the node's other work gets a turn."""
POLICIES_AT_ONCE = 200
"""The number of new policies that are applied together: when some are rejected, the search for them delays other
changes."""
UNSEEN_S = 60.0
"""A pod that was admitted this long ago and is not in the API has been deleted."""
LEAVING_S = 60.0
"""How long a pod keeps its rules when the API forgets it while it runs, as after a deletion by force."""
EVENT_INTERVAL_S = 1.0
"""The time in which the events that wait are written."""
_RETRY = Backoff(initial_s=0.2, max_s=30.0)

_Addressed = Mapping[IPFamily, Pod]
"""A pod as each address family sees it; nothing for a pod that is gone, or has no address."""
_PODS, _PORTS = "pods", "ports"


class Enforcement:
    """Follows the pods and namespaces of the whole cluster. Bounded by their number: an object waits once, however
    often it changes."""

    def __init__(
        self,
        node: str,
        policies: Informer,
        client: Client,
        clock: Clock,
        events: EventRecorder,
        kernel: KernelChanges | None = None,
        families: Collection[IPFamily] = (IPV4,),
        nodes: Informer | None = None,
        after_rewrite: Callable[[IPFamily], Awaitable[None]] | None = None,
        problems: Problems | None = None,
    ) -> None:
        self._duty = Duty(POLICY_RULES, logger, clock, problems)
        self._nodes = nodes
        self._after_rewrite = after_rewrite
        self._ingress = {family: IngressPeers(family) for family in families}
        self._families = families
        self._node = node
        self._policies = policies
        self._clock = clock
        self._kernel = kernel
        self._pods = Informer(client, clock, POD, trim=trim)
        self._namespaces = Informer(client, clock, NAMESPACE, trim=only_metadata)
        self._grants = Grants(policies, events, families)
        self._rules = {family: PolicyRules(node, family) for family in families}
        self._tables = {family: KernelTable(form_of(family), clock) for family in families}
        self._changes = Changes(clock, INTERVAL_S)
        self._new_pods: dict[ObjectKey, _Addressed] = {}
        self._new_namespaces: dict[str, Labels | None] = {}
        self._new_policies: dict[ObjectKey, None] = {}
        self._has_ingress_changed = False
        self.applied = asyncio.Event()
        """Set when the rules of an earlier process have been replaced."""
        self._is_first = True
        """Whether the kernel may have the rules of an earlier process, which only those of all policies may replace."""
        self._admitted: dict[str, tuple[ObjectKey, Sequence[str], float]] = {}
        """Pods of this node by identity, with the addresses that the API may not know yet, and the time."""
        self._leaving: dict[ObjectKey, tuple[_Addressed, float]] = {}
        """Pods that may still run though the API has forgotten them, and until when they have rules."""
        self._callers: list[tuple[str, asyncio.Future[None]]] = []
        """Each waits for the next transaction, with the policies of a namespace."""
        self._look = False
        """Whether the kernel's tables have changed, perhaps this one."""

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            for informer in (self._pods, self._namespaces):
                group.create_task(informer.run())
            await self._pods.synced()
            await self._namespaces.synced()
            unsubscribe = []
            if self._nodes is not None:
                await self._nodes.synced()
                unsubscribe.append(self._nodes.subscribe(self._note_node))
            unsubscribe += [
                self._namespaces.subscribe(self._note_namespace),
                self._pods.subscribe(self._note_pod),
                self._policies.subscribe(self._note_policy),
            ]
            if self._kernel is not None:
                unsubscribe.append(self._kernel.subscribe(self._note_kernel))
            try:
                await self._changes.follow(self._sync, _RETRY, self._duty, self._failed)
            finally:
                self._duty.succeed()  # without policies, nothing is left to apply
                for end in unsubscribe:
                    end()

    async def admit(self, pod: Object, ips: Sequence[str]) -> None:
        """Return when the rules of a pod of this node, which has these addresses from now on, are in force."""
        key = key_of(pod)
        self._admitted[identity_of(pod)] = key, ips, self._clock.monotonic()
        known = self._pods.get(key)
        if known is None or identity_of(known) != identity_of(pod):
            known = {**pod, "spec": {**pod["spec"], "nodeName": self._node}}
        self._new_pods[key] = self._addressed(known, ips)
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._callers.append((key.namespace, done))
        self._changes.mark()
        await done

    def _addressed(self, pod: Object, ips: Sequence[str] = ()) -> _Addressed:
        return {family: found for family in self._families if (found := pod_of(pod, ips, family))}

    def _failed(self) -> None:
        """The kernel's state is unknown after a failed sync, so the next one rewrites the tables."""
        for table in self._tables.values():
            table.distrust()
        self._grants.suspect_all()

    # --- changes

    def _note_pod(self, kind: WatchEventType, pod: Object, _old: Object | None) -> None:
        _, ips, _ = self._admitted.get(identity_of(pod), (None, (), None))
        known = self._addressed(pod, ips)
        if kind is WatchEventType.DELETED:
            self._admitted.pop(identity_of(pod), None)
            if any(each.node == self._node for each in known.values()):
                until_s = self._clock.monotonic() + LEAVING_S
                self._leaving[ObjectKey(namespace_of(pod), identity_of(pod))] = known, until_s
        self._new_pods[key_of(pod)] = {} if kind is WatchEventType.DELETED else known
        self._changes.mark()

    def _note_namespace(self, kind: WatchEventType, namespace: Object, _old: Object | None) -> None:
        self._new_namespaces[name_of(namespace)] = None if kind is WatchEventType.DELETED else labels_of(namespace)
        for ingress in self._ingress.values():
            self._has_ingress_changed |= ingress.put_namespace(name_of(namespace), labels_of(namespace))
        self._changes.mark()

    def _note_node(self, kind: WatchEventType, node: Object, _old: Object | None) -> None:
        for ingress in self._ingress.values():
            # The Ingress of this node does not pass the table.
            if name_of(node) != self._node and ingress.put_node(node, is_gone=kind is WatchEventType.DELETED):
                self._has_ingress_changed = True
                self._changes.mark()

    def _note_policy(self, _kind: WatchEventType, policy: Object, _old: Object | None) -> None:
        self._new_policies[key_of(policy)] = None
        self._changes.mark()

    def _note_kernel(self) -> None:
        self._look = True
        self._changes.mark()

    async def _take_changes(self, starting: AbstractSet[str]) -> bool:
        """Changes of the rules happen only here, so that they stay as they are while the kernel takes them. Returns
        whether there were any."""
        self._forget_unseen()
        self._protect_leaving()
        namespaces, self._new_namespaces = self._new_namespaces, {}
        pods, self._new_pods = self._new_pods, {}
        if self._has_ingress_changed:
            self._has_ingress_changed = False
            self._new_policies |= dict.fromkeys(map(key_of, self._policies.list()))
        policies = self._next_policies(starting)
        for name, labels in namespaces.items():
            for rules in self._rules.values():
                rules.put_namespace(name, labels)
        for number, (key, pod) in enumerate(pods.items(), start=1):
            for family, rules in self._rules.items():
                rules.put_pod(key, pod.get(family))
            if number % BATCH == 0:
                await asyncio.sleep(0)
        for number, policy in enumerate(policies, start=1):
            self._grants.read(policy)
            self._put_policy(policy)
            if number % BATCH == 0:
                await asyncio.sleep(0)
        return bool(namespaces or pods or policies)

    def _next_policies(self, starting: AbstractSet[str]) -> Collection[ObjectKey]:
        """The new policies to take up now; those of namespaces in which pods are starting are always among them."""
        new = self._new_policies
        found = dict.fromkeys(new if self._is_first else islice(new, POLICIES_AT_ONCE))
        found |= dict.fromkeys(key for key in islice(new, len(found), None) if key.namespace in starting)
        self._new_policies = {key: None for key in new if key not in found}
        if self._new_policies:
            self._changes.mark()
        return found

    def _put_policy(self, key: ObjectKey) -> None:
        granted = self._grants.granted(key)
        for family, rules in self._rules.items():
            policy = granted.get(family)
            rules.put_policy(key, self._ingress[family].extend(policy) if policy else None)

    def _protect_leaving(self) -> None:
        now_s = self._clock.monotonic()
        for key, (pod, until_s) in list(self._leaving.items()):
            for family, rules in self._rules.items():
                rules.protect(key, pod.get(family) if now_s < until_s else None)
            if now_s >= until_s:
                del self._leaving[key]
        if self._leaving:
            self._changes.mark_in(min(until_s for _, until_s in self._leaving.values()) - now_s)

    def _forget_unseen(self) -> None:
        """A pod may have been deleted just before it was admitted."""
        oldest_s = self._clock.monotonic() - UNSEEN_S
        for identity, (key, _, since_s) in list(self._admitted.items()):
            if since_s < oldest_s and self._pods.get(key) is None:
                del self._admitted[identity]
                self._new_pods[key] = {}

    # --- the kernel

    async def _sync(self) -> None:
        if self._look:
            self._look = False
            for table in self._tables.values():
                await table.check()
                table.check_later(self._note_kernel)
        callers, self._callers = self._callers, []
        try:
            if await self._take_changes({namespace for namespace, _ in callers}):
                self._grants.await_ports(self._selects, self._clock.monotonic())
            await self._apply()
        except BaseException:
            self._callers += callers
            raise
        self._is_first = False
        self.applied.set()
        for _, caller in callers:
            if not caller.done():
                caller.set_result(None)
        now_s = self._clock.monotonic()
        self._grants.check_named_ports(lambda family, port: self._rules[family].has_port(port), now_s)
        if self._grants.write_events(self._selects):
            self._changes.mark_in(EVENT_INTERVAL_S)
        if (next_s := self._grants.next_s()) is not None:
            self._changes.mark_in(next_s - now_s)
        if any(table.has_retired for table in self._tables.values()):
            self._changes.mark_in(RETIRE_AFTER_S)

    def _selects(self, policy: ObjectKey) -> bool:
        return any(rules.selects(policy) for rules in self._rules.values())

    async def _apply(self) -> None:
        now_s = self._clock.monotonic()
        self._grant(await self._grants.reconsider(self._rejected, now_s))
        for family, table in self._tables.items():
            rewrites = table.rewrites
            await self._apply_to(table, self._rules[family], now_s)
            if self._after_rewrite is not None and table.rewrites > rewrites:
                await self._after_rewrite(family)
        self._grants.settle()

    async def _apply_to(self, table: KernelTable, rules: PolicyRules, now_s: float) -> None:
        rules.settle()
        try:
            await table.apply(rules.rules, rules.touched)
        except CommandFailed as error:
            logger.info("cannot apply NetworkPolicy rules: %s; isolating the invalid policy", error)
            if await table.rejection(Ruleset()):
                raise
            rejected = await self._grants.blame(self._rejected, now_s)
            if not rejected:
                # Nothing is wrong with the rules, so the kernel's table is not what we think.
                table.distrust()
            self._grant(rejected)
            self._changes.mark()  # the other family's table loses the policy, too
            rules.settle()
            await table.apply(rules.rules, rules.touched)
        rules.touched.clear()

    def _grant(self, keys: Iterable[ObjectKey]) -> None:
        for key in keys:
            self._put_policy(key)

    async def _rejected(self, keys: Collection[ObjectKey]) -> dict[ObjectKey, str]:
        """Those of these policies whose rules the kernel rejects, with the reasons."""
        rejected: dict[ObjectKey, str] = {}
        for family, table in self._tables.items():
            wishes = {key: self._grants.wishes[key][family] for key in keys if key not in rejected}
            rejected |= await table.rejected({key: trial_rules(policy, family) for key, policy in wishes.items()})
        return rejected


def trial_rules(policy: Policy, family: IPFamily) -> Ruleset:
    """The rules of one policy by itself, to ask the kernel about them. They do not depend on any pod."""
    sets = {_PODS: addresses(family), _PORTS: addresses_with_ports(family)}
    chains: dict[str, tuple[str, ...]] = {}
    for direction in Direction:
        if rules := policy.rules(direction):
            chains |= chains_of(allowed(rules, direction, {}), direction, _set_of, family)[1]
    return Ruleset(chains, sets=sets)


def _set_of(group: Group) -> str:
    return _PORTS if isinstance(next(iter(group)), NamedPort) else _PODS
