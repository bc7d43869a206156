"""The supervisor takes over processes that run already. They are mocks, and get no real signal."""

import asyncio
import re
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.host.processes import Component
from kajitori.cluster.supervisor import supervise
from kajitori.cluster.supervisor.supervise import StartLimits, Supervisor
from kajitori.kit.clock import VirtualClock
from tests.support.doubles import stub, write_files


@pytest.fixture
def supervisor(tmp_path, monkeypatch):
    for name in ("keep_outputs_small", "keep_reserve", "schedule_backups"):
        stub(monkeypatch, supervise, name)
    stub(monkeypatch, supervise, "RenewalScheduler", AsyncMock())
    stub(monkeypatch, supervise, "components_of", (Component("a", ("apiserver",)),))
    return Supervisor(Layout(tmp_path), ClusterRecord(), Mock(), StartLimits(frozenset("a"), deaths_max=1))


async def test_a_component_that_cannot_start_fails_the_start_with_the_reason(supervisor, monkeypatch):
    stub(monkeypatch, supervise, "start_component", effect=OSError("no memory"))
    await supervisor.run()
    assert re.search("could not be started: .*no memory", supervisor.failure)


@pytest.mark.parametrize("is_started_again", [True, False])
async def test_a_stopped_process_waits_for_its_start_or_for_the_end(
    supervisor, tmp_path, monkeypatch, is_started_again
):
    request = write_files(tmp_path, {"parts/apiserver@a.stopped": ""}) / "parts/apiserver@a.stopped"
    start, clock = stub(monkeypatch, supervise, "start_component", effect=OSError("no memory")), VirtualClock()
    run = asyncio.create_task(supervisor.run())
    await clock.settle()
    supervisor.follow(ClusterRecord())  # a notice alone starts nothing
    await clock.settle()
    assert start.call_count == 1 and not run.done()
    if is_started_again:
        request.unlink()
        supervisor.follow(ClusterRecord())
    else:
        supervisor.stop()
    await run
    assert start.call_count == 1 + is_started_again and bool(supervisor.failure) == is_started_again


async def test_an_internal_error_is_not_taken_for_a_clean_stop(supervisor, monkeypatch):
    stub(monkeypatch, supervise, "start_component", effect=KeyError("odd"))
    with pytest.raises(KeyError, match="odd"):
        await supervisor.run()
