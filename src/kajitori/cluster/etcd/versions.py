"""Checks that this machine's etcd can join a cluster, or replace the running one."""

import re
import subprocess
from collections.abc import Iterable

from kajitori.cluster.etcd.member import program
from kajitori.kit.errors import CommandError
from kajitori.kit.waiting import PROGRAM_S

_RELEASE = re.compile(r"(\d+)\.(\d+)\.\d+")


def installed_version() -> str:
    """The first line of `etcd --version`. Raises CommandError."""
    printed = subprocess.run(
        (program(), "--version"), capture_output=True, text=True, check=False, timeout=PROGRAM_S
    ).stdout
    return printed.partition("\n")[0]


def reject_incompatible(own: str, others: Iterable[str]) -> None:
    """A cluster has the minor version of its oldest member. A new member must have that or the next one. Unknown
    versions are left to etcd. Raises CommandError."""
    mine, cluster = _release(own), min(filter(None, map(_release, others)), default=None)
    if mine and cluster and mine not in (cluster, (cluster[0], cluster[1] + 1)):
        raise CommandError(
            f"this machine has etcd {mine[0]}.{mine[1]}, which cannot join the servers' etcd "
            f"{cluster[0]}.{cluster[1]}: install their version here, or join as a worker"
        )


def can_follow(new: str, old: str) -> bool:
    """Whether the new version opens the data of the old one: etcd is upgraded by one minor version at a time."""
    after, before = _release(new), _release(old)
    return before is not None and after in (before, (before[0], before[1] + 1))


def _release(version: str) -> tuple[int, int] | None:
    found = _RELEASE.search(version)
    return (int(found[1]), int(found[2])) if found else None
