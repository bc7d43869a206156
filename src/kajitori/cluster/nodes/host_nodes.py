"""Finds the nodes of all clusters that have something active on this host."""

from dataclasses import dataclass
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.locks import last_on_host
from kajitori.kit.mounts import MOUNTINFO, mount_points
from kajitori.network.podnet.cni_results import read_all_results


@dataclass(frozen=True, order=True)
class HostNode:
    """A node of any cluster on this host. Its data directory may have been deleted."""

    root: Path
    name: str

    @property
    def layout(self) -> Layout:
        return Layout(self.root)


def nodes_on_host(*known: Path) -> set[HostNode]:
    """The nodes that have started since the host booted, and have not been stopped completely.

    Their directories below /run do not name the data directory, so it is taken from `known`, the host lock, mounts and
    the networks of pods.
    """
    with_pods = {node for pod in read_all_results() if (node := _node_of(pod.ipam_dir))}
    with_mounts = {node for point, _ in mount_points(MOUNTINFO.read_bytes()) if (node := _node_of(Path(point)))}
    roots = {*known, *filter(None, [last_on_host()]), *(node.root for node in with_pods | with_mounts)}
    return with_pods | {HostNode(root, path.name) for root in roots for path in Layout(root).runtime.glob("*/")}


def _node_of(path: Path) -> HostNode | None:
    """The node in whose directory a path lies."""
    for directory in path.parents:
        if directory.parent.name == "nodes" and path.relative_to(directory).parts[0] in ("kubelet", "ipam"):
            return HostNode(directory.parent.parent, directory.name)
    return None
