"""Decides whether a join token may obtain the client certificate for a node's name.

That certificate reads the Secrets of the node's pods. Upstream approves it for any name, and leaves the check to
kubeadm on the joining machine.
"""

from dataclasses import dataclass

from kajitori.api.kinds import core
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.meta import Object, labels_of
from kajitori.api.objects.machines import OF_FIRST_MACHINE, machine_addresses
from kajitori.api.well_known import LABEL_ROLE_CONTROL_PLANE
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.client.servers import NAMESPACE, host_and_port, servers_of


@dataclass(frozen=True, slots=True)
class Denial:
    """The reason and message of the condition `Denied`."""

    reason: str
    message: str


def denial_for(objects: Objects, name: str) -> Denial | None:
    """None if no node has the name."""
    node = objects.cached(core.NODE, name)
    if OF_FIRST_MACHINE.fullmatch(name):
        return Denial("NodeIsServer", f'the name "{name}" is reserved for the first server: join under another name')
    if node is None:
        return None
    remedy = f"join under another name, or remove the node first with `kajitori node remove {name}` on a server"
    if _is_on_a_server(objects, node):
        return Denial("NodeIsServer", f'node "{name}" belongs to a server: {remedy}')
    # Also a dead node keeps its name: its pods are still bound to it.
    return Denial("NodeExists", f'node "{name}" already exists: {remedy}')


def _is_on_a_server(objects: Objects, node: Object) -> bool:
    """Further nodes on the first machine have no label, but share its address."""
    servers = {host_and_port(server)[0] for server in servers_of(objects.cached_list(LEASE, NAMESPACE))}
    for each in objects.cached_list(core.NODE):
        if LABEL_ROLE_CONTROL_PLANE in labels_of(each):
            servers.update(machine_addresses(each))
    return LABEL_ROLE_CONTROL_PLANE in labels_of(node) or not servers.isdisjoint(machine_addresses(node))
