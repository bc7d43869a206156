"""The components that `kajitori component stop` stops.

The command writes a request. The supervisor does not restart a whole process while that exists. A component that shares
its process with others reads the request itself. Both confirm it in the component's state.
"""

from typing import NamedTuple

from kajitori.cluster.datadir.known_clusters import option_unless_default
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.host.processes import Component


class Stoppable(NamedTuple):
    name: str
    process: str = "controllers"

    @property
    def key(self) -> str:
        """The name of its files."""
        return f"{self.name}@{self.process}"

    @property
    def is_whole_process(self) -> bool:
        return self.name in ("etcd", "apiserver", "node")

    @property
    def arguments(self) -> str:
        """The words after `kajitori component start` that name it."""
        return f"{self.name} {self.process}" if self.name in ("kubelet", "node") else self.name

    def is_stopped(self, layout: Layout) -> bool:
        return layout.stop_request(self.key).exists()


def stoppable_components(record: ClusterRecord) -> list[Stoppable]:
    """Those of this machine. Each comes after those that it needs."""
    found = [Stoppable("etcd", "etcd")] if record.runs_etcd else []
    if record.role.is_server and record.store != "memory":
        found.append(Stoppable("apiserver", "apiserver"))
    options = {"scheduler": "scheduler", "controller-manager": "controllers"} if record.role.is_server else {}
    found += [Stoppable(name) for name, option in options.items() if option not in record.disable]
    return [*found, *(Stoppable(name, node) for name in ("node", "kubelet") for node in record.node_names)]


def stopped_components(layout: Layout, record: ClusterRecord) -> list[Stoppable]:
    return [each for each in stoppable_components(record) if each.is_stopped(layout)]


def is_held(layout: Layout, process: Component) -> bool:
    """Whether the supervisor must not start this process."""
    command = process.arguments[0] if process.arguments else ""
    component = Stoppable(command, process.name)
    return component.is_whole_process and component.is_stopped(layout)


def start_command(layout: Layout, arguments: str) -> str:
    """Return the command that starts a component of this cluster."""
    return f"kajitori component start {arguments}{option_unless_default(layout.root)}"


def forget_stops(layout: Layout, process: str = "*") -> None:
    """Delete the requests and states of the components in a process, by default in all. Raises OSError."""
    key = Stoppable("*", process).key
    for pattern in (layout.stop_request(key), layout.state(key)):
        for file in pattern.parent.glob(pattern.name):
            file.unlink(missing_ok=True)
