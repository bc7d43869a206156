"""The resources that a pod holds on its node, and which of them are freed when it finishes, is evicted or deleted."""

from enum import Enum, auto


class Holding(Enum):
    DEVICES = auto()
    VOLUMES = auto()
    """Mounts, emptyDirs and tokens. The data of claims and host paths stays."""
    WATCHES = auto()
    """The watches of the ConfigMaps and Secrets that the pod refers to."""
    CGROUP = auto()
    CONTAINERS = auto()
    """The runtime's containers with their writable layers, and its sandboxes."""
    LOGS = auto()


FREED_WHEN_FINISHED = (Holding.DEVICES, Holding.VOLUMES, Holding.WATCHES, Holding.CGROUP)
"""Containers and logs stay, for `kubectl logs`."""
FREED_WHEN_EVICTED = (Holding.CONTAINERS, Holding.LOGS, *FREED_WHEN_FINISHED)
"""Also for a finished pod on a node that is short of disk space, and for a deleted pod. That one then loses its
directory and its object too: see the action `Finish`."""

EVICTIONS = ("Evicted", "Preempting")
"""The reasons in the status of a pod that had to make room."""
