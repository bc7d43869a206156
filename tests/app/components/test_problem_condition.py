"""A Node's condition names failures in its network, and is absent without any."""

import asyncio

import pytest

from kajitori.api.kinds.core import NODE
from kajitori.api.meta import Object, condition_of
from kajitori.api.objects.node_problems import NETWORK_PROBLEM as PROBLEM
from kajitori.app.components.problem_condition import ProblemCondition
from tools.harness.fakes.cluster import ControlPlane


async def test_condition_is_set_on_a_problem_and_cleared_on_recovery() -> None:
    async with ControlPlane() as plane:
        await plane.add({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "one"}})
        condition = ProblemCondition(PROBLEM, plane.client, "one", plane.clock)
        task = asyncio.ensure_future(condition.run())

        async def found() -> Object | None:
            await plane.virtual.advance(10)
            return condition_of(await plane.client.get(NODE, "one"), PROBLEM)

        assert await found() is None
        condition.problems.report("the Ingress", "port 80 is taken")
        reported = await found()
        assert reported is not None
        assert (reported["status"], reported["message"]) == ("True", "the Ingress: port 80 is taken")
        condition.problems.clear("the Ingress")
        reported = await found()
        assert reported is not None
        assert reported["status"] == "False"
        task.cancel()


async def test_missing_node_is_polled_only_while_something_fails(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO")
    async with ControlPlane() as plane:
        condition = ProblemCondition(PROBLEM, plane.client, "one", plane.clock)
        task = asyncio.ensure_future(condition.run())
        await plane.virtual.advance(30)
        assert "not found" not in caplog.text
        condition.problems.report("the Ingress", "port 80 is taken")
        await plane.virtual.advance(30)
        assert "not found" in caplog.text
        await plane.add({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "one"}})
        await plane.virtual.advance(120)
        assert condition_of(await plane.client.get(NODE, "one"), PROBLEM)
        task.cancel()
