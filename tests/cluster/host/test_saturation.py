"""`status` names the API server's processes that use a whole core."""

import asyncio
import os
import time

import pytest

from kajitori.app.commands.status import describe_saturation, find_saturated
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.clock import VirtualClock
from kajitori.kit.system.processes import cpu_time_s


@pytest.mark.parametrize(
    ("cpu_after", "is_saturated", "seconds"),
    [
        (lambda s: 0.01 * s, False, 0.1),
        (lambda s: min(s, 0.3), False, 1.1),
        (lambda s: 0.7 * s, False, 1.1),
        (lambda s: 0.95 * s, True, 1.1),
    ],
    ids=["idle", "a burst", "busy", "saturated"],
)
async def test_only_sustained_use_of_a_whole_core_counts(cpu_after, is_saturated, seconds):
    clock = VirtualClock()
    began_s = clock.monotonic()

    def read(pid):
        return 500 + (cpu_after(clock.monotonic() - began_s) if pid == 1 else 0)

    found = asyncio.ensure_future(find_saturated({"apiserver-1": 1, "apiserver-2": 2}, clock, read))
    await clock.advance(seconds + 0.01)
    assert found.result() == (["apiserver-1"] if is_saturated else [])


def test_the_remedy_is_one_that_the_cluster_accepts():
    assert describe_saturation([], ClusterRecord()) == ""
    assert "restart --apiserver-processes 2`" in describe_saturation(["apiserver"], ClusterRecord())
    assert "--apiserver-processes 4`" in describe_saturation(["apiserver-2"], ClusterRecord(apiserver_processes=3))
    assert "restart" not in describe_saturation(["apiserver"], ClusterRecord(store="memory"))


def test_cpu_time_is_that_of_the_process():
    before_s = time.process_time()
    assert before_s - 0.05 <= cpu_time_s(os.getpid()) <= time.process_time() + 0.05
    assert cpu_time_s(2**22 + 1) == 0
