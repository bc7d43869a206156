"""The resources that a pod holds on its node, and which of them are freed when it finishes, is evicted or deleted."""

from enum import Enum, auto


class Holding(Enum):
    """Something that a pod occupies on its node, and that must be released when the pod ends."""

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
"""Everything is released when a pod is evicted or deleted, or has finished on a node that is short of disk space.

The action `Finish` then also removes a deleted pod's directory and its API object.
"""

EVICTIONS = ("Evicted", "Preempting")
"""The reasons in the status of a pod that had to make room."""
