"""Publishes this machine's address, and whether it serves Ingresses, as annotations of its Node."""

import json
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import ExitStack
from typing import Any

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object, ObjectKey, annotations_of, labels_of
from kajitori.api.objects.machines import INGRESS_IDENTITY, MACHINE_IP, SERVES_INGRESS, SIMULATED, WITH_IDENTITY
from kajitori.client.cache import Cache
from kajitori.client.interface import Client, Disconnected, PatchType
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock
from kajitori.kit.duty import Duty
from kajitori.kit.toggle import Toggle
from kajitori.network.errors import NetworkError
from kajitori.network.family import FAMILIES
from kajitori.network.ingress_identity import knows_ingress
from kajitori.network.kernel.command import run
from kajitori.network.kernel.links import observe_links
from kajitori.network.kernel.monitor import KernelChanges
from kajitori.network.layout import ClusterNetwork
from kajitori.network.machines import internal_ip_of, is_on_first, machine_of, place_of
from kajitori.network.podnet.next_hop import observe_ways
from kajitori.network.sync.changes import Changes

logger = logging.getLogger(__name__)

_RETRY = Backoff(initial_s=1.0, max_s=60.0)


class MachineAddress:
    """Keeps the annotations of one node current. `client` must be allowed to change that Node.

    `decide` returns the first machine's stored address. It is given the one that leads to joined machines, or "".
    Without `policies_synced`, this node's NetworkPolicies do not know the Ingress.
    """

    def __init__(
        self,
        node_name: str,
        network: ClusterNetwork,
        client: Client,
        cache: Cache,
        clock: Clock,
        kernel: KernelChanges | None = None,
        *,
        serves_ingress: bool = False,
        policies_synced: Toggle | None = None,
        decide: Callable[[str], Awaitable[str]] | None = None,
    ) -> None:
        self._decide = decide
        self._key = ObjectKey("", node_name)
        self._network = network
        self._client = client
        self._nodes = cache.informer(NODE)
        self._kernel = kernel
        self._serves_ingress = serves_ingress
        self._policies_synced = policies_synced
        self._changes = Changes(clock, 1.0)
        self._duty = Duty("publishing the machine's address", logger, clock)
        if policies_synced is not None:
            policies_synced.listeners.append(self._changes.mark)

    async def run(self) -> None:
        await self._nodes.synced()
        with ExitStack() as subscriptions:
            subscriptions.callback(self._nodes.subscribe(self._note))
            if self._kernel is not None:
                subscriptions.callback(self._kernel.subscribe(self._changes.mark))
            await self._changes.follow(self._sync, _RETRY, self._duty)

    def _note(self, _kind: str, node: Object, old: Object | None) -> None:
        if old is None or place_of(node, self._network) != place_of(old, self._network):
            self._changes.mark()

    async def _sync(self) -> None:
        node = self._nodes.get(self._key)
        found = [await self._find(each) for each in self._network.by_family] if node else []
        address = ",".join(filter(None, found))
        if not node:
            return
        wanted, present = self._roles(node) | ({MACHINE_IP: address} if address else {}), annotations_of(node)
        if all(present.get(key) == value for key, value in wanted.items()):
            return
        change = {"metadata": {"annotations": wanted}}
        try:
            await self._client.patch(NODE, self._key.name, change, patch_type=PatchType.MERGE)
        except NotFound:
            return
        except (StatusError, Disconnected) as error:
            raise NetworkError(str(error)) from error
        if address:
            logger.info("other machines reach this one at %s", address)

    def _roles(self, node: Object) -> dict[str, str | None]:
        # The Ingress of other nodes changes its address at once, which rules without that address would drop.
        knows = self._policies_synced is not None and (self._policies_synced.is_set() or knows_ingress(node))
        serving = WITH_IDENTITY if knows else "true"
        return {SERVES_INGRESS: serving if self._serves_ingress else None, INGRESS_IDENTITY: "true" if knows else None}

    async def _find(self, network: ClusterNetwork) -> str:
        """This machine's address in one family, as others know it; "" while it has none."""
        if self._network.machine_ip:
            # A server sees a joined machine only at its primary address.
            return self._network.machine_ip if network.family == self._network.family else ""
        nodes, family = self._nodes.list(), FAMILIES[network.family]
        host = next((node for node in nodes if internal_ip_of(node, family) == network.gateway), None)
        if host is not None and host["metadata"]["name"] != self._key.name:
            # A further node cannot see the machine's links, and takes over what the machine itself says.
            return machine_of(host, network)
        towards = await self._towards_others(nodes, network)
        if self._decide and network.family == self._network.family:
            return await self._decide(towards)
        return towards or await outside_address(network.family)

    async def _towards_others(self, nodes: list[Object], network: ClusterNetwork) -> str:
        """The address with which this machine's packets reach the joined machines, oldest first: the default route may
        lead to another network than the one that the machines share."""
        family = FAMILIES[network.family]
        real = (node for node in nodes if SIMULATED not in labels_of(node))
        joined = [node for node in real if not is_on_first(node, network) and internal_ip_of(node, family)]
        joined.sort(key=lambda node: (node["metadata"].get("creationTimestamp", ""), node["metadata"]["name"]))
        addresses = [machine_of(node, network) for node in joined]
        ways = await observe_ways(addresses, await observe_links()) if addresses else {}
        return next((ways[address].source for address in addresses if address in ways), "")


async def outside_address(family: int = 4) -> str:
    """The address under which other machines reach this one: the source address of its default route; "" without
    one."""
    routes = json.loads(await run("ip", "-json", f"-{family}", "route", "show", "default") or "[]")
    # A blackhole or unreachable route leads nowhere, and a multipath route has a link for each of its next hops.
    hops = (r | hop for r in routes if r.get("type", "unicast") == "unicast" for hop in r.get("nexthops", [{}]))
    best = min((hop for hop in hops if "dev" in hop), key=lambda route: route.get("metric", 0), default=None)
    if best is None:
        return ""
    if source := best.get("prefsrc"):
        return str(source)
    links = json.loads(await run("ip", "-json", f"-{family}", "address", "show", "dev", best["dev"]) or "[]")
    return first_address(links)


def first_address(links: Iterable[Mapping[str, Any]]) -> str:
    """The first address with global scope, from the output of `ip -json address show`."""
    found = (address for link in links for address in link.get("addr_info") or ())
    return next((str(address["local"]) for address in found if address.get("scope") == "global"), "")
