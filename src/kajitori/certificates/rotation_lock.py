"""Lets one server at a time replace the cluster's CAs: two at once would wait for each other forever."""

import os
from collections.abc import Awaitable, Callable

from kajitori.cli.interface import CommandError
from kajitori.client.interface import Client
from kajitori.client.leader import LeaderElection, LeadershipLost, LeaseHeld, LeaseTiming
from kajitori.kit.clock import Clock

LEASE_NAME = "kajitori-rotate-authority"
TIMING = LeaseTiming(duration_s=60, renew_s=45.0, retry_s=2.0)
"""An API server may be away for a while when it picks up other certificates."""


async def alone(client: Client, clock: Clock, server: str, act: Callable[[], Awaitable[None]]) -> None:
    """Run `act` while no other server does the same. The lease of a command that was killed ends after a minute. Raises
    CommandError with the name of the other server."""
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
