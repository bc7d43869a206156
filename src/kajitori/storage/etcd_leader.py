"""Selects the member to fail over to when another one does not respond.

A member is of no use without a leader. While a lost leader has no successor, the members that are left swallow writes,
or send them on to the lost one.
"""

import asyncio

from kajitori.kit.clock import Clock
from kajitori.kit.rpc import grpc
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_channel import Members

FIRST_S, LAST_S = 0.1, 0.8
"""How long the members have for a response. A lost member takes this long at each check, and a busy one needs it."""
AGAIN_S = 0.1
FOUND_MAX_S = 3.0
"""Twice the time in which a new leader stands."""


async def find_member(members: Members, clock: Clock, lost: str) -> str:
    """Find a member other than `lost` whose leader responds too.

    Returns "" if no other member responds, or no leader is elected in time.
    """
    until_s, timeout_s = clock.monotonic() + FOUND_MAX_S, FIRST_S
    while True:
        responses: dict[str, pb.StatusResponse] = {}
        asked = [asyncio.ensure_future(_ask(members, member, timeout_s)) for member in members.all]
        try:
            for response in asyncio.as_completed(asked):
                member, status = await response
                if status is not None:
                    responses[member] = status
                if found := choose(responses, len(asked), lost):
                    return found
        finally:
            for each in asked:
                each.cancel()
        is_hopeless = timeout_s >= LAST_S and not responses.keys() - {lost}
        if is_hopeless or clock.monotonic() >= until_s:
            return ""
        timeout_s = min(2 * timeout_s, LAST_S)
        await clock.sleep(AGAIN_S)


def choose(responses: dict[str, pb.StatusResponse], count: int, lost: str) -> str:
    """A member that follows a leader who has responded, and whom at least half of all `count` members follow."""
    present = {status.header.member_id for status in responses.values()}
    leaders = [status.leader for status in responses.values()]
    usable = (
        member
        for member, status in responses.items()
        if member != lost and not status.isLearner
        if status.leader in present and 2 * leaders.count(status.leader) >= count
    )
    return next(usable, "")


async def _ask(members: Members, member: str, timeout_s: float) -> tuple[str, pb.StatusResponse | None]:
    method, read = "/etcdserverpb.Maintenance/Status", pb.StatusResponse.FromString
    try:
        return member, await members.call_to(member, method, pb.StatusRequest(), read, timeout_s)
    except grpc.aio.AioRpcError:
        return member, None
