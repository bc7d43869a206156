"""Clears what clusters have left active on this host, before a cluster starts.

A killed supervisor leaves its containers running, with the networks, mounts and cgroups of their pods.
Their addresses and ports would collide with those of the next cluster.
"""

import asyncio
import socket
from collections.abc import Collection

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import hold_host
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.nodes.host_nodes import nodes_on_host
from kajitori.kit.console import progress
from kajitori.kit.error_text import one_line
from kajitori.kit.errors import CommandError
from kajitori.network.layout import POD_BRIDGE, ClusterNetwork


def clear_leftovers(layout: Layout, record: ClusterRecord, adopted: Collection[str]) -> None:
    """Stop all nodes on the host except those in `adopted` that still run; their data is kept. If none of those runs,
    remove the host's network too. Does nothing while a supervisor holds the host. Raises CommandError."""
    if not nodes_on_host(layout.root) and not _has_bridge():
        return
    # Imported here, because a start on a clean host needs nothing of this.
    from kajitori.cluster.nodes.pod_shutdown import shut_down_pods
    from kajitori.cluster.nodes.teardown import node_is_running, stop_nodes

    with hold_host() as is_held:
        if not is_held:
            return
        found = nodes_on_host(layout.root)
        kept = {node for node in found if node.root == layout.root and node.name in adopted and node_is_running(node)}
        for root in sorted({node.root for node in found} - {layout.root}):
            progress(f"stopping what the cluster in {root} left on this host; its data is kept")
        shut_down_pods(found - kept)
        if failures := asyncio.run(stop_nodes(found - kept, None if kept else record)):
            why = one_line(BaseExceptionGroup("stopping", failures))
            raise CommandError(f"an earlier cluster could not be stopped completely: {why}; run this again, or reboot")


def _has_bridge() -> bool:
    return not {name for _, name in socket.if_nameindex()}.isdisjoint((POD_BRIDGE, ClusterNetwork().bridge))
