"""The user namespace of this process: whether it is the machine's own, and which ids exist in it."""

import functools
from pathlib import Path

ALL_IDS = 2**32 - 1


@functools.cache
def mapped_ids(kind: str = "uid") -> int:
    """The number of user ids, or with `gid` of group ids (user_namespaces(7))."""
    try:
        return sum(int(line.split()[2]) for line in Path(f"/proc/self/{kind}_map").read_text().splitlines())
    except FileNotFoundError:
        return ALL_IDS


def in_user_namespace() -> bool:
    """If so, uid 0 has no privileges on the machine itself."""
    return mapped_ids() < ALL_IDS
