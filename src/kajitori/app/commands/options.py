"""The options of the commands, as values. Standard library only, because `--help` imports it."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from kajitori.client.overrides import Overrides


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
    accept_data_loss: bool = False
    name: str = ""
    """The value of --name, for which `data_dir` stands."""
    source: str | None = None
    """The value of --from."""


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
    engine: str | None = None


@dataclass(frozen=True, slots=True)
class Target:
    """The cluster on which a command acts."""

    data_dir: Path
    """For a cluster that is not on this machine, that of the default cluster."""
    kubeconfigs: tuple[Path, ...]
    """The files, which may not exist, in the order in which kubectl merges them."""
    context: str = ""
    """Empty for their current context."""
    name: str = ""
    """The value of --name or $KAJITORI_NAME."""
    is_selected: bool = False
    """Whether an option or a variable names the data directory."""
    is_that_of_kubectl: bool = False
    """Whether a plain kubectl reads the same files."""


@dataclass(frozen=True, slots=True)
class WhyOptions:
    """Empty values are taken from the kubeconfig."""

    target: Target
    user: str = ""
    namespace: str = ""
    may_exec: bool = False
    """Whether `why` may read the listening ports in containers."""
    overrides: Overrides = field(default_factory=Overrides)
    has_other_shell: bool = False
    """Whether the commands of fixes are run in another environment, so that they must name the kubeconfig."""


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
