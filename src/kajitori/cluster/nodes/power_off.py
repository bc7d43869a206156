"""Stops all containers at a shutdown or Ctrl-C: `python -m kajitori.cluster.nodes.power_off DATA_DIR`.

The supervisor runs this after the node agents have ended. Containers belong to no unit that systemd stops, so they
would get SIGTERM only after the network is gone, and delay the shutdown by 90 s if they ignore it. Their Pod objects do
not change, so they start again with the machine.
"""

import sys
from pathlib import Path

from kajitori.cluster.datadir.failure import one_line
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.datadir.volume_use import end_use
from kajitori.cluster.nodes.pod_shutdown import shut_down_nodes
from kajitori.kit.errors import CommandError
from kajitori.network.errors import NetworkError


def stop_containers(layout: Layout) -> None:
    record = require_record(layout)
    shut_down_nodes(layout, record, record.node_names)
    end_use(layout)


if __name__ == "__main__":
    try:
        stop_containers(Layout(Path(sys.argv[1])))
    except (CommandError, NetworkError, OSError) as error:
        sys.exit(f"cannot stop the nodes: {one_line(error)}")
