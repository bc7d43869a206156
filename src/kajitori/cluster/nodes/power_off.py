"""Stops all containers when the machine shuts down: `python -m kajitori.cluster.nodes.power_off DATA_DIR`.

The supervisor runs this after the node agents have ended. Containers belong to no unit that systemd stops, so they
would get SIGTERM only after the network is gone, and delay the shutdown by 90 s if they ignore it. Their Pod objects do
not change, so they start again with the machine.
"""

import asyncio
import sys
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.nodes.configurations import kubelet_config
from kajitori.cluster.nodes.teardown import stop_node
from kajitori.kit.clock import SystemClock
from kajitori.kubelet.node.leftovers import task_ids
from kajitori.kubelet.node.purge import terminate_containers
from kajitori.kubelet.pods.stop_notes import note_power_off

GRACE_S = 30.0
"""The default `terminationGracePeriodSeconds` of a pod."""


async def stop_containers(layout: Layout) -> None:
    record = require_record(layout)

    async def stop(node: str) -> None:
        config = kubelet_config(layout, record, node)
        note_power_off(config, task_ids(config.containerd))
        await terminate_containers(config.containerd, config.cgroup, SystemClock(), GRACE_S)
        await stop_node(layout, record, node, purge=False)

    await asyncio.gather(*map(stop, record.node_names))


if __name__ == "__main__":
    asyncio.run(stop_containers(Layout(Path(sys.argv[1]))))
