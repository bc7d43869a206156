"""The options of a component's process."""

from dataclasses import dataclass
from pathlib import Path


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
