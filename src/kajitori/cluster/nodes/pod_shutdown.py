"""Stops the pods of nodes gracefully, with progress. Every stop of a node whose data is kept begins with this."""

import asyncio
import math
from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, read_record
from kajitori.cluster.host.processes import OWN_GRACE_S
from kajitori.cluster.nodes.configurations import kubelet_config
from kajitori.cluster.nodes.host_nodes import HostNode
from kajitori.cluster.nodes.teardown import record_of_nodes, stop_node
from kajitori.kit.clock import Clock, SystemClock
from kajitori.kit.console import progress
from kajitori.kit.errors import CommandError
from kajitori.kit.lists import list_first
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.leftovers import task_ids
from kajitori.network.layout import netns_of

if TYPE_CHECKING:
    from kajitori.kubelet.node.container_shutdown import ShutdownProgress

FIRST_REPORT_S, REPORT_S = 1.0, 5.0
_NAMES_MAX = 3
_ERROR_LENGTH_MAX = 500


def shut_down_nodes(
    layout: Layout, record: ClusterRecord, names: Collection[str], limit_s: float = OWN_GRACE_S
) -> None:
    """Stop these nodes' pods, and then the nodes. Their data and the host's network stay."""

    async def stop() -> None:
        await asyncio.gather(*(stop_node(layout, record, name, purge=False) for name in names))

    shut_down_pods([HostNode(layout.root, name) for name in names], limit_s)
    asyncio.run(stop())


def shut_down_pods(nodes: Collection[HostNode], limit_s: float = OWN_GRACE_S) -> None:
    """Returns when the containers of these nodes have exited, when their grace periods have expired, or at Ctrl-C.
    `limit_s` shortens longer grace periods. The kubelets must have ended."""
    if limit_s and (busy := [node for node in sorted(nodes) if task_ids(_config_of(node).containerd)]):
        try:
            asyncio.run(_shut_down(busy, limit_s, SystemClock()))
        except KeyboardInterrupt:
            _report("interrupted: killing the remaining containers")


def _config_of(node: HostNode) -> KubeletConfig:
    return kubelet_config(node.layout, record_of_nodes([node.name]), node.name)


def _record_of(node: HostNode) -> ClusterRecord:
    """The record that gives the node's address and namespace. A missing or broken one must not prevent the stop."""
    with suppress(CommandError):
        if (record := read_record(node.layout)) and node.name in record.node_names:
            return record
    return record_of_nodes([node.name])


async def _shut_down(busy: list[HostNode], limit_s: float, clock: Clock) -> None:
    # Imported here, because gRPC and the kubelet take as long to load as a stop without pods takes in all.
    from kajitori.cluster.nodes.node_dial import dial_from
    from kajitori.kubelet.node.container_shutdown import ShutdownProgress, StoppingNode, shut_down_containers
    from kajitori.kubelet.runtime.cri_runtime import CriRuntime

    nodes, runtimes = [], []
    for node in busy:
        record = _record_of(node)
        config = replace(_config_of(node), node_ips=record.node_addresses(node.name))
        runtimes.append(CriRuntime(str(config.containerd.socket)))
        nodes.append(StoppingNode(config, runtimes[-1], partial(dial_from, netns_of(record.number_of(node.name)))))
    limit = "" if math.isinf(limit_s) else f", for up to {limit_s:g} s"
    state = ShutdownProgress(on_critical=lambda: _report(f"stopping critical pods{limit}"))
    _report(f"stopping pods{limit}")
    reports = asyncio.create_task(_report_waiting(state, clock))
    try:
        await shut_down_containers(nodes, clock, limit_s, state)
    finally:
        reports.cancel()
        for runtime in runtimes:
            await runtime.close()
    for error in state.failed_hooks:
        _report(f"preStop failed: {' '.join(error.split())[:_ERROR_LENGTH_MAX]}")
    if state.killed:
        killed = _shortened([f"{name} ({grace_s:g} s)" for name, grace_s in sorted(state.killed.items())])
        _report(f"killed after the grace period: {killed}")


async def _report_waiting(state: ShutdownProgress, clock: Clock) -> None:
    await clock.sleep(FIRST_REPORT_S)
    while True:
        left_s = {name: max(end_s - clock.monotonic(), 0) for name, end_s in state.stopping.items()}
        # The pods that may take longest come first, because only a few are named.
        pods = [
            f"{name} ({left_s[name]:.0f} s left)" for name in sorted(left_s, key=lambda name: (-left_s[name], name))
        ]
        _report(f"waiting for {_shortened(pods) or 'containers'} to stop; Ctrl-C skips this")
        await clock.sleep(REPORT_S)


def _shortened(names: list[str]) -> str:
    return list_first(names, _NAMES_MAX)


def _report(line: str) -> None:
    with suppress(OSError):  # the terminal of a foreground `up` may have been closed
        progress(line)
