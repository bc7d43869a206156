"""The choice of an API server for a joined machine, in virtual time, with servers that a test stops and freezes."""

import asyncio
import random
from collections.abc import Sequence
from contextlib import asynccontextmanager

import pytest

from kajitori.api.errors import ServiceUnavailable
from kajitori.cluster.api_balancer.balancer import LEARN_S, ApiBalancer
from kajitori.cluster.api_balancer.choice import REMEMBERED_MAX, rebalanced, remembered
from kajitori.cluster.datadir.known_servers import RESPONSE_S
from kajitori.kit.clock import VirtualClock

A, B, C = "192.0.2.1:6443", "192.0.2.2:6443", "192.0.2.3:6443"
OWN = "127.0.0.1:6443"


class Cluster:
    """Servers by their state: `delay_s` until one responds, which is endless for a frozen one."""

    def __init__(self, clock: VirtualClock) -> None:
        self.clock = clock
        self.ill: set[str] = set()
        self.frozen: set[str] = set()
        self.delays_s: dict[str, float] = {}
        self.names: Sequence[str] = ()
        self.asked: list[str] = []
        self.servers: set[str] = set()
        self.left: list[tuple[float, str]] = []
        self.saved: list[Sequence[str]] = []

    async def is_ready(self, server: str) -> bool:
        self.asked.append(server)
        if server in self.frozen:
            await self.clock.sleep(RESPONSE_S)
            return False
        await self.clock.sleep(self.delays_s.get(server, 0.001))
        return server not in self.ill

    async def listed(self, server: str) -> Sequence[str]:
        if server in self.ill:
            raise ServiceUnavailable("no store")
        return self.names

    def leave(self, server: str) -> None:
        self.left.append((self.clock.monotonic(), server))
        self.servers.discard(server)


@pytest.fixture
def clock() -> VirtualClock:
    return VirtualClock()


@pytest.fixture
def cluster(clock: VirtualClock) -> Cluster:
    return Cluster(clock)


@asynccontextmanager
async def running(cluster: Cluster, own: str, known: Sequence[str], alias: str = ""):
    switch = ApiBalancer(own, known, cluster, cluster.clock, cluster.saved.append, alias=alias, rng=random.Random(1))
    tasks = [asyncio.ensure_future(loop) for loop in (switch.watch_over(cluster), switch.learn())]
    try:
        yield switch
        assert not any(task.done() for task in tasks)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


async def test_local_server_is_preferred_then_the_fastest(clock: VirtualClock, cluster: Cluster) -> None:
    cluster.delays_s = {OWN: 0.5, A: 0.2, B: 0.1}
    async with running(cluster, OWN, (A, B)) as switch:
        await clock.advance(1)
        assert await switch.choose() == OWN
    async with running(cluster, "", (A, B)) as switch:
        await clock.advance(1)
        assert await switch.choose() == B


@pytest.mark.parametrize("state", ["ill", "frozen"])
async def test_unhealthy_server_is_abandoned_within_three_seconds(
    clock: VirtualClock, cluster: Cluster, state: str
) -> None:
    async with running(cluster, "", (A,)) as switch:
        await clock.advance(1.05)
        assert await switch.choose() == A
        cluster.servers = {A}
        cluster.names = (A, B)
        await clock.advance(10)
        getattr(cluster, state).add(A)
        since_s = clock.monotonic()
        await clock.advance(4)
        [(left_s, server)] = cluster.left
        assert server == A
        assert left_s - since_s <= 3.0
        assert await switch.choose() == B


async def test_lost_connection_triggers_an_immediate_health_check(clock: VirtualClock, cluster: Cluster) -> None:
    async with running(cluster, "", (A, B)) as switch:
        await clock.advance(0.5)
        first = await switch.choose()
        cluster.ill.add(first)
        switch.lost(first)
        await clock.advance(0.2)
        assert await switch.choose() == ({A, B} - {first}).pop()


async def test_only_server_keeps_its_connections_while_unresponsive(clock: VirtualClock, cluster: Cluster) -> None:
    async with running(cluster, "", (A, B)) as switch:
        await clock.advance(0.5)
        cluster.servers = {A, B}
        cluster.frozen = {A, B}
        await clock.advance(60)
        assert cluster.left == []
        cluster.frozen = {A}
        await clock.advance(5)
        assert [server for _, server in cluster.left] == [A]
        assert await switch.choose() == B


async def test_a_new_connection_waits_for_the_first_server(clock: VirtualClock, cluster: Cluster) -> None:
    cluster.ill = {A}
    async with running(cluster, "", (A,)) as switch:
        waiting = asyncio.ensure_future(switch.choose())
        await clock.advance(30)
        assert not waiting.done()
        cluster.ill.clear()
        await clock.advance(2)
        assert waiting.result() == A


async def test_recovered_local_server_gets_new_connections(clock: VirtualClock, cluster: Cluster) -> None:
    cluster.names = (A, B)
    cluster.ill = {OWN}
    async with running(cluster, OWN, (A, B), alias=A) as switch:
        await clock.advance(1)
        assert await switch.choose() == B
        cluster.servers = {B}
        cluster.ill.clear()
        await clock.advance(2 * LEARN_S)
        assert await switch.choose() == OWN
        assert cluster.left == []
    assert A not in cluster.asked  # it is the own one


async def test_servers_are_learned_from_their_leases_and_remembered(clock: VirtualClock, cluster: Cluster) -> None:
    cluster.names = (B, C)
    async with running(cluster, "", (A,)):
        await clock.advance(2 * LEARN_S)
    assert cluster.saved == [(B, C, A)]


@pytest.mark.parametrize(("listed_at_s", "notice_s"), [(0, 0.5), (100, 6)])
async def test_a_worker_survives_its_only_known_server_soon_after_another_is_listed(
    clock, cluster, listed_at_s, notice_s
):
    cluster.names = (A,)
    async with running(cluster, "", (A,)) as switch:
        await clock.advance(listed_at_s)
        cluster.names = (A, B)
        await clock.advance(notice_s)
        cluster.ill.add(A)
        await clock.advance(3)
        assert await switch.choose() == B


def test_stopped_servers_are_listed_last_and_expire() -> None:
    assert remembered((B,), (A, B)) == (B, A)
    assert remembered((), (A, B)) == (A, B)
    many = tuple(f"192.0.2.{number}:6443" for number in range(1, 40))
    assert remembered((A,), many) == many[:REMEMBERED_MAX]


def test_new_server_gets_its_share_of_machines() -> None:
    rng = random.Random(7)
    machines = [rebalanced((A, B)[number % 2], "", (A, B, C), (A, B), rng) for number in range(3000)]
    assert [round(machines.count(server), -2) for server in (A, B, C)] == [1000, 1000, 1000]
    assert {rebalanced(A, "", (A, B, C), (A, B, C), rng) for _ in range(100)} == {A}
    assert rebalanced(A, "", (), (A, B), rng) == A


@pytest.mark.parametrize("stalls_s", [2.2, 3.0, 5.0])
async def test_slow_shared_datastore_causes_no_failover(clock: VirtualClock, cluster: Cluster, stalls_s: float) -> None:
    async def is_ready(server: str) -> bool:
        """The store stalls at the beginning of every seven seconds, and servers wait two seconds for it."""
        left_s = max(stalls_s - clock.monotonic() % 7, 0.01)
        await clock.sleep(min(left_s, 2.0))
        return left_s <= 2.0

    async with running(cluster, "", (A, B, C)) as switch:
        await clock.advance(1)
        cluster.servers = {await switch.choose()}
        cluster.is_ready = is_ready  # type: ignore[method-assign]
        await clock.advance(300)
        assert cluster.left == []


async def test_failing_server_is_abandoned_even_for_a_slow_one(clock: VirtualClock, cluster: Cluster) -> None:
    cluster.delays_s = {B: 1.5}
    async with running(cluster, "", (A, B)) as switch:
        await clock.advance(1)
        cluster.frozen, cluster.servers = {A}, {A}
        await clock.advance(20)
        assert ([server for _, server in cluster.left], await switch.choose()) == ([A], B)
