"""Translates between the paths that plugins use and the paths of this node.

Published manifests assume that the kubelet's root directory is `/var/lib/kubelet`. Here it is in the data directory,
and several nodes may share a machine. So hostPath volumes and plugin endpoints are translated to this node's
directories, and paths in calls to a plugin are translated back. The same holds for containerd's socket and
the CNI directories.
"""

from functools import partial
from pathlib import Path

from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node_files import NodeFiles, normalize
from kajitori.kubelet.run_directories import locate_in_run
from kajitori.kubelet.runtime.containerd_config import CDI_DIR, ContainerdConfig

STANDARD_ROOT = Path("/var/lib/kubelet")
REGISTRY = "plugins_registry"
NODE_DIRECTORIES = ("pods", "plugins", REGISTRY, "device-plugins", "pod-resources")
"""The directories that each node has for itself. Other entries, such as `seccomp`, belong to the machine."""
_CDI = normalize(CDI_DIR)
_CNI = (Path("/etc/cni"), Path("/opt/cni"))
_CONTAINERD = Path("/run/containerd")


def host_path(config: KubeletConfig, path: str | Path) -> Path:
    """The location on the host of what a pod on this node calls `path`."""
    if files := node_files(config):
        return files.locate(path)
    found = _standard_path(config, normalize(path))
    if found is None and config.run_dir:
        found = locate_in_run(config.run_dir, normalize(path))
    return found or Path(path)


def node_files(config: KubeletConfig) -> NodeFiles | None:
    return NodeFiles(config.node_name, config.files, partial(_standard_path, config)) if config.files else None


def _standard_path(config: KubeletConfig, normal: Path) -> Path | None:
    if normal.is_relative_to(STANDARD_ROOT):
        inside = normal.relative_to(STANDARD_ROOT)
        if not inside.parts or inside.parts[0] in NODE_DIRECTORIES:
            return config.root_dir / inside
    if normal.is_relative_to(_CDI):
        return config.cdi_dir / normal.relative_to(_CDI)
    for standard in _CNI:
        if config.cni_dir and normal.is_relative_to(standard):
            return config.cni_dir / normal.relative_to(standard)
    if normal.is_relative_to(_CONTAINERD):
        return _containerd_path(config.containerd, normal.relative_to(_CONTAINERD))
    return None


def _containerd_path(config: ContainerdConfig, inside: Path) -> Path | None:
    """None for what shims and runc keep in the machine's directory."""
    if not inside.parts or inside.parts[0].startswith(config.socket.name):
        return config.state / inside
    return config.run_state / inside if inside.parts[0].startswith("io.containerd.") else None


def plugin_path(root_dir: Path, path: Path) -> str:
    """The name under which plugins know `path`, which is below the node's root directory."""
    return str(STANDARD_ROOT / path.relative_to(root_dir))
