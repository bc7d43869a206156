"""Decides what a restore does with each volume of its backup. Nothing here does any I/O."""

from dataclasses import dataclass
from enum import Enum, auto


class Cluster(Enum):
    """The state of the data directory before the restore."""

    ABSENT = auto()
    UNVERIFIED = auto()
    """Something is lost or damaged, the CA is not the backup's, or the datastore cannot be checked while stopped."""
    INTACT = auto()


class Survivor(Enum):
    """Where the machine has its own copy of a volume."""

    NOWHERE = auto()
    IN_PLACE = auto()
    """Where pods will look for it after the restore."""
    ON_OTHER_DISK = auto()
    """On the disk that the backup's machine used, while the restore goes to another place."""
    ON_ABSENT_DISK = auto()
    """Pods have used it since the backup, as the expected mark proves, but that copy is not in its place."""


class Wish(Enum):
    """The owner's option for volumes that exist twice."""

    UNSTATED = auto()
    KEEP = auto()
    REPLACE = auto()


class Step(Enum):
    INSTALL = auto()
    """Unpack the backup's copy. One that is in its place is set aside."""
    KEEP = auto()
    ASK = auto()
    """Change nothing, and print a command for each copy."""


@dataclass(frozen=True, slots=True)
class Request:
    wish: Wish
    yes: bool
    only_volumes: bool


def decide(request: Request, cluster: Cluster, survivor: Survivor) -> Step:
    """Return what happens to one volume of the backup."""
    if survivor is Survivor.NOWHERE:
        # The backup has the only copy.
        return Step.INSTALL
    if request.wish is Wish.REPLACE:
        # The owner has chosen the backup's data, wherever the other copy is.
        return Step.INSTALL
    if request.wish is Wish.KEEP and survivor is Survivor.IN_PLACE:
        # The owner has chosen the machine's data, and pods will find it.
        return Step.KEEP
    if request.wish is Wish.KEEP:
        # The owner wants the machine's data, but pods would not find it where it is.
        return Step.ASK
    if cluster is Cluster.INTACT:
        # Nothing needs a repair, so the restore can only mean a rollback.
        return Step.INSTALL
    if request.yes and (cluster is Cluster.UNVERIFIED or request.only_volumes):
        # Here, --yes answers the question whether to replace what the machine has.
        return Step.INSTALL
    # The restore may repair a loss, and a volume that has survived it is usually newer than the backup's.
    return Step.ASK
