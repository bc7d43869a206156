"""The components that `kajitori component stop` stops. Each shares its process with others.

The command writes a request, and signals the process. That confirms it in the component's state.
"""

from typing import NamedTuple

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord


class Stoppable(NamedTuple):
    name: str
    process: str = "controllers"

    @property
    def key(self) -> str:
        """The name of its files."""
        return f"{self.name}@{self.process}"

    @property
    def arguments(self) -> str:
        """The words after `kajitori component start` that name it."""
        return f"{self.name} {self.process}" if self.name == "kubelet" else self.name

    def is_stopped(self, layout: Layout) -> bool:
        return layout.stop_request(self.key).exists()


def stoppable_components(record: ClusterRecord) -> list[Stoppable]:
    """Those of this machine."""
    options = {"scheduler": "scheduler", "controller-manager": "controllers"} if record.role.is_server else {}
    control_plane = [Stoppable(name) for name, option in options.items() if option not in record.disable]
    return [*control_plane, *(Stoppable("kubelet", node) for node in record.node_names)]


def stopped_components(layout: Layout, record: ClusterRecord) -> list[Stoppable]:
    return [each for each in stoppable_components(record) if each.is_stopped(layout)]


def forget_stops(layout: Layout, process: str = "*") -> None:
    """Delete the requests and states of the components in a process, by default in all. Raises OSError."""
    key = Stoppable("*", process).key
    for pattern in (layout.stop_request(key), layout.state(key)):
        for file in pattern.parent.glob(pattern.name):
            file.unlink(missing_ok=True)
