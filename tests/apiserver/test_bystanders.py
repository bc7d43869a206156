"""One namespace or user holds only a part of the seats and of the threads."""

import asyncio
import threading
from collections import Counter

import pytest

from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.apiserver.admission.evaluation_context import CostlyExpressions
from kajitori.apiserver.bootstrap.flowcontrol import flow_control
from kajitori.apiserver.offload import LARGE_BYTES, NAMESPACE, Offloader
from kajitori.apiserver.requests.interfaces import User
from tests.support.apiserver.silent_admission import SilentIn
from tools.harness.fakes.cluster import ControlPlane


async def test_writes_that_wait_for_admission_take_a_third_of_the_seats():
    async with ControlPlane() as plane:
        for resource, obj in flow_control():
            await plane.client.create(resource, obj)
        await plane.settle()
        silent, client = SilentIn(plane, "a"), plane.client_of(User("system:kube-scheduler", ("system:authenticated",)))

        def create(namespace):
            return asyncio.ensure_future(client.create(CONFIG_MAP, {"metadata": {"generateName": "a"}}, namespace))

        flood = [create("a") for _ in range(610)]
        await plane.virtual.advance(3)
        bystander = create("b")
        await plane.settle()
        assert bystander.result() and silent.calls == 200 and sum(each.done() for each in flood) == 10
        await plane.virtual.advance(13)
        silent.responds.set()
        results = await asyncio.gather(*flood, return_exceptions=True)
        assert Counter(type(each).__name__ for each in results) == {"dict": 200, "TooManyRequests": 410}
        assert await create("a")


@pytest.mark.parametrize("slow_namespaces", [1, 3, 50])
async def test_an_operator_writes_its_lease_while_its_other_writes_wait_for_admission(slow_namespaces):
    async with ControlPlane() as plane:
        for resource, obj in flow_control():
            await plane.client.create(resource, obj)
        await plane.settle()
        webhooks = [SilentIn(plane, f"slow-{number}") for number in range(slow_namespaces)]
        groups = ("system:serviceaccounts", "system:authenticated")
        operator = plane.client_of(User("system:serviceaccount:own:operator", groups))
        new = {"metadata": {"generateName": "a"}}
        flood = asyncio.gather(*(operator.create(CONFIG_MAP, new, f"slow-{n % slow_namespaces}") for n in range(400)))
        await plane.virtual.advance(3)
        lease = asyncio.ensure_future(operator.create(LEASE, new, "own"))
        await plane.settle()
        assert lease.result()
        assert 200 <= sum(each.calls for each in webhooks) < 250
        for each in webhooks:
            each.responds.set()
        assert all(await flood)


async def test_a_namespace_evaluates_one_costly_expression_at_a_time():
    costly, may_end, begun = CostlyExpressions(), threading.Event(), []

    def evaluate():
        begun.append("a")
        return may_end.wait(60)

    flood = asyncio.gather(*(costly.run("a", "x", evaluate) for _ in range(40)))
    await asyncio.sleep(0)
    assert await costly.run("b", "x", lambda: len(begun)) <= 1
    assert costly.has("a", "x") and not costly.has("b", "x")
    may_end.set()
    assert all(await flood) and not costly.has("a", "x")


async def test_namespaces_take_turns_with_large_documents():
    offloader, order, are_queued = Offloader(), [], threading.Event()

    def work(namespace):
        are_queued.wait()
        order.append(namespace)

    async def request(namespace):
        NAMESPACE.set(namespace)
        await offloader.run(LARGE_BYTES + 1, work, namespace)

    requests = asyncio.gather(*map(request, "aaaab"))
    await asyncio.sleep(0)
    are_queued.set()
    await requests
    offloader.close()
    assert "".join(order) == "abaaa"
