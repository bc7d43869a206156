"""Maintenance of this server's etcd member, run by its API server: membership, promotion of a learner, and
defragmentation."""

import logging

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.etcd.member import PEER_PORT, remember_members
from kajitori.kit.clock import Clock
from kajitori.kit.rpc import grpc
from kajitori.storage.etcd import EtcdStorage
from kajitori.storage.etcd_cluster import EtcdCluster, Member, MemberStatus
from kajitori.storage.interface import StorageError

log = logging.getLogger("kajitori.etcd")

LOOK_S, LEARNER_LOOK_S = 15.0, 1.0
FREE_BYTES_MIN = 100 << 20
"""A file is only made smaller when more than this, and more than half of it, is free."""
TURN_S = 600.0
"""A member does not respond during defragmentation, so the members take turns."""
UNBORN_MAX_S = 600.0
"""The time that a machine which joins has for the first start of its member."""
KEPT_WHEN_FULL = 1_000
"""The number of old revisions that stay readable when the database is full, unless they take too much of it."""


class Maintenance:
    def __init__(self, layout: Layout, store: EtcdStorage, clock: Clock) -> None:
        self._layout = layout
        self._store = store
        self._cluster = EtcdCluster(store.calls)
        self._clock = clock
        self._written: tuple[str, ...] = ()
        self._unborn_since_s: dict[int, float] = {}
        """When each member that has not started was first seen, by its id."""

    async def run(self) -> None:
        """Until cancelled."""
        while True:
            learns = False
            try:
                learns = await self.run_once()
            except (StorageError, grpc.aio.AioRpcError, OSError) as error:
                log.info("etcd maintenance failed and will be retried: %s", error)
            await self._clock.sleep(LEARNER_LOOK_S if learns else LOOK_S)

    async def run_once(self) -> bool:
        """Do what is due. Returns whether the member is still learning."""
        own, members = await self._cluster.own(), await self._cluster.members()
        if own is None:
            return False
        self._remember(own, members)
        if own.is_learner:
            return not await self._promoted(own)
        await self._correct_address(own)
        await self._forget_unborn(members)
        status = await self._cluster.status(own)
        if "NOSPACE" in status.fault:
            await self._make_room(own, status)
        elif _is_roomy(status) and _has_turn(own, members, self._clock.now()):
            await self._shrink(own, status)
        return False

    def _remember(self, own: Member, members: tuple[Member, ...]) -> None:
        """Keep the others' addresses for requests now, and for the next start."""
        voters = (member for member in members if member.id != own.id and not member.is_learner)
        others = tuple(address for member in voters for address in member.client_addresses[:1])
        if others != self._written:
            self._store.calls.members.know(others)
            remember_members(self._layout, others)
            self._written = others

    async def _promoted(self, own: Member) -> bool:
        try:
            await self._cluster.promote(own)
        except StorageError as error:
            log.info("this server's etcd member is still a learner: %s", error)
            return False
        log.info("this server's etcd member was promoted to a voting member")
        return True

    async def _correct_address(self, own: Member) -> None:
        """A member publishes its client URL when it starts; its peer URL must be updated through the cluster."""
        host = own.client_addresses[0].rpartition(":")[0] if own.client_addresses else ""
        wanted = f"https://{host}:{PEER_PORT}"
        if host and own.peer_urls != (wanted,):
            log.info("changed the peer URL of this server's etcd member to %s", wanted)
            await self._cluster.move(own, wanted)

    async def _forget_unborn(self, members: tuple[Member, ...]) -> None:
        """Remove members whose machines failed permanently while they joined."""
        now_s = self._clock.monotonic()
        self._unborn_since_s = {
            member.id: self._unborn_since_s.get(member.id, now_s) for member in members if member.is_unborn
        }
        for member in members:
            if now_s - self._unborn_since_s.get(member.id, now_s) > UNBORN_MAX_S:
                await self._cluster.remove(member)
                log.warning("removed the etcd learner at %s, which never finished joining", ", ".join(member.peer_urls))

    async def _shrink(self, own: Member, status: MemberStatus) -> None:
        await self._cluster.defragment(own)
        log.info(
            "defragmented etcd's database of %d MiB, of which %d MiB were free",
            status.size_bytes >> 20,
            _free(status) >> 20,
        )

    async def _make_room(self, own: Member, full: MemberStatus) -> None:
        """Keeps the recent revisions only if that frees enough: deleted objects stay in the file as old revisions."""
        for kept in (KEPT_WHEN_FULL, 0):
            await self._store.compact(await self._store.revision() - kept, physical=True)
            await self._cluster.defragment(own)
            if (await self._cluster.status(own)).size_bytes < full.size_bytes // 2:
                break
        await self._cluster.disarm()
        log.warning(
            "etcd's database reached its quota, and old revisions were compacted: delete objects to prevent a "
            "recurrence"
        )


def _free(status: MemberStatus) -> int:
    return status.size_bytes - status.used_bytes


def _is_roomy(status: MemberStatus) -> bool:
    return _free(status) > max(FREE_BYTES_MIN, status.size_bytes // 2)


def _has_turn(own: Member, members: tuple[Member, ...], now_s: float) -> bool:
    ids = sorted(member.id for member in members)
    return ids.index(own.id) == int(now_s / TURN_S) % len(ids)
