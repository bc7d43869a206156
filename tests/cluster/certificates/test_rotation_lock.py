"""One server at a time replaces the CAs, and another one learns which one."""

import asyncio

import pytest

from kajitori.api.kinds.coordination import LEASE
from kajitori.client.leader import LeaderElection, LeadershipLost
from kajitori.cluster.certificates.rotation_lock import LEASE_NAME, TIMING, alone
from kajitori.kit.clock import VirtualClock
from kajitori.kit.errors import CommandError
from tests.support.doubles import stub
from tools.harness.fakes.cluster import ControlPlane


async def test_second_server_gets_the_lock_holders_name() -> None:
    clock, done = VirtualClock(), []

    async with ControlPlane(clock) as plane:
        finish = asyncio.Event()

        async def rotate() -> None:
            await finish.wait()
            done.append("a1")

        first = asyncio.ensure_future(alone(plane.client, clock, "a1", rotate))
        await clock.advance(1)
        second = asyncio.ensure_future(alone(plane.client, clock, "a2", rotate))
        await clock.advance(4 * TIMING.retry_s)
        with pytest.raises(CommandError, match="in progress on a1, pid"):
            await second
        finish.set()
        await first
        assert (await plane.client.get(LEASE, LEASE_NAME, "kube-system"))["spec"]["holderIdentity"] == ""
    assert done == ["a1"]


async def test_lock_of_a_killed_command_expires() -> None:
    clock, done = VirtualClock(), []

    async with ControlPlane(clock) as plane:
        spec = {"holderIdentity": "a1, pid 7", "leaseDurationSeconds": TIMING.duration_s}
        await plane.client.create(LEASE, {"metadata": {"name": LEASE_NAME, "namespace": "kube-system"}, "spec": spec})

        async def rotate() -> None:
            done.append("a2")

        second = asyncio.ensure_future(alone(plane.client, clock, "a2", rotate))
        await clock.advance(TIMING.duration_s - 1)
        assert not done
        await clock.advance(1 + 3 * TIMING.retry_s)
        await second
    assert done == ["a2"]


async def test_a_rotation_that_loses_the_lease_can_be_resumed(monkeypatch) -> None:
    stub(monkeypatch, LeaderElection, "run", effect=LeadershipLost("lost"))
    with pytest.raises(CommandError, match="lost; run this again"):
        await alone(None, VirtualClock(), "a1", None)
