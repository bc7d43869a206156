"""The locks of a CA rotation: one server leads at a time, and one process of a server changes its CA files."""

import os
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager
from pathlib import Path

from kajitori.client.interface import Client
from kajitori.client.leader import LeaderElection, LeadershipLost, LeaseHeld, LeaseTiming
from kajitori.kit.clock import Clock
from kajitori.kit.errors import CommandError
from kajitori.kit.system.locks import locked_directory

LEASE_NAME = "kajitori-rotate-authority"
TIMING = LeaseTiming(duration_s=60, renew_s=45.0, retry_s=2.0)
"""An API server may be away for a while when it picks up other certificates."""


async def alone(client: Client, clock: Clock, server: str, act: Callable[[], Awaitable[None]]) -> None:
    """Run `act` while no other server does the same: two would wait for each other forever. The lease of a command
    that was killed expires after a minute. Raises CommandError with the name of the other server."""
    holder = f"{server}, pid {os.getpid()}"
    election = LeaderElection(client, clock, name=LEASE_NAME, identity=holder, timing=TIMING)
    try:
        await election.run(act, waits=False)
    except LeaseHeld as held:
        raise CommandError(
            f"a CA rotation is already in progress on {held.holder}: wait until it is complete"
        ) from held
    except LeadershipLost as lost:
        raise CommandError(f"{lost}; run this again to resume") from lost


def changing_cas(pki: Path) -> AbstractContextManager[None]:
    """Wait until no other process changes the CA files. `rotate-ca` changes them, and so does the supervisor's renewal
    when it follows another server."""
    return locked_directory(pki)
