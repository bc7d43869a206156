"""The interface between the course of an experiment and the cluster that it runs on."""

from typing import Protocol

from kajitori.api.meta import Object
from kajitori.lab.plugins.gpu_share import Devices, Gpus
from kajitori.scheduler.framework import Cluster

START_S = 1_800_000_000.0
"""The wall-clock time at which every run starts: 2027-01-15 08:00 UTC."""


class Backend(Protocol):
    """Nothing is scheduled outside `schedule`, so the queue sorts all pods of one instant together."""

    async def jump_to(self, time_s: float) -> None:
        """Move the clock to the next instant, and let the pods that are due finish."""

    async def create(self, obj: Object) -> str:
        """Returns the UID."""

    async def drop(self, uid: str) -> None:
        """Delete a pending pod."""

    async def set_failed(self, node: str, failed: bool) -> None: ...

    async def schedule(self) -> None:
        """Run until nothing more can happen at this instant."""


def devices_of(uid: str, cluster: Cluster) -> Devices:
    """The GPUs of a bound pod; empty if no plugin assigns devices."""
    gpus: Gpus | None = cluster.trackers.get(Gpus)
    return gpus.devices_of(uid) if gpus else ()
