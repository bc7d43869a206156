"""A test cluster that cannot start says why."""

import asyncio
from types import SimpleNamespace

import pytest

from kajitori.app.test_cluster import cluster
from kajitori.kit.errors import CommandError
from tests.support.doubles import SkippingClock

NEVER_READY = SimpleNamespace(ready=asyncio.Event())


async def test_the_exception_of_a_component_ends_the_start():
    (failed := asyncio.get_running_loop().create_future()).set_exception(NotImplementedError("the cause"))
    with pytest.raises(NotImplementedError, match="the cause"):
        await cluster._await_start(NEVER_READY, None, [failed], SkippingClock())


async def test_the_start_has_a_limit(monkeypatch):
    monkeypatch.setattr(cluster, "_POLL_S", 100)
    with pytest.raises(CommandError, match="300 s of waiting for the simulated nodes"):
        await cluster._await_start(NEVER_READY, None, [], SkippingClock())
