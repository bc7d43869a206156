"""Leader election: there are never two leaders, and soon another one when the leader is gone."""

import asyncio
import random
from contextlib import asynccontextmanager
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.meta import ObjectKey
from kajitori.client.interface import Disconnected
from kajitori.client.leader import LeaderElection, LeadershipLost, LeaseTiming
from kajitori.kit.clock import VirtualClock

LEASE = ObjectKey("kube-system", "controllers")


class Candidate:
    def __init__(self, server, clock, identity):
        self.election = LeaderElection(
            server, clock, name="controllers", identity=identity, rng=random.Random(identity)
        )
        self.acting = False
        self.finish = asyncio.Event()
        self.task = asyncio.ensure_future(self.election.run(self.act))

    async def act(self):
        self.acting = True
        try:
            await self.finish.wait()
        finally:
            self.acting = False

    async def stop(self):
        self.task.cancel()
        await asyncio.gather(self.task, return_exceptions=True)


@asynccontextmanager
async def election(server):
    clock = VirtualClock()
    candidates = []

    def candidate(identity):
        candidates.append(Candidate(server, clock, identity))
        return candidates[-1]

    yield candidate, clock
    for one in candidates:
        await one.stop()


async def test_the_first_leads_and_renews(server):
    async with election(server) as (candidate, clock):
        one = candidate("one")
        await clock.advance(60)
        assert one.acting and one.election.leading
        spec = server.objects[LEASE]["spec"]
        assert spec["holderIdentity"] == "one"
        assert (spec["leaseDurationSeconds"], spec["leaseTransitions"]) == (15, 0)
        assert spec["acquireTime"] == "2027-01-15T08:00:00.000000Z"
        assert spec["renewTime"] == "2027-01-15T08:01:00.000000Z"


async def test_the_second_stands_by(server):
    async with election(server) as (candidate, clock):
        candidate("one")
        await clock.settle()
        two = candidate("two")
        await clock.advance(300)
        assert not two.acting


async def test_released_lease_is_acquired_immediately(server):
    async with election(server) as (candidate, clock):
        one = candidate("one")
        await clock.settle()
        two = candidate("two")
        await clock.advance(10)
        await one.stop()
        assert not one.acting
        assert server.objects[LEASE]["spec"]["holderIdentity"] == ""
        await clock.advance(5)
        assert two.acting
        assert server.objects[LEASE]["spec"]["leaseTransitions"] == 1


async def test_a_holder_that_died_is_replaced_after_the_lease_ran_out(server):
    async with election(server) as (candidate, clock):
        one = candidate("one")
        await clock.advance(10)
        one.election._client = None  # so that it cannot give the lease back
        one.task.cancel()
        two = candidate("two")
        await clock.advance(14)
        assert not two.acting
        await clock.advance(6)
        assert two.acting


async def test_leader_that_cannot_renew_stops_before_another_starts(server):
    async with election(server) as (candidate, clock):
        one = candidate("one")
        await clock.advance(10)
        two = candidate("two")
        cut = CutOff()
        one.election._client = cut
        both = False
        for _ in range(60):
            await clock.advance(0.5)
            both = both or (one.acting and two.acting)
        assert not both
        assert two.acting
        with pytest.raises(LeadershipLost, match="kube-system/controllers"):
            await one.task


class CutOff:
    async def get(self, *_, **__):
        raise Disconnected("no route")

    create = update = get


async def test_hung_api_server_causes_loss_of_leadership(server):
    async with election(server) as (candidate, clock):
        one = candidate("one")
        await clock.advance(10)

        async def hang(*_, **__):
            await asyncio.get_running_loop().create_future()

        server.get = hang
        await clock.advance(9)
        assert one.acting
        await clock.advance(3)
        assert not one.acting
        with pytest.raises(LeadershipLost):
            await one.task


async def test_a_short_outage_changes_nothing(server):
    async with election(server) as (candidate, clock):
        one = candidate("one")
        await clock.advance(10)
        server.fail = [Disconnected("restarting")] * 3
        await clock.advance(30)
        assert one.acting


async def test_finished_work_releases_the_lease(server):
    async with election(server) as (candidate, clock):
        one = candidate("one")
        await clock.settle()
        one.finish.set()
        await clock.settle()
        assert one.task.done() and one.task.result() is None
        assert server.objects[LEASE]["spec"]["holderIdentity"] == ""


async def test_of_two_that_start_together_one_leads(server):
    async with election(server) as (candidate, clock):
        one, two = candidate("one"), candidate("two")
        await clock.advance(30)
        assert one.acting != two.acting


@pytest.mark.parametrize("timing", [(10, 10.0, 2.0), (15, 2.0, 2.0), (15, 10.0, 0.0)])
def test_timing_that_allows_two_leaders_is_rejected(timing):
    with pytest.raises(ValueError, match="duration > renew > retry"):
        LeaseTiming(*timing)


@pytest.mark.parametrize("is_alive", [True, False])
async def test_a_candidate_that_does_not_wait_replaces_only_a_dead_holder(is_alive):
    clock, lead = VirtualClock(), AsyncMock()

    async def get(*_):
        return {"spec": {"holderIdentity": "other", "leaseDurationSeconds": 15, "renewTime": is_alive and clock.now()}}

    client = Mock(get=get, update=AsyncMock(side_effect=lambda _, lease: lease))
    task = asyncio.create_task(LeaderElection(client, clock, name="lock", identity="me").run(lead, waits=False))
    await clock.advance(14.9)
    assert task.done() is is_alive
    await clock.advance(5)
    assert lead.called is not is_alive
    if is_alive:
        assert task.exception().holder == "other"
    else:
        taken, released = (each.args[1]["spec"] for each in client.update.call_args_list)
        assert (taken["holderIdentity"], taken["leaseTransitions"], taken["acquireTime"]) == (
            "me",
            1,
            taken["renewTime"],
        )
        assert (released["holderIdentity"], released["leaseDurationSeconds"]) == ("", 1)


async def test_each_change_of_the_holder_is_counted_and_a_release_has_its_time(server):
    async with election(server) as (candidate, clock):
        for transitions, name in enumerate("abc"):
            leader = candidate(name)
            await clock.advance(1)
            assert server.objects[LEASE]["spec"]["leaseTransitions"] == transitions
            await leader.stop()
        assert server.objects[LEASE]["spec"]["renewTime"] == "2027-01-15T08:00:03.000000Z"
