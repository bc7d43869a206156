"""The CPU usage of a script does not depend on the speed of the learner's device."""

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.learn.shell.pace import Pace


@pytest.mark.parametrize(("gap_s", "cores"), [(0.1, 1), (1, 0)], ids=["slow device", "probe every second"])
async def test_steps_that_never_use_up_the_burst(gap_s, cores):
    pace = Pace(clock := VirtualClock(), 0.02)
    for _ in range(400):
        await clock.advance(gap_s)
        await pace.step()
    assert pace.cores() == pytest.approx(cores, abs=0.02)
