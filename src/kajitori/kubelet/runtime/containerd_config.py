"""containerd's configuration as text, and the properties of this host that it depends on."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from kajitori.kit.user_namespace import in_user_namespace
from kajitori.kubelet.runtime.file_system_trials import why_no_overlayfs
from kajitori.kubelet.runtime.host_containerd import BY_SYSTEMD, HOST_CONFIG, Table, read_host_containerd
from kajitori.kubelet.runtime.pause_image import host_architecture, sandbox_image
from kajitori.kubelet.runtime.registries.model import Registries

CAP_SYS_RESOURCE = 24
CDI_DIR, STATIC_CDI_DIR = Path("/var/run/cdi"), Path("/etc/cdi")
OWN_RUNTIME = "runc"
CRI = "io.containerd.grpc.v1.cri"
CRI_NAMESPACE = "k8s.io"
"""The containerd namespace in which CRI keeps images and containers."""
BIN_DIRS_SINCE = (2, 1)
DEPRECATED_UNTIL = (2, 4)
"""From this version on, containerd has no logins in its configuration, and no setting for CDI, which is always on."""
OVERLAYFS = "overlayfs"
_DISABLED_PLUGINS = [
    *(f"io.containerd.snapshotter.v1.{name}" for name in ("aufs", "btrfs", "devmapper", "zfs")),
    "io.containerd.internal.v1.tracing",
    "io.containerd.tracing.processor.v1.otlp",
]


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
    """`root` is the directory for snapshots. Where overlayfs cannot use it, containerd copies the layers."""
    status = Path("/proc/self/status").read_text()
    capabilities = int(status.split("CapEff:")[1].split()[0], 16)
    return HostTraits(
        bool(capabilities >> CAP_SYS_RESOURCE & 1) and not in_user_namespace(),
        "native" if why_no_overlayfs(root) else OVERLAYFS,
        selinux=Path("/sys/fs/selinux/enforce").exists(),
    )


def read_config(config: ContainerdConfig) -> Table:
    """The configuration that was written last; empty if there is none."""
    import tomllib

    try:
        return tomllib.loads(config.config_file.read_text())
    except OSError, ValueError:
        return {}


def runs_with_systemd_cgroups(config: ContainerdConfig) -> bool:
    """Whether the configuration that was written last lets systemd make the cgroups."""
    try:
        return bool(read_config(config)["plugins"][CRI]["containerd"]["runtimes"][OWN_RUNTIME]["options"][BY_SYSTEMD])
    except KeyError:
        return False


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
    import tomli_w

    return tomli_w.dumps(config_table(config, traits, version))


def config_table(config: ContainerdConfig, traits: HostTraits, version: tuple[int, int]) -> Table:
    """Version 2 of the configuration, which containerd 1.6 and later read, with the settings of this `version`."""
    plugins: Table = {
        "io.containerd.internal.v1.opt": {"path": str(config.root / "opt")},
        # NRI has one socket per machine, which belongs to the host's containerd.
        "io.containerd.nri.v1.nri": {"disable": True},
        CRI: _cri_table(config, traits, version),
    }
    if traits.snapshotter != OVERLAYFS:
        # From 2.1 on, the transfer service pulls images, and by default it unpacks them for overlayfs only.
        unpacking = {"platform": f"linux/{host_architecture()}", "snapshotter": traits.snapshotter}
        plugins["io.containerd.transfer.v1.local"] = {"unpack_config": [unpacking]}
    return {
        "version": 2,
        "root": str(config.data),
        "state": str(config.run_state),
        "disabled_plugins": _DISABLED_PLUGINS,
        "grpc": {"address": str(config.socket)},
        "plugins": plugins,
    }


def _cri_table(config: ContainerdConfig, traits: HostTraits, version: tuple[int, int]) -> Table:
    host = read_host_containerd(config.host_config, OWN_RUNTIME, systemd_cgroups=config.systemd_cgroups)
    runc = str(config.runtime_binary if config.has_cgroups else config.runtime_script)
    own_runtime = {
        "runtime_type": "io.containerd.runc.v2",
        "options": {"BinaryName": runc, BY_SYSTEMD: config.systemd_cgroups},
    }
    plugins = str(config.cni_bin_dir)
    plugins_setting = {"bin_dirs": [plugins]} if version >= BIN_DIRS_SINCE else {"bin_dir": plugins}
    cdi_setting = {} if version >= DEPRECATED_UNTIL else {"enable_cdi": True}
    return {
        "sandbox_image": sandbox_image(),
        "restrict_oom_score_adj": not traits.may_lower_oom_score,
        "stream_server_address": "127.0.0.1",
        "stream_server_port": "0",
        "disable_cgroup": not config.has_cgroups,
        "tolerate_missing_hugetlb_controller": True,
        "enable_unprivileged_ports": True,
        "enable_unprivileged_icmp": True,
        "enable_selinux": traits.selinux,
        "device_ownership_from_security_context": False,
        "max_container_log_line_size": 16384,
        # For CDI specs that the node agent cannot apply itself; containerd 1.6 ignores both.
        **cdi_setting,
        "cdi_spec_dirs": [str(STATIC_CDI_DIR), str(config.cdi_dir)],
        "cni": {**plugins_setting, "conf_dir": str(config.cni_conf_dir), "max_conf_num": 1, "ip_pref": "cni"},
        "containerd": {
            "snapshotter": traits.snapshotter,
            "default_runtime_name": host.default_runtime or OWN_RUNTIME,
            "runtimes": {OWN_RUNTIME: own_runtime, **host.runtimes},
        },
        "registry": _registry_table(config, host.registry, version),
    }
