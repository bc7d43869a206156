"""Ends what keeps running after a node agent (containerd, its containers, Envoy), and removes the host's network."""

import asyncio
import shutil

from kajitori.app.nodes.configurations import envoy, ingress_config, kubelet_config
from kajitori.app.nodes.daemons import containerd_config
from kajitori.app.state.cluster_network import cluster_network
from kajitori.app.state.layout import Layout
from kajitori.app.state.record import ClusterRecord, node_number
from kajitori.app.wiring.prepare import kubelet_serving
from kajitori.cli.console import progress
from kajitori.cli.interface import CommandError
from kajitori.kit.clock import SystemClock
from kajitori.kit.mounts import remove_tree
from kajitori.kubelet.node.leftovers import remove_shared_leftovers
from kajitori.kubelet.node.logind import Logind
from kajitori.kubelet.node.purge import halt_node, purge_node
from kajitori.kubelet.plugins.paths import STANDARD_ROOT
from kajitori.kubelet.plugins.root import other_kubelet_conflict, release_root
from kajitori.kubelet.pods.log_places import purge_logs
from kajitori.network.podnet.removal import remove_all, remove_node_network


def check_purgeable(layout: Layout, node: str) -> None:
    """Raises CommandError if a purge would delete another kubelet's volumes."""
    if conflict := other_kubelet_conflict(layout.node(node).root / "kubelet", STANDARD_ROOT):
        raise CommandError(f"cannot purge node {node}: {conflict}")


async def stop_node(layout: Layout, record: ClusterRecord, node: str, *, purge: bool) -> None:
    """Stop the node. With `purge`, also delete containers, images and mounts. This may be repeated."""
    if purge:
        check_purgeable(layout, node)
    clock = SystemClock()
    if ingress_config(layout, record, node).directory.exists():
        await envoy(layout, record, node, clock).stop()
    containerd, kubelet = containerd_config(layout, node), kubelet_config(layout, record, node)
    if not purge:
        await halt_node(containerd, kubelet.cgroup, clock)
        release_root(kubelet.root_dir, kubelet.root_links)
        return
    from kajitori.kubelet.runtime.cri_runtime import CriRuntime

    runtime = CriRuntime(str(containerd.socket)) if containerd.socket.exists() else None
    try:
        await purge_node(containerd, kubelet.cgroup, clock, runtime, (layout.node(node).root,))
        release_root(kubelet.root_dir, kubelet.root_links)
        purge_logs(kubelet.pod_logs_dir, kubelet.system_logs)
    finally:
        if runtime is not None:
            await runtime.close()


async def remove_node_traces(layout: Layout, node: str) -> None:
    """Delete the remains of a stopped node: its directory, its keys and its network links."""
    await remove_node_network(node_number(node))
    stem = kubelet_serving(layout, node)
    for path in (layout.identity(node), stem.with_name(f"{stem.name}.crt"), stem.with_name(f"{stem.name}.key")):
        path.unlink(missing_ok=True)
    await asyncio.to_thread(remove_tree, layout.node(node).root)
    await asyncio.to_thread(shutil.rmtree, layout.node(node).runtime, ignore_errors=True)


async def remove_network(record: ClusterRecord) -> None:
    """Remove what all nodes of the host share: the network, and settings and caches of other programs."""
    if note := await remove_all(cluster_network(record)):
        progress(note)
    remove_shared_leftovers()
    await Logind().remove_settings()
