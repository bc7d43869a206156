"""Chooses the API server for a machine's connections. Pure: checks and connections are in `balancer.py`.

The machine's own server comes first. Otherwise a machine keeps its server as long as that responds, and changes over to
the one that responds first. When a server comes (back), each machine gives it its new connections with a chance of one
in the number of servers: all servers then have equal shares again, and no two machines move together.
"""

import random
from collections.abc import Collection, Sequence

REMEMBERED_MAX = 16


def remembered(listed: Sequence[str], before: Sequence[str]) -> tuple[str, ...]:
    """The servers to remember: those that are listed now, then those of before.

    A server that stopped is kept, because it may be the first to start again after all have stopped.
    """
    return tuple(dict.fromkeys((*listed, *before)))[:REMEMBERED_MAX]


def rebalanced(
    chosen: str, own: str, responding: Collection[str], responded_before: Collection[str], rng: random.Random
) -> str:
    """The server for new connections, after all servers were asked. `own` is empty without a server of this machine."""
    if own in responding:
        return own
    fresh = sorted(set(responding) - set(responded_before) - {chosen})
    if chosen in responding and (not fresh or rng.random() * len(responding) >= len(fresh)):
        return chosen
    return rng.choice(fresh or sorted(responding)) if responding else chosen
