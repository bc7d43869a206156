"""Decides whether a join token may obtain the client certificate for a node's name.

That certificate reads the Secrets of the node's pods. Upstream approves it for any name, and leaves the check to
kubeadm on the joining machine.
"""

from dataclasses import dataclass

from kajitori.api.kinds import core
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.meta import Object, condition_is, labels_of, spec_of
from kajitori.api.objects.machines import NODE_IS_ALIVE, OF_FIRST_MACHINE, machine_addresses
from kajitori.api.times import parse_timestamp
from kajitori.api.well_known import LABEL_ROLE_CONTROL_PLANE
from kajitori.apiserver.requests.interfaces import Objects
from kajitori.client.servers import NAMESPACE, host_and_port, servers_of

_NODE_LEASES, _LEASE_S = "kube-node-lease", 40


@dataclass(frozen=True, slots=True)
class Denial:
    """The reason and message of the condition `Denied`."""

    reason: str
    message: str


def denial_for(objects: Objects, name: str, now_s: float) -> Denial | None:
    """None if the name is free, or that of a dead worker, which may have been reinstalled."""
    node = objects.cached(core.NODE, name)
    if OF_FIRST_MACHINE.fullmatch(name):
        return Denial("NodeIsServer", f'the name "{name}" is reserved for the first server: join under another name')
    if node is None:
        return None
    remedy = f"join under another name, or remove the node first with `kajitori node remove {name}`"
    if _is_on_a_server(objects, node):
        return Denial("NodeIsServer", f'node "{name}" belongs to a server: {remedy}')
    if condition_is(node, "Ready") or _is_renewed(objects.cached(LEASE, name, _NODE_LEASES), now_s):
        return Denial(NODE_IS_ALIVE, f'node "{name}" is alive: {remedy}')
    return None


def _is_on_a_server(objects: Objects, node: Object) -> bool:
    """Further nodes on the first machine have no label, but share its address."""
    servers = {host_and_port(server)[0] for server in servers_of(objects.cached_list(LEASE, NAMESPACE))}
    for each in objects.cached_list(core.NODE):
        if LABEL_ROLE_CONTROL_PLANE in labels_of(each):
            servers.update(machine_addresses(each))
    return LABEL_ROLE_CONTROL_PLANE in labels_of(node) or not servers.isdisjoint(machine_addresses(node))


def _is_renewed(lease: Object | None, now_s: float) -> bool:
    """A kubelet that is not Ready still renews its lease."""
    spec = spec_of(lease or {})
    renewed = spec.get("renewTime")
    return bool(renewed) and abs(now_s - parse_timestamp(str(renewed))) < (spec.get("leaseDurationSeconds") or _LEASE_S)
