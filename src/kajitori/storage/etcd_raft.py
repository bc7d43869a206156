"""The Raft state of an etcd cluster, as each member reports it. No call needs a quorum."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from kajitori.kit.latest import Latest
from kajitori.kit.rpc import grpc
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_channel import Members

RESPONSE_S = 1.0


class RaftState:
    """Reads the Raft state from all members. It remembers the last member list, for use when no member responds."""

    def __init__(self, members: Members) -> None:
        self._channels = members
        self._members: Sequence[pb.Member] = ()
        self._latest = Latest(self._ask, 2 * RESPONSE_S)

    async def read(self) -> dict[str, Any]:
        """The current state, in the form of `document`. Concurrent calls share their requests."""
        return await self._latest.get()

    async def _ask(self) -> dict[str, Any]:
        """Get the list of members from the first address that responds, then ask each for its status."""
        last_listed = [address for member in self._members if (address := _address(member))]
        for client_address in dict.fromkeys((*self._channels.all, *last_listed)):  # each address once, in order
            if response := await self._call(
                client_address, "Cluster/MemberList", pb.MemberListRequest(), pb.MembersResponse
            ):
                self._members = response.members
                break
        # If no address has responded, this is still the last known list.
        members = self._members
        asked = (
            self._call(_address(each), "Maintenance/Status", pb.StatusRequest(), pb.StatusResponse) for each in members
        )
        return document(members, await asyncio.gather(*asked))

    async def _call(self, client_address: str, method: str, request: Any, response: Any) -> Any:
        """The response of the member at this address; None if there is none."""
        with suppress(grpc.aio.AioRpcError, grpc.aio.UsageError):  # the second is that of a closed channel
            if client_address:
                path = f"/etcdserverpb.{method}"
                return await self._channels.call_to(client_address, path, request, response.FromString, RESPONSE_S)
        return None


def _address(member: pb.Member) -> str:
    """The `HOST:PORT` of a member's first client URL; "" if the member has not started yet."""
    return next((url.partition("://")[2] for url in member.clientURLs), "")


def document(members: Sequence[pb.Member], statuses: Sequence[pb.StatusResponse | None]) -> dict[str, Any]:
    """The Raft state as JSON: the members, the leader, the term and the quorum.

    `leader` is empty unless a member says that it leads the newest term. `quorum` says whether a majority of the voting
    members responds.
    """
    names = {each.ID: each.name or f"{each.ID:x}" for each in members}
    term = max((each.raftTerm for each in statuses if each is not None), default=0)
    items: list[dict[str, Any]] = []
    for member, status in zip(members, statuses, strict=True):
        item = {"name": names[member.ID], "votes": not member.isLearner, "responds": status is not None}
        # A member that does not respond is shown with zeros and without a leader.
        status = status or pb.StatusResponse()
        indexes = {"commitIndex": status.raftIndex, "appliedIndex": status.raftAppliedIndex}
        items.append({**item, "leader": names.get(status.leader, ""), "term": status.raftTerm, **indexes})
    voters = [each for each in items if each["votes"]]
    needed = len(voters) // 2 + 1
    # A leader that is cut off from the others may still name itself, but in an older term.
    leaders = (each["name"] for each in items if each["leader"] == each["name"] and each["term"] == term)
    return {
        "members": sorted(items, key=lambda each: each["name"]),
        "leader": next(leaders, ""),
        "term": term,
        "needed": needed,
        "quorum": sum(each["responds"] for each in voters) >= needed,
    }
