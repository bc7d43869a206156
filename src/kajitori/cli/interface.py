"""The interface between the commands and the composition root above them: options in, an exit code out."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol


class CommandError(Exception):
    """An error that the user can do something about: one line with what, why, and the remedy."""

    exit_code = 1


class CannotRun(CommandError):
    """The user's own command cannot be started. The exit code is the one that shells give."""

    def __init__(self, command: str, error: OSError) -> None:
        super().__init__(f"{command} cannot be run: {error.strerror}")
        self.exit_code = 127 if isinstance(error, FileNotFoundError) else 126


@dataclass(frozen=True, slots=True, kw_only=True)
class UpOptions:
    """The options of `kajitori up`. `store` is sqlite, memory or an etcd URL; `disable` names parts of DISABLEABLE.

    None stands for the value that the cluster remembers, or for the default of a new cluster.
    """

    data_dir: Path
    port: int | None = None
    nodes: int | None = None
    simulated_nodes: int | Path | None = None
    store: str | None = None
    disable: frozenset[str] | None = None
    detach: bool = False
    wait: bool = False
    tls_san: tuple[str, ...] = ()
    """Without any, the remembered names are kept; an empty one removes them."""
    http_port: int | None = None
    https_port: int | None = None
    node_network: str | None = None
    """The range in CIDR form."""
    tunnel: str | None = None
    """auto, always or never: whether packets to other machines' pods go through a tunnel."""
    scheduler_config: str | None = None
    """The absolute path of a file; empty for upstream's defaults."""
    kubelet_config: str | None = None
    """The same for the agents of all nodes."""
    apiserver: tuple[str, ...] = ()
    """Options of `apiserver_options.OPTIONS` as texts `--name=value`, added to those that the cluster remembers."""
    controllers: tuple[str, ...] = ()
    """The same for `controllers_options`."""
    proxy: tuple[str, ...] = ()
    """The same for `proxy_options`."""
    service: bool | None = None
    """Whether systemd starts the cluster with the machine; None leaves that as it is."""
    secure_defaults: bool | None = None
    """Whether the cluster gets the secure defaults; None: only if it is new."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinOptions:
    """The options of `kajitori join`. `server` is HOST:PORT; empty to start a machine that has joined before. None
    stands for the value that the machine remembers, or for the default."""

    data_dir: Path
    server: str = ""
    token: str = ""
    ca: str = ""
    """The hash of the cluster's authority, `sha256:...`."""
    control_plane: bool = False
    """Whether the machine becomes a server."""
    key: str = ""
    """The key of the sealed keys that a server gets."""
    name: str = ""
    http_port: int | None = None
    https_port: int | None = None
    tunnel: str | None = None
    kubelet_config: str | None = None
    disable: frozenset[str] | None = None
    detach: bool = False
    wait: bool = False


DISABLEABLE = ("scheduler", "controllers", "dns", "ingress", "proxy")
"""The parts that `up --disable` can leave out."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PartOptions:
    """The options of a part that runs alone. `up` gives its parts a `data_dir`; others find the API by `kubeconfig`."""

    data_dir: Path
    kubeconfig: Path | None = None
    master: str = ""
    """The API server's address, instead of the kubeconfig's. Without a kubeconfig, requests have no credentials."""
    node: str = ""
    disable: frozenset[str] = frozenset()
    scheduler_config: Path | None = None
    """The scheduler's configuration, whether it runs alone or beside the controllers."""
    leader_elect: bool | None = None
    """Whether controllers and scheduler use leader election; None: only if other processes may do the same work."""
    apiserver: tuple[str, ...] = ()
    """The same as in `UpOptions`, for the API server only."""
    controllers: tuple[str, ...] = ()
    """The same as in `UpOptions`, for the control loops only."""
    scheduler: tuple[str, ...] = ()
    """Options of the scheduler with upstream's names, as texts `--name=value`."""

    @property
    def elsewhere(self) -> bool:
        """Whether the command line names another cluster than that of `data_dir`."""
        return bool(self.kubeconfig or self.master)


class Application(Protocol):
    """The implementation of the commands. Every method may raise CommandError."""

    def up(self, options: UpOptions) -> None: ...

    def token(self, data_dir: Path, ttl_s: float, *, control_plane: bool) -> None:
        """Print the line by which another machine joins; 0 seconds mean for ever."""

    def token_list(self, data_dir: Path) -> None: ...

    def token_delete(self, data_dir: Path, token: str) -> None: ...

    def join(self, options: JoinOptions) -> None: ...

    def run_part(self, part: str, options: PartOptions) -> None: ...

    def down(self, data_dir: Path, purge: bool, *, force: bool, yes: bool, keep_volumes: bool) -> None:
        """Stop the cluster on this machine. `force` lets a server go without which the others cannot write."""

    def restart(self, data_dir: Path) -> None:
        """Start the cluster's processes on this machine again; containers go on."""

    def backup(self, data_dir: Path, archive: Path) -> None: ...

    def restore(self, data_dir: Path, archive: Path, *, force: bool, yes: bool) -> None: ...

    def node_add(self, data_dir: Path) -> None:
        """Add a node to the running cluster; returns when it is Ready."""

    def node_remove(self, data_dir: Path, name: str, *, force: bool) -> None:
        """Remove a node from the running cluster. It is drained first, unless `force` is set."""

    def test(self, command: Sequence[str], nodes: int | Path, apiserver: Sequence[str] = ()) -> int:
        """Run a command with a cluster of its own; returns the command's exit code."""

    def envtest(self) -> Path:
        """A folder with stand-ins for kube-apiserver and etcd."""

    def history(
        self, data_dir: Path, kubeconfig: Path | None, since: str, until: str, kinds: Sequence[str]
    ) -> Iterator[str]:
        """The changes of objects between two revisions."""

    def store_rejoin(self, data_dir: Path, address: str) -> None:
        """Replace this stopped server's etcd member by a new one that learns from the others."""

    def store_alone(self, data_dir: Path) -> None:
        """Make this stopped server's etcd member the only one."""

    def kubeconfig(self, data_dir: Path, server: str) -> str:
        """The administrator's kubeconfig for other machines."""

    def status(self, data_dir: Path, output: str) -> int:
        """Print the state; the exit code is 0 when everything is healthy."""

    def certificates(self, data_dir: Path, output: str) -> int:
        """Print this machine's certificates; the exit code is 0 when each is valid or will be renewed."""

    def rotate_authority(self, data_dir: Path, without: Sequence[str]) -> None:
        """Replace the authorities; `without` names nodes of other machines that need not follow."""

    def doctor(self, data_dir: Path) -> int: ...

    def kubectl(self, data_dir: Path, arguments: Sequence[str]) -> None:
        """Replace this process with kubectl."""

    def image_build(self, definition: Path, output: Path | None) -> Path: ...

    def image_load(self, data_dir: Path, archives: Sequence[Path]) -> None: ...
