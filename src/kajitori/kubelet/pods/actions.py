"""The actions that `lifecycle.decide` asks the worker to perform. `key` names the object of an action; for each key,
only one runs at a time."""

from dataclasses import dataclass

from kajitori.api.objects.pods import ContainerKind
from kajitori.kubelet.pods.holdings import Holding


@dataclass(frozen=True, slots=True)
class MountVolume:
    name: str

    @property
    def key(self) -> str:
        return f"mount {self.name}"


@dataclass(frozen=True, slots=True)
class RefreshVolume:
    """Update the content of a mounted volume, such as a Secret or a token."""

    name: str

    @property
    def key(self) -> str:
        return f"refresh {self.name}"


@dataclass(frozen=True, slots=True)
class CreateSandbox:
    attempt: int
    key = "sandbox"


@dataclass(frozen=True, slots=True)
class StopSandbox:
    sandbox_id: str
    key = "sandbox"


@dataclass(frozen=True, slots=True)
class RemoveSandbox:
    """Remove a sandbox that has been replaced, with the remains of its containers."""

    sandbox_id: str

    @property
    def key(self) -> str:
        return f"remove {self.sandbox_id}"


@dataclass(frozen=True, slots=True)
class StartContainer:
    """Pull the image if need be, create, start, and run the postStart hook."""

    name: str
    kind: ContainerKind
    attempt: int

    @property
    def key(self) -> str:
        return f"container {self.name}"


@dataclass(frozen=True, slots=True)
class PreStop:
    """Run the preStop hook of a container that is to end, for `limit_s` at most."""

    container_id: str
    name: str
    limit_s: float

    @property
    def key(self) -> str:
        return f"preStop {self.container_id}"


@dataclass(frozen=True, slots=True)
class StopContainer:
    """Send SIGTERM, and SIGKILL after `grace_s`.

    The deadline is part of the key, so that a shortened grace period starts a new stop while the first still waits.
    """

    container_id: str
    name: str
    grace_s: float
    deadline_s: float

    @property
    def key(self) -> str:
        return f"stop {self.container_id} {self.deadline_s:.1f}"


@dataclass(frozen=True, slots=True)
class ResizeContainer:
    """Give a running container the CPU and memory that its pod now asks for."""

    container_id: str
    name: str

    @property
    def key(self) -> str:
        return f"resize {self.container_id}"


@dataclass(frozen=True, slots=True)
class ResizePod:
    """Give the pod's own cgroup its new limits, once all running containers have theirs."""

    key = "resize pod"


@dataclass(frozen=True, slots=True)
class RemoveContainer:
    container_id: str

    @property
    def key(self) -> str:
        return f"remove {self.container_id}"


@dataclass(frozen=True, slots=True)
class TearDown:
    """Release these resources (volumes, devices, cgroup and so on) of a pod in which nothing runs any more."""

    holdings: tuple[Holding, ...]
    key = "teardown"


@dataclass(frozen=True, slots=True)
class Finish:
    """Remove the pod's directory, and delete the pod in the API."""

    key = "finish"


@dataclass(frozen=True, slots=True)
class Report:
    """An event about the pod, or about one of its containers when `container` is given."""

    type: str
    reason: str
    message: str
    container: str = ""
    key = ""


Action = (
    MountVolume
    | RefreshVolume
    | CreateSandbox
    | StopSandbox
    | RemoveSandbox
    | StartContainer
    | PreStop
    | StopContainer
    | ResizeContainer
    | ResizePod
    | RemoveContainer
    | TearDown
    | Finish
    | Report
)
