"""The interface between the command line and `app` above it: options in, the values of `reports.py` out."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from kajitori.cli import reports
    from kajitori.why.chain import Chain
    from kajitori.why.explanation import Explanation
    from kajitori.why.facts.rbac import Request
    from kajitori.why.scan import Scan


class CommandError(Exception):
    """An error that the user can fix: one line with the object, the reason and the fix."""

    exit_code = 1


class CannotRun(CommandError):
    """The user's own command cannot be started. The exit code is the one that shells use."""

    def __init__(self, command: str, error: OSError) -> None:
        super().__init__(f"{command} cannot be run: {error.strerror}")
        self.exit_code = 127 if isinstance(error, FileNotFoundError) else 126


@dataclass(frozen=True, slots=True, kw_only=True)
class UpOptions:
    """The options of `kajitori up`."""

    data_dir: Path
    given: Mapping[str, Any] = field(default_factory=dict)
    """The fields of `ClusterOptions` that were given now. All others keep their stored values."""
    detach: bool = False
    wait: bool = False
    service: bool | None = None
    """Whether systemd starts the cluster at boot; None leaves that unchanged."""
    secure_defaults: bool | None = None
    """Whether the cluster gets the secure defaults; None: only if it is new."""
    name: str = ""
    """The value of --name, for which `data_dir` stands."""
    source: str | None = None
    """The value of --from."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LabOptions:
    """The options of `kajitori lab run`. None leaves a choice to the experiment file."""

    experiment: Path
    out: Path | None = None
    nodes_file: Path | None = None
    pods_file: Path | None = None
    policies: Sequence[str] = ()
    seeds: str | None = None
    mode: str | None = None
    pdf: bool = False
    jobs: int | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinOptions:
    """The options of `kajitori join`. `server` is HOST:PORT; empty to start a machine that has already joined."""

    data_dir: Path
    server: str = ""
    token: str = ""
    ca: str = ""
    """The hash of the cluster's CA, `sha256:...`."""
    control_plane: bool = False
    """Whether the machine becomes a server."""
    key: str = ""
    """Decrypts the cluster's keys for a new server."""
    name: str = ""
    given: Mapping[str, Any] = field(default_factory=dict)
    """The same as in `UpOptions`."""
    detach: bool = False
    wait: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class ComponentOptions:
    """The options of a component's process. The supervisor passes `data_dir`; users may pass a `kubeconfig`."""

    data_dir: Path
    kubeconfig: Path | None = None
    master: str = ""
    """The API server's address, instead of the kubeconfig's. Without a kubeconfig, requests have no credentials."""
    node: str = ""
    disable: frozenset[str] = frozenset()
    log_level: str = ""
    """Empty for the cluster's level."""
    scheduler_config: Path | None = None
    """The scheduler's configuration, whether it runs alone or with the controllers."""
    leader_elect: bool | None = None
    """Whether controllers and scheduler use leader election; None: only if other processes may do the same work."""
    apiserver: tuple[str, ...] = ()
    """Upstream's flags as `--name=value`, which override the stored ones. The next two fields are alike."""
    controllers: tuple[str, ...] = ()
    scheduler: tuple[str, ...] = ()

    @property
    def elsewhere(self) -> bool:
        """Whether the command line names another cluster than that of `data_dir`."""
        return bool(self.kubeconfig or self.master)


@dataclass(frozen=True, slots=True)
class WhyOptions:
    """Empty values are taken from the kubeconfig. An explicit data directory takes precedence over $KUBECONFIG."""

    data_dir: Path
    is_data_dir_explicit: bool
    kubeconfig: Path | None
    context: str
    user: str
    namespace: str
    may_exec: bool = False
    """Whether `why` may read the listening ports in containers."""


@dataclass(frozen=True, slots=True)
class HistoryQuery:
    """The changes after the revision `since`, up to and including `until`; 0 sets no bound. With a name, they are those
    of one object. A time is in seconds since the epoch or, if it is negative, before the present."""

    kinds: tuple[str, ...]
    name: str
    since: int
    until: int
    limit: int
    with_status: bool
    since_s: float | None = None
    until_s: float | None = None
    actor: str = ""
    all_namespaces: bool = False


@dataclass(frozen=True, slots=True)
class DockerfileOptions:
    """The options of `image build` that apply only to Dockerfiles."""

    tags: tuple[str, ...] = ()
    file: Path | None = None
    build_args: tuple[str, ...] = ()
    secrets: tuple[str, ...] = ()
    target: str | None = None
    no_cache: bool = False
    platform: str | None = None
    builder: str = "auto"


class Application(Protocol):
    """The implementation of the commands. Every method may raise CommandError, and report progress to `console`."""

    def up(self, options: UpOptions) -> None: ...

    def down(self, data_dir: Path, purge: bool, *, force: bool, yes: bool, keep_volumes: bool) -> reports.Stopped: ...

    def restart(self, data_dir: Path, given: Mapping[str, Any]) -> None: ...

    def run_component(self, name: str, options: ComponentOptions) -> None: ...

    def list_clusters(self) -> list[reports.ClusterSummary]: ...

    def status(self, data_dir: Path) -> reports.ClusterStatus: ...

    def doctor(self, data_dir: Path) -> list[reports.Finding]: ...

    def log_names(self, data_dir: Path) -> list[str]: ...

    def logs(self, data_dir: Path, component: str, *, tail: int | None, follow: bool) -> Iterator[str]:
        """Log lines with their line ends; those of all components if `component` is empty."""

    def log_bundle(self, data_dir: Path, archive: Path) -> None: ...

    def join(self, options: JoinOptions) -> None: ...

    def token_create(self, data_dir: Path, ttl_s: float, *, control_plane: bool) -> reports.JoinCommand:
        """A token with a `ttl_s` of 0 never expires."""

    def token_list(self, data_dir: Path) -> list[reports.Token]: ...

    def token_delete(self, data_dir: Path, token: str) -> None: ...

    def node_list(self, data_dir: Path) -> list[reports.NodeSummary]: ...

    def node_add(self, data_dir: Path) -> None:
        """Returns when the node is Ready."""

    def node_remove(self, data_dir: Path, name: str, *, force: bool) -> None: ...

    def backup(self, data_dir: Path, archive: Path, *, volumes: bool) -> int:
        """Returns the archive's size in bytes."""

    def restore(self, data_dir: Path, archive: Path, *, force: bool, yes: bool, name: str = "") -> str:
        """Returns the steps to take on the other servers; empty without any."""

    def store_rejoin(self, data_dir: Path, address: str) -> None: ...

    def store_force_new_cluster(self, data_dir: Path) -> int:
        """Returns the revision from which the cluster continues."""

    def certificates(self, data_dir: Path) -> list[reports.CertificateStatus]: ...

    def rotate_ca(self, data_dir: Path, without: Sequence[str]) -> None:
        """`without` names remote nodes not to wait for."""

    def kubeconfig(self, data_dir: Path, server: str) -> str: ...

    def kubeconfig_merge(self, data_dir: Path, name: str, server: str) -> reports.MergedContext: ...

    def kubectl(self, data_dir: Path, arguments: Sequence[str]) -> None:
        """Replaces this process with kubectl."""

    def kubectl_completions(self, data_dir: Path, arguments: Sequence[str]) -> list[str]:
        """The completions of the last argument."""

    def image_build(
        self, data_dir: Path, source: Path, options: DockerfileOptions, output: Path | None, *, load: bool
    ) -> Path: ...

    def image_remove(self, data_dir: Path, names: Sequence[str], *, force: bool) -> None: ...

    def image_save(self, data_dir: Path, names: Sequence[str], output: Path) -> None: ...

    def image_load(self, data_dir: Path, archives: Sequence[Path]) -> None: ...

    def image_list(self, data_dir: Path) -> list[reports.ImageSummary]: ...

    def test(
        self,
        command: Sequence[str],
        nodes: int | Path,
        apiserver: Sequence[str] = (),
        source: str | None = None,
        etcd: int = 0,
    ) -> int:
        """Returns the command's exit code. `source` is the value of --from, and `etcd` that of --etcd."""

    def test_with_containers(
        self, command: Sequence[str], nodes: int | Path, apiserver: Sequence[str], images: Sequence[str]
    ) -> int: ...

    def envtest(self, flags: Sequence[str] = ()) -> Path: ...

    def lab_run(self, options: LabOptions) -> reports.LabOutcome: ...

    def lab_snapshot(self, access: WhyOptions, out: Path) -> Mapping[str, int]:
        """Returns the number of saved objects by kind."""

    def dashboard(
        self,
        access: WhyOptions,
        port: int,
        show_url: Callable[[str], None],
        *,
        browser: bool,
        read_only: bool,
        lessons: Sequence[Path] = (),
    ) -> None:
        """Serves until it is stopped. `show_url` gets each sign-in URL."""

    def playground(
        self, port: int, show_url: Callable[[str], None], *, browser: bool, lessons: Sequence[Path] = ()
    ) -> None:
        """Serves until it is stopped."""

    def export_playground(self, directory: Path, lessons: Sequence[Path] = ()) -> int:
        """Returns the size of the site in bytes."""

    def why(self, options: WhyOptions, kind: str, name: str) -> Explanation: ...

    def why_scan(self, options: WhyOptions, *, all_namespaces: bool) -> Scan: ...

    def why_denied(self, options: WhyOptions, request: Request, *, all_namespaces: bool) -> Explanation:
        """A request without a user is one of the kubeconfig's user, in the namespace of the options."""

    def why_url(self, options: WhyOptions, url: str) -> Chain: ...

    def why_connection(
        self, options: WhyOptions, source: str, target: tuple[str, str], port: str, protocol: str
    ) -> Chain:
        """`source` is a pod's name; `target` has a namespace, which may be empty, and a name."""

    def why_manifests(self, options: WhyOptions, files: Sequence[Path]) -> list[Explanation]:
        """One explanation per workload in the files; `-` is standard input."""

    def revision(self, options: WhyOptions) -> str:
        """The cluster's current revision."""

    def object_history(self, options: WhyOptions, query: HistoryQuery) -> Mapping[str, Any]:
        """The changes of one object or of a namespace, from the journal."""

    def erase_history(self, options: WhyOptions, kind: str, name: str) -> Mapping[str, Any]: ...

    def history(
        self, options: WhyOptions, since: str, until: str, kinds: Sequence[str]
    ) -> Iterator[reports.ObjectChange]: ...
