"""Distinguishes this machine's Node from that of another machine with the same name.

A machine may be removed while it is away, and its name given to another one. When it comes back, it leaves that alone.
"""

from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object, status_of
from kajitori.api.objects.machines import machine_addresses
from kajitori.client.interface import Client, Disconnected
from kajitori.kit.clock import Clock, within
from kajitori.kit.errors import CommandError
from kajitori.kubelet.node.document import LEASE_NAMESPACE
from kajitori.kubelet.node.machine import read_machine

TIMEOUT_S = 5.0
RENEWED_WITHIN_S = 15.0
"""Kubelets renew their leases every 10 seconds."""


def is_elsewhere(node: Object, address: str) -> bool:
    """Whether a Node is of another machine than this one, which has the address. A clone has the same installation's
    id, but another board's, or at least another address: some boards and virtual machines have no id of their own."""
    info = status_of(node).get("nodeInfo") or {}
    there, here = (info.get("machineID", ""), info.get("systemUUID", "")), read_machine(Path("/"))
    has_other_id = any(there) and there != (here.machine_id, here.system_uuid)
    known = machine_addresses(node)
    return has_other_id or bool(address and known and address not in known)


async def reject_namesake(client: Client, name: str, address: str, clock: Clock) -> None:
    """Raises CommandError while another machine lives that is this node: both would run all its pods. It lives if it
    renews the node's lease; that of a restored cluster only looks new."""
    try:
        if not is_elsewhere(await within(clock, TIMEOUT_S, client.get(NODE, name)), address):
            return
        before = await _lease(client, name, clock)
        await clock.sleep(RENEWED_WITHIN_S)
        renewed = (await _lease(client, name, clock))["spec"] != before["spec"]
    except StatusError, Disconnected, TimeoutError:
        return  # Without a response a node continues with what it has.
    if renewed:
        raise CommandError(
            f"another machine has taken over the node {name}: run `kajitori down --purge --keep-volumes` here, and "
            "join again with another name"
        )


async def _lease(client: Client, name: str, clock: Clock) -> Object:
    return await within(clock, TIMEOUT_S, client.get(LEASE, name, LEASE_NAMESPACE))
