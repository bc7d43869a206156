"""Removes nodes that the cluster no longer has from its API, together with their pods, which no kubelet would end."""

import asyncio
import contextlib
import logging

from kajitori.api.errors import NotFound, StatusError
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import Object, annotations_of, name_of, namespace_of, status_of, uid_of
from kajitori.api.objects.machines import SIMULATED, internal_ips, is_of_first_machine, machine_addresses
from kajitori.client.interface import Client, Disconnected
from kajitori.client.servers import NAMESPACE, SELECTOR, SERVER, host_and_port, is_address
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.backoff import Backoff
from kajitori.kit.clock import Clock

logger = logging.getLogger(__name__)

RETRY = Backoff(initial_s=0.5, max_s=30.0)


def departed(nodes: list[Object], record: ClusterRecord, machine_id: str) -> list[str]:
    """The names of Nodes that this machine had and the record has no more. Nodes of other machines stay."""
    ours = (node for node in nodes if _is_of_this_machine(node, record, machine_id))
    return [name for node in ours if (name := name_of(node)) not in record.node_names]


def _is_of_this_machine(node: Object, record: ClusterRecord, machine_id: str) -> bool:
    """Name and address follow from the node's number. Other machines number theirs the same way, and may share a store
    in etcd; any other store is of one machine, though not always of the one that made its Nodes (a backup moves)."""
    if record.store.startswith("etcd"):
        there = (status_of(node).get("nodeInfo") or {}).get("machineID")
        if not machine_id or there != machine_id:
            return False
    name = name_of(node)
    addresses = set(internal_ips(node))
    return is_of_first_machine(name, record.node_name) and addresses == set(record.node_addresses(name))


async def forget_departed(client: Client, record: ClusterRecord, clock: Clock, machine_id: str) -> None:
    """Remove such nodes once, after a start with fewer nodes than before."""
    failures = 0
    while True:
        try:
            real = await client.list(NODE, label_selector=f"!{SIMULATED}")
            for name in departed(real.items, record, machine_id):
                logger.info("%s is no longer in this cluster; removing it and its pods", name)
                await let_go(client, name)
            return
        except (StatusError, Disconnected) as error:
            failures += 1
            logger.warning("cannot delete removed nodes from the API: %s; retrying", error)
            await clock.sleep(RETRY.delay_s(failures))


async def let_go(client: Client, name: str) -> None:
    """Delete the Node first, otherwise its pods would be scheduled to it again."""
    with contextlib.suppress(NotFound):
        await client.delete(NODE, name)
    pods = await client.list(POD, field_selector=f"spec.nodeName={name}")
    await asyncio.gather(*(_end(client, pod) for pod in pods.items))


async def forget_server(client: Client, node: Object) -> None:
    """Delete the identity leases of the API server on a node's machine, so that nobody looks for it there. One that
    still runs recreates its lease."""
    machine = machine_addresses(node)
    for lease in (await client.list(LEASE, NAMESPACE, label_selector=SELECTOR)).items:
        address = annotations_of(lease).get(SERVER, "")
        if is_address(address) and host_and_port(address)[0] in machine:
            with contextlib.suppress(NotFound):
                await client.delete(LEASE, name_of(lease), NAMESPACE)


async def _end(client: Client, pod: Object) -> None:
    with contextlib.suppress(NotFound):
        await client.delete(POD, name_of(pod), namespace_of(pod), grace_period_s=0, uid=uid_of(pod))
