"""Stops the pods of nodes gracefully, with progress. Every stop of a node whose data is kept begins with this."""

import asyncio
from collections.abc import Collection
from contextlib import suppress
from typing import TYPE_CHECKING

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.host.processes import GRACE_S
from kajitori.cluster.nodes.configurations import kubelet_config
from kajitori.cluster.nodes.host_nodes import HostNode
from kajitori.cluster.nodes.teardown import record_of_nodes, stop_node
from kajitori.kit.clock import Clock, SystemClock
from kajitori.kit.console import progress
from kajitori.kit.lists import list_first
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.leftovers import task_ids

if TYPE_CHECKING:
    from kajitori.kubelet.node.container_shutdown import ShutdownProgress

FIRST_REPORT_S, REPORT_S = 1.0, 5.0
_NAMES_MAX = 3


def shut_down_nodes(layout: Layout, record: ClusterRecord, names: Collection[str], limit_s: float = GRACE_S) -> None:
    """Stop these nodes' pods, and then the nodes. Their data and the host's network stay."""

    async def stop() -> None:
        await asyncio.gather(*(stop_node(layout, record, name, purge=False) for name in names))

    shut_down_pods([HostNode(layout.root, name) for name in names], limit_s)
    asyncio.run(stop())


def shut_down_pods(nodes: Collection[HostNode], limit_s: float = GRACE_S) -> None:
    """Returns when the containers of these nodes have exited, when their grace periods have expired, or at Ctrl-C.
    `limit_s` shortens longer grace periods. The kubelets must have ended."""
    configs = (kubelet_config(node.layout, record_of_nodes([node.name]), node.name) for node in sorted(nodes))
    if limit_s and (busy := [config for config in configs if task_ids(config.containerd)]):
        try:
            asyncio.run(_shut_down(busy, limit_s, SystemClock()))
        except KeyboardInterrupt:
            _report("interrupted: killing the remaining containers")


async def _shut_down(configs: list[KubeletConfig], limit_s: float, clock: Clock) -> None:
    # Imported here, because gRPC and the kubelet take as long to load as a stop without pods takes in all.
    from kajitori.kubelet.node.container_shutdown import ShutdownProgress, shut_down_containers
    from kajitori.kubelet.runtime.cri_runtime import CriRuntime

    state = ShutdownProgress(on_critical=lambda: _report(f"stopping critical pods, for up to {limit_s:g} s"))
    nodes = [(config, CriRuntime(str(config.containerd.socket))) for config in configs]
    _report(f"stopping pods, for up to {limit_s:g} s")
    reports = asyncio.create_task(_report_waiting(state, clock))
    try:
        await shut_down_containers(nodes, clock, limit_s, state)
    finally:
        reports.cancel()
        for _, runtime in nodes:
            await runtime.close()
    if state.killed:
        killed = _shortened([f"{name} ({grace_s:g} s)" for name, grace_s in sorted(state.killed.items())])
        _report(f"killed after the grace period: {killed}")


async def _report_waiting(state: "ShutdownProgress", clock: Clock) -> None:
    await clock.sleep(FIRST_REPORT_S)
    while True:
        _report(f"waiting for {_shortened(sorted(state.stopping)) or 'containers'} to stop; Ctrl-C skips this")
        await clock.sleep(REPORT_S)


def _shortened(names: list[str]) -> str:
    return list_first(names, _NAMES_MAX)


def _report(line: str) -> None:
    with suppress(OSError):  # the terminal of a foreground `up` may have been closed
        progress(line)
