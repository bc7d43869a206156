"""Stops all containers at a shutdown or Ctrl-C: `python -m kajitori.cluster.nodes.power_off DATA_DIR`.

The supervisor runs this after the kubelets have ended. Containers belong to no unit that systemd stops, so they
would get SIGTERM only after the network is gone, and delay the shutdown by 90 s if they ignore it. Their Pod objects do
not change, so they start again with the machine.
"""

import argparse
import sys
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.datadir.volume_use import end_use
from kajitori.cluster.host.processes import OWN_GRACE_S
from kajitori.cluster.nodes.host_nodes import HostNode
from kajitori.cluster.nodes.pod_shutdown import shut_down_nodes, shut_down_pods
from kajitori.kit.error_text import one_line
from kajitori.kit.errors import CommandError
from kajitori.network.errors import NetworkError


def stop_containers(layout: Layout, only: str | None = None) -> None:
    """Stop the pods, and then their nodes. `only` selects one step, because the node agents end between the two."""
    record = require_record(layout)
    if only == "pods":
        shut_down_pods([HostNode(layout.root, name) for name in record.node_names])
        return
    shut_down_nodes(layout, record, record.node_names, limit_s=0 if only == "nodes" else OWN_GRACE_S)
    end_use(layout)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="kajitori.cluster.nodes.power_off")
    parser.add_argument("data_dir", type=Path)
    parser.add_argument("--only", choices=("pods", "nodes"))
    options = parser.parse_args()
    try:
        stop_containers(Layout(options.data_dir), options.only)
    except (CommandError, NetworkError, OSError) as error:
        sys.exit(f"cannot stop the nodes: {one_line(error)}")
