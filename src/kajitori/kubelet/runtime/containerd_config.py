"""containerd's configuration as text, and the properties of this host that it depends on."""

import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from kajitori.kit.kernel_modules import load_module
from kajitori.kit.mounts import MOUNTINFO, mount_points
from kajitori.kit.user_namespace import in_user_namespace
from kajitori.kubelet.runtime.host_containerd import HOST_CONFIG, Table, read_host_containerd, toml_tables
from kajitori.kubelet.runtime.pause_image import host_architecture, sandbox_image
from kajitori.kubelet.runtime.registries.model import Registries

CAP_SYS_RESOURCE = 24
CDI_DIR, STATIC_CDI_DIR = Path("/var/run/cdi"), Path("/etc/cdi")
OWN_RUNTIME = "runc"
CRI = 'plugins."io.containerd.grpc.v1.cri"'
CRI_NAMESPACE = "k8s.io"
"""The containerd namespace in which CRI keeps images and containers."""
BIN_DIRS_SINCE = (2, 1)
DEPRECATED_UNTIL = (2, 4)
"""From this version on, containerd has no logins in its configuration, and no setting for CDI, which is always on."""
OVERLAY_ON_ITSELF = ("overlay", "fuse.fuse-overlayfs")


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerdConfig:
    root: Path
    """Images and snapshots; survives reboots."""
    state: Path
    """Sockets, pidfile and the state of running containers; a short path below /run."""
    cni_conf_dir: Path
    cni_bin_dir: Path = Path("/usr/lib/cni")
    binary: str = "containerd"
    runtime_binary: str = "runc"
    host_config: Path = HOST_CONFIG
    """The host's own containerd configuration, for its runtimes and registries."""
    registries: Callable[[], Registries] = field(default=Registries, compare=False)
    """Reads the present settings."""
    cdi_dir: Path = CDI_DIR
    systemd_cgroups: bool = False
    """Whether systemd makes the cgroups of pods and containers."""
    has_cgroups: bool = True
    """False for a rootless node without a delegated cgroup: nothing is limited or measured."""

    @property
    def socket(self) -> Path:
        return self.state / "containerd.sock"

    @property
    def runtime_script(self) -> Path:
        """Replaces `runtime_binary` on a node without cgroups."""
        return self.state / "runc-without-cgroups"

    @property
    def pid_file(self) -> Path:
        return self.state / "containerd.pid"

    @property
    def config_file(self) -> Path:
        return self.root / "config.toml"

    @property
    def hosts_directory(self) -> Path:
        return self.root / "certs.d"

    @property
    def log_file(self) -> Path:
        return self.root / "containerd.log"

    @property
    def data(self) -> Path:
        return self.root / "data"

    @property
    def run_state(self) -> Path:
        return self.state / "containerd"


def tasks_directory(config: ContainerdConfig) -> Path:
    """The directory with the bundle of each sandbox and container, by ID."""
    return config.run_state / "io.containerd.runtime.v2.task" / CRI_NAMESPACE


def snapshotter_file(socket: Path) -> Path:
    """The file with the name of the snapshotter that the containerd at `socket` uses."""
    return socket.with_name("snapshotter")


@dataclass(frozen=True, slots=True)
class HostTraits:
    """Properties of this host that containerd's configuration depends on."""

    may_lower_oom_score: bool
    snapshotter: str
    selinux: bool = False


def read_host_traits(root: Path) -> HostTraits:
    """`root` is the directory for snapshots, whose file system matters: overlayfs does not stack on itself."""
    status = Path("/proc/self/status").read_text()
    capabilities = int(status.split("CapEff:")[1].split()[0], 16)
    return HostTraits(
        bool(capabilities >> CAP_SYS_RESOURCE & 1) and not in_user_namespace(),
        "native" if why_no_overlayfs(root) else "overlayfs",
        selinux=Path("/sys/fs/selinux/enforce").exists(),
    )


def why_no_overlayfs(root: Path) -> str:
    """Why snapshots below `root` cannot use overlayfs; "" if they can. Loads the kernel module if necessary."""
    if (kind := filesystem_of(root, MOUNTINFO.read_bytes())) in OVERLAY_ON_ITSELF:
        return f"{root} is on a file system of type {kind}"
    if "overlay" not in Path("/proc/filesystems").read_text().split() and not load_module("overlay"):
        return "the kernel module overlay cannot be loaded"
    return ""


def filesystem_of(path: Path, mountinfo: bytes) -> str:
    """The type of the file system that holds `path`, by the longest mount point above it."""
    best, kind = "", ""
    for point, found in mount_points(mountinfo):
        if path.is_relative_to(point) and len(point) >= len(best):
            best, kind = point, found
    return kind


def cgroup_setting(config: ContainerdConfig) -> str:
    """The line about who makes cgroups."""
    return f"        SystemdCgroup = {str(config.systemd_cgroups).lower()}"


def sandbox_setting() -> str:
    """The line that names the sandbox image."""
    return f'  sandbox_image = "{sandbox_image()}"'


def is_up_to_date(config: ContainerdConfig, text: str) -> bool:
    """Whether the text of a configuration has the settings that this release depends on."""
    return sandbox_setting() in text.splitlines() and json.dumps(str(config.cni_bin_dir)) in text


def _registry_table(config: ContainerdConfig, of_host: Table, version: tuple[int, int]) -> Table:
    """Mirrors and TLS settings are in the `hosts.toml` files, and containerd rejects them here beside those."""
    hosts = {"config_path": str(config.hosts_directory)}
    found = {name: value for name, value in of_host.items() if name not in ("mirrors", "configs")}
    if version >= DEPRECATED_UNTIL:  # the kubelet sends these logins itself
        return {name: value for name, value in found.items() if name != "auths"} | hosts
    with suppress(AttributeError):  # each pull reports a malformed table
        if logins := {
            host: {"auth": each["auth"]} for host, each in of_host.get("configs", {}).items() if each.get("auth")
        }:
            found["configs"] = logins
    return found | hosts


def config_toml(config: ContainerdConfig, traits: HostTraits, version: tuple[int, int] = (1, 6)) -> str:
    """Version 2 of the configuration, which containerd 1.6 and later read, with the settings of this `version`."""
    host = read_host_containerd(config.host_config, OWN_RUNTIME, systemd_cgroups=config.systemd_cgroups)
    tables = {f'{CRI}.containerd.runtimes."{name}"': runtime for name, runtime in host.runtimes.items()}
    tables[f"{CRI}.registry"] = _registry_table(config, host.registry, version)
    added = "\n".join(line for place, table in tables.items() for line in toml_tables(place, table))

    if traits.snapshotter != "overlayfs":
        # From 2.1 on, the transfer service pulls images, and by default it unpacks them for overlayfs only.
        added += f"""
[[plugins."io.containerd.transfer.v1.local".unpack_config]]
  platform = "linux/{host_architecture()}"
  snapshotter = "{traits.snapshotter}"
"""

    def quoted(value: object) -> str:
        return json.dumps(str(value))

    plugins = quoted(config.cni_bin_dir)
    plugins_setting = f"bin_dirs = [{plugins}]" if version >= BIN_DIRS_SINCE else f"bin_dir = {plugins}"
    cdi_setting = "" if version >= DEPRECATED_UNTIL else "enable_cdi = true"
    return f"""version = 2
root = {quoted(config.data)}
state = {quoted(config.run_state)}
disabled_plugins = [
  "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.devmapper",
  "io.containerd.snapshotter.v1.zfs", "io.containerd.internal.v1.tracing", "io.containerd.tracing.processor.v1.otlp",
]

[grpc]
  address = {quoted(config.socket)}

[plugins."io.containerd.internal.v1.opt"]
  path = {quoted(config.root / "opt")}

# NRI has one socket per machine, which belongs to the host's containerd.
[plugins."io.containerd.nri.v1.nri"]
  disable = true

[plugins."io.containerd.grpc.v1.cri"]
{sandbox_setting()}
  restrict_oom_score_adj = {str(not traits.may_lower_oom_score).lower()}
  stream_server_address = "127.0.0.1"
  stream_server_port = "0"
  disable_cgroup = {str(not config.has_cgroups).lower()}
  tolerate_missing_hugetlb_controller = true
  enable_unprivileged_ports = true
  enable_unprivileged_icmp = true
  enable_selinux = {str(traits.selinux).lower()}
  device_ownership_from_security_context = false
  max_container_log_line_size = 16384
  # For CDI specs that the node agent cannot apply itself; containerd 1.6 ignores both.
  {cdi_setting}
  cdi_spec_dirs = [{quoted(STATIC_CDI_DIR)}, {quoted(config.cdi_dir)}]

  [plugins."io.containerd.grpc.v1.cri".cni]
    {plugins_setting}
    conf_dir = {quoted(config.cni_conf_dir)}
    max_conf_num = 1
    ip_pref = "cni"

  [plugins."io.containerd.grpc.v1.cri".containerd]
    snapshotter = {quoted(traits.snapshotter)}
    default_runtime_name = {quoted(host.default_runtime or OWN_RUNTIME)}

    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
      runtime_type = "io.containerd.runc.v2"

      [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
        BinaryName = {quoted(config.runtime_binary if config.has_cgroups else config.runtime_script)}
{cgroup_setting(config)}

{added}
"""
