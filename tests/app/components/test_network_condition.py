"""A Node's condition names failures in its network, and is absent without any."""

import asyncio

import pytest

from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object, condition_of
from kajitori.app.components.network_condition import PROBLEM, NetworkCondition
from tools.harness.fakes.cluster import ControlPlane


async def test_condition_is_set_on_a_problem_and_cleared_on_recovery() -> None:
    async with ControlPlane() as plane:
        await plane.add({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "one"}})
        failing: dict[str, str] = {}
        condition = NetworkCondition(plane.client, "one", failing, plane.clock)
        task = asyncio.ensure_future(condition.run())

        async def found() -> Object | None:
            await plane.virtual.advance(10)
            return condition_of(await plane.client.get(NODE, "one"), PROBLEM)

        assert await found() is None
        failing["the Ingress"] = "port 80 is taken"
        condition.changed()
        reported = await found()
        assert reported is not None
        assert (reported["status"], reported["message"]) == ("True", "the Ingress: port 80 is taken")
        failing.clear()
        condition.changed()
        reported = await found()
        assert reported is not None
        assert reported["status"] == "False"
        task.cancel()


async def test_missing_node_is_polled_only_while_something_fails(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO")
    async with ControlPlane() as plane:
        failing: dict[str, str] = {}
        condition = NetworkCondition(plane.client, "one", failing, plane.clock)
        task = asyncio.ensure_future(condition.run())
        await plane.virtual.advance(30)
        assert "not found" not in caplog.text
        failing["the Ingress"] = "port 80 is taken"
        condition.changed()
        await plane.virtual.advance(30)
        assert "not found" in caplog.text
        await plane.add({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "one"}})
        await plane.virtual.advance(120)
        assert condition_of(await plane.client.get(NODE, "one"), PROBLEM)
        task.cancel()
