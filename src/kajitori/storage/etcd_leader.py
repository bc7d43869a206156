"""Selects the member to fail over to when another one does not respond.

A member is useless without a leader. Until a lost leader has been replaced, the remaining members drop writes, or
forward them to the lost leader.
"""

import asyncio

from kajitori.kit.clock import Clock
from kajitori.kit.rpc import grpc
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_channel import Members

FIRST_S, LAST_S = 0.1, 0.8
"""The first and the longest timeout for a status request; it doubles with each round.

It starts short because every round may wait this long for the lost member, and grows because a busy member is slow.
"""
AGAIN_S = 0.1
FOUND_MAX_S = 3.0
"""How long the search may take: twice the time that the election of a new leader needs."""


async def find_member(members: Members, clock: Clock, lost: str) -> str:
    """Find a member other than `lost` whose leader responds too.

    Returns "" if no other member responds, or no leader is elected in time.
    """
    until_s, timeout_s = clock.monotonic() + FOUND_MAX_S, FIRST_S
    while True:
        responses: dict[str, pb.StatusResponse] = {}
        requests = [asyncio.ensure_future(_ask(members, member, timeout_s)) for member in members.all]
        try:
            # Decide after each response, so that a member that hangs does not delay the failover.
            for response in asyncio.as_completed(requests):
                member, status = await response
                if status is not None:
                    responses[member] = status
                if usable_member := choose(responses, len(requests), lost):
                    return usable_member
        finally:
            for each in requests:
                each.cancel()
        other_responders = responses.keys() - {lost}
        is_hopeless = timeout_s >= LAST_S and not other_responders
        if is_hopeless or clock.monotonic() >= until_s:
            return ""
        timeout_s = min(2 * timeout_s, LAST_S)
        await clock.sleep(AGAIN_S)


def choose(responses: dict[str, pb.StatusResponse], count: int, lost: str) -> str:
    """Return a voting member other than `lost` that has a working leader, or "" if there is none.

    `responses` maps the addresses of the members that responded to their status. A leader counts as working if it is
    among them, and at least half of all `count` members name it as their leader.
    """
    responding_ids = {status.header.member_id for status in responses.values()}
    leaders = [status.leader for status in responses.values()]
    for member, status in responses.items():
        has_working_leader = status.leader in responding_ids and 2 * leaders.count(status.leader) >= count
        if has_working_leader and member != lost and not status.isLearner:
            return member
    return ""


async def _ask(members: Members, member: str, timeout_s: float) -> tuple[str, pb.StatusResponse | None]:
    """Request a member's status. Returns its address with the status, or with None if it does not respond."""
    method, read = "/etcdserverpb.Maintenance/Status", pb.StatusResponse.FromString
    try:
        return member, await members.call_to(member, method, pb.StatusRequest(), read, timeout_s)
    except grpc.aio.AioRpcError:
        return member, None
