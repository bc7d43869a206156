"""A running scheduler notices each change of `obstacles.yaml`, in both directions."""

from pathlib import Path

import pytest

from kajitori.api.kinds.core import POD
from tests.support.changing_inputs import add_objects, changed, describe_change, read_inputs
from tests.support.scheduler.live import running

(*OBJECTS, WEB), CHANGES = read_inputs(Path(__file__).with_name("obstacles.yaml").read_text())
BACKOFF_MAX_S = 10


@pytest.mark.sweep
@pytest.mark.parametrize(("obj", "change"), CHANGES, ids=[describe_change(*each) for each in CHANGES])
async def test_a_pod_waits_exactly_as_long_as_its_obstacle_exists(obj, change):
    async with running() as cluster:

        async def find_node(*added):
            await add_objects(cluster.plane, added)
            await cluster.clock.advance(BACKOFF_MAX_S + 1)
            return (await cluster.placed())["web"]

        assert await find_node(*OBJECTS, WEB) == "a"  # this fills the scheduler's caches
        await cluster.plane.client.delete(POD, "web", "shop", grace_period_s=0)
        async with changed(cluster.plane, obj, change):
            await cluster.clock.advance(1)
            assert await find_node(WEB) == ""
        assert await find_node() == "a"
