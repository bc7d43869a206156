"""A component of the node's network that fails does not affect other components."""

import asyncio
import itertools

import pytest

from kajitori.app.components.isolation import FAILURES_MAX, Components
from kajitori.kit.clock import VirtualClock
from kajitori.kit.duty import Problems
from kajitori.network.errors import AddressTaken


@pytest.fixture
def clock():
    return VirtualClock()


@pytest.fixture
def reported():
    return []


@pytest.fixture
def problems():
    return Problems()


@pytest.fixture
async def components(clock, problems, reported):
    return Components(clock, problems, lambda name, why: reported.append(f"{name}: {why}"))


@pytest.mark.parametrize("failure", [TypeError("encrypted"), OSError(28, "No space left on device"), None])
async def test_failed_service_restarts_with_backoff(
    components, problems, clock, reported, failure: Exception | None
) -> None:
    starts: list[float] = []

    async def part() -> None:
        starts.append(clock.monotonic())
        if failure:
            raise failure

    task = asyncio.ensure_future(components.keep("the Ingress", part))
    await clock.advance(600)
    pauses = [later - earlier for earlier, later in itertools.pairwise(starts)]
    assert pauses[:4] == [0.5, 1.0, 2.0, 4.0]
    assert pauses == sorted(pauses)
    assert pauses[-1] == 60
    assert not task.done()
    assert "the Ingress" in problems.reasons
    assert len(reported) == len(starts)
    task.cancel()


async def test_recovered_service_is_healthy_and_resets_its_backoff(components, problems, clock, reported) -> None:
    lives = iter([0.0, 0.0, 100.0, 0.0, 1000.0])
    starts: list[float] = []

    async def part() -> None:
        starts.append(clock.monotonic())
        await clock.sleep(next(lives))
        raise RuntimeError("gone")

    task = asyncio.ensure_future(components.keep("the name server", part))
    await clock.advance(90)
    assert problems.reasons == {}
    await clock.advance(20)
    assert "the name server" in problems.reasons
    assert starts[3] - starts[2] == 100.5
    task.cancel()


async def test_node_readiness_waits_for_services_except_one_that_keeps_failing(components, clock, reported) -> None:
    async def taken() -> None:
        raise AddressTaken("cluster DNS", "10.89.0.1", 53, "Address already in use")

    never, ready = asyncio.Event(), asyncio.Event()
    keeping = asyncio.ensure_future(components.keep("the name server", taken))
    given_up = asyncio.ensure_future(components.settled("the name server", never))
    waiting = asyncio.ensure_future(components.settled("the proxy", ready))
    await clock.advance(1)
    assert not given_up.done()
    await clock.advance(10)
    assert given_up.done()
    assert not waiting.done()
    ready.set()
    await clock.settle()
    assert waiting.done()
    assert len(reported) >= FAILURES_MAX
    assert "ss -lnp" in reported[0]
    keeping.cancel()
