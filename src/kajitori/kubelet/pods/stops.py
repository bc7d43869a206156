"""Why the node stops a container whose pod stays, and what follows from each reason.

An exit code does not say why a container ended: one that hangs may exit with 0 on SIGTERM, without its work done.
"""

from dataclasses import dataclass
from enum import StrEnum

from kajitori.api.objects.pods import ContainerKind


class StopReason(StrEnum):
    """The values are stored on the node, for the next agent."""

    LIVENESS = "liveness"
    STARTUP = "startup"
    POST_START = "postStart"
    NEW_DEFINITION = "definition"
    RESIZE = "resize"
    LOST_SANDBOX = "sandbox"


@dataclass(frozen=True, slots=True)
class StopRule:
    kinds: tuple[ContainerKind, ...]
    """The containers that are stopped for this reason. Others run to their end."""
    restarts_under: tuple[str, ...]
    """The restart policies under which the container runs again whatever its exit code. Under others, the code
    decides."""
    message: str
    """The message of the event, with `{}` for the container's name."""
    probe: str = ""
    """The field of the probe, whose own grace period applies."""
    follows_pod: bool = False
    """Whether `restarts_under` means the pod's policy, even for a container that has its own."""


_LASTING = (ContainerKind.MAIN, ContainerKind.SIDECAR)
_UNLESS_NEVER = ("Always", "OnFailure")
_ANY_POLICY = (*_UNLESS_NEVER, "Never")

STOP_RULES = {
    StopReason.LIVENESS: StopRule(
        _LASTING, _UNLESS_NEVER, "Container {} failed liveness probe, will be restarted", "livenessProbe"
    ),
    StopReason.STARTUP: StopRule(
        _LASTING, _UNLESS_NEVER, "Container {} failed startup probe, will be restarted", "startupProbe"
    ),
    StopReason.POST_START: StopRule(_LASTING, (), "FailedPostStartHook"),
    StopReason.NEW_DEFINITION: StopRule(_LASTING, _ANY_POLICY, "Container {} definition changed, will be restarted"),
    StopReason.RESIZE: StopRule(_LASTING, _ANY_POLICY, "Container {} resize requires restart"),
    StopReason.LOST_SANDBOX: StopRule(
        (*_LASTING, ContainerKind.INIT), _UNLESS_NEVER, "Stopping container {}", follows_pod=True
    ),
}
