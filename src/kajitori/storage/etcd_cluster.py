"""The membership API of an etcd cluster: list, status, add and remove."""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from kajitori.kit.rpc import grpc
from kajitori.storage.etcd_api import rpc_pb2 as pb
from kajitori.storage.etcd_calls import Calls
from kajitori.storage.interface import StorageError

STATUS_LIMIT_S = 2.0
DEFRAGMENT_LIMIT_S = 300.0
_READ_MEMBERS: Callable[[bytes], pb.MembersResponse] = pb.MembersResponse.FromString


@dataclass(frozen=True, slots=True)
class Member:
    """A member of the etcd cluster.

    A member that has not started yet has no name and no client addresses. A learner does not vote yet.
    """

    id: int
    name: str
    peer_urls: tuple[str, ...]
    client_addresses: tuple[str, ...]
    """`HOST:PORT`."""
    is_learner: bool = False

    @property
    def is_unborn(self) -> bool:
        """Whether it was added as a learner but has not started yet, and perhaps never will."""
        return self.is_learner and not self.name


@dataclass(frozen=True, slots=True)
class MemberStatus:
    """The health and size of a member. `fault` is empty when the member responds and all is well."""

    fault: str
    size_bytes: int = 0
    used_bytes: int = 0
    is_leader: bool = False
    version: str = ""

    @property
    def responds(self) -> bool:
        """Whether the member responded to the status request, even if it reported an error."""
        return self.size_bytes > 0


class EtcdCluster:
    """Lists, changes and maintains the members of an etcd cluster."""

    def __init__(self, calls: Calls) -> None:
        self._calls = calls

    async def members(self) -> tuple[Member, ...]:
        return await self._change("List", pb.MemberListRequest())

    async def own(self) -> Member | None:
        """The member that requests go to first; None if the cluster no longer has it."""
        home = self._calls.members.all[0]
        response = await self._direct(home, "Maintenance/Status", pb.StatusRequest(), pb.StatusResponse, STATUS_LIMIT_S)
        return next((member for member in await self.members() if member.id == response.header.member_id), None)

    async def serves_reads(self, address: str) -> bool:
        """Whether the member at this address serves a linearizable read, which needs a quorum."""
        try:
            await self._direct(address, "KV/Range", pb.RangeRequest(key=b"health"), pb.RangeResponse, STATUS_LIMIT_S)
        except grpc.aio.AioRpcError:
            return False
        return True

    async def add_learner(self, peer_url: str) -> Member:
        """Add a learner, which is a member that does not vote yet.

        Raises StorageError, for example while the cluster already has another learner.
        """
        request = pb.MemberAddRequest(peerURLs=[peer_url], isLearner=True)
        read: Callable[[bytes], pb.MemberAddResponse] = pb.MemberAddResponse.FromString
        return _member((await self._calls.send("Cluster/MemberAdd", request, read)).member)

    async def promote(self, member: Member) -> None:
        """Make a learner a voting member. Raises StorageError while the member has not caught up."""
        await self._change("Promote", pb.MemberIdRequest(ID=member.id))

    async def remove(self, member: Member) -> None:
        """Remove a member from the cluster."""
        request = pb.MemberIdRequest(ID=member.id)
        try:
            await self._calls.send("Cluster/MemberRemove", request, _READ_MEMBERS)
        except StorageError:
            # A member that removes itself may stop before it responds. So retry only if it is still listed.
            if any(other.id == member.id for other in await self.members()):
                await self._change("Remove", request)

    async def move(self, member: Member, peer_url: str) -> None:
        """Change the URL at which the other members reach this one."""
        await self._change("Update", pb.MemberUpdateRequest(ID=member.id, peerURLs=[peer_url]))

    async def status(self, member: Member) -> MemberStatus:
        """Ask one member directly for its health and database size. A failure is reported in the result."""
        if not member.client_addresses:
            return MemberStatus("has not started yet")
        try:
            response = await self._direct(
                member.client_addresses[0], "Maintenance/Status", pb.StatusRequest(), pb.StatusResponse, STATUS_LIMIT_S
            )
        except grpc.aio.AioRpcError as error:
            return MemberStatus(f"does not respond ({error.details() or error.code().name})")
        fault = "; ".join(response.errors) or ("" if response.leader else "has no leader")
        is_leader = response.leader == response.header.member_id
        return MemberStatus(fault, response.dbSize, response.dbSizeInUse, is_leader, response.version)

    async def statuses(self, members: Sequence[Member]) -> tuple[MemberStatus, ...]:
        return tuple(await asyncio.gather(*map(self.status, members)))

    async def defragment(self, member: Member) -> None:
        """Give free space back to the file system; the member does not respond meanwhile. Raises AioRpcError."""
        request, address = pb.DefragmentRequest(), member.client_addresses[0]
        await self._direct(address, "Maintenance/Defragment", request, pb.DefragmentResponse, DEFRAGMENT_LIMIT_S)

    async def disarm(self) -> bool:
        """Clear the alarms that block writes to a full database. Returns whether there were any."""
        read: Callable[[bytes], pb.AlarmResponse] = pb.AlarmResponse.FromString
        alarms = (await self._calls.ask("Maintenance/Alarm", pb.AlarmRequest(), read)).alarms
        full = [alarm for alarm in alarms if alarm.alarm == pb.NOSPACE]
        for alarm in full:
            request = pb.AlarmRequest(action=pb.AlarmRequest.DEACTIVATE, memberID=alarm.memberID, alarm=alarm.alarm)
            await self._calls.send("Maintenance/Alarm", request, read)
        return bool(full)

    async def _change(self, verb: str, request: Any) -> tuple[Member, ...]:
        """Call the method `Member<verb>` of etcd's cluster API, such as MemberList, and return the members."""
        response = await self._calls.ask(f"Cluster/Member{verb}", request, _READ_MEMBERS)
        return tuple(map(_member, response.members))

    async def _direct(self, address: str, method: str, request: Any, response: Any, limit_s: float) -> Any:
        """Call the member at this address, without failover. Raises AioRpcError."""
        members = self._calls.members
        return await members.call_to(address, f"/etcdserverpb.{method}", request, response.FromString, limit_s)


def _member(message: pb.Member) -> Member:
    addresses = tuple(url.partition("://")[2] for url in message.clientURLs)
    return Member(message.ID, message.name, tuple(message.peerURLs), addresses, message.isLearner)
