"""The seats of a server with several workers, which run in one event loop here."""

import asyncio
from collections import Counter

import pytest

from kajitori.api.errors import TooManyRequests
from kajitori.apiserver import shared_seats
from kajitori.apiserver.bootstrap.flowcontrol import flow_control
from kajitori.apiserver.flow.control import POLL_S, FlowControl
from kajitori.apiserver.requests.interfaces import ANONYMOUS, Attributes, User
from kajitori.apiserver.worker_group import WorkerGroup, shared_memory
from kajitori.kit import shared_numbers
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects

ANYONE = Attributes(ANONYMOUS, "get", path="/x")
TENANT = Attributes(User("ann", ("system:authenticated",)), "get", path="/x")
NODE = Attributes(User("system:node:n1", ("system:nodes", "system:authenticated")), "get", path="/x")


class Server:
    """Without `defaults`, catch-all has all seats, and no queues."""

    def __init__(self, workers, total, defaults=False):
        self.clock, memory, objects = VirtualClock(), shared_memory(workers), FakeObjects()
        self.worker_group = [WorkerGroup(number + 1, "", memory, None, self.clock) for number in range(workers)]
        self.workers = [FlowControl(self.clock, total, worker_group=each) for each in self.worker_group]
        for resource, obj in flow_control() if defaults else ():
            objects.put(resource, obj)
        for worker in self.workers:
            worker.start(objects)
        self.done, self.peak = Counter(), 0

    def take(self, number, count, asked=ANYONE, width=1):
        """How many of `count` requests get a seat at once."""
        worker = self.workers[number]
        return sum(worker.enter(worker.flow_of(asked), width, False) for _ in range(count))

    def leave(self, number, asked=ANYONE):
        worker = self.workers[number]
        worker.leave(worker.flow_of(asked), 1, False, None)

    async def client(self, number, asked, width=1):
        worker = self.workers[number]
        flow = worker.flow_of(asked)
        while True:
            try:
                waited = None if worker.enter(flow, width, False) else await worker.wait(flow, width, False)
            except TooManyRequests:
                await self.clock.sleep(0.1)
                continue
            try:
                in_use = sum(level.in_use for each in self.workers for level in each.configuration.levels.values())
                self.peak = max(self.peak, in_use)
                await self.clock.sleep(0.1)
            finally:
                worker.leave(flow, width, False, waited)
            self.done[number, asked.user.name] += 1

    def play(self, duration_s, clients):
        async def main():
            tasks = [asyncio.create_task(self.client(*each)) for each in clients]
            await self.clock.advance(duration_s)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            await self.clock.advance(2 * POLL_S)

        asyncio.run(main())


@pytest.mark.parametrize("workers", [2, 3, 32])
@pytest.mark.parametrize("total", [1, 2, 13, 600])
def test_the_workers_together_have_exactly_the_seats_of_the_level(workers, total):
    server = Server(workers, total)
    taken = [server.take(number, total + 1) for number in range(workers)]
    assert sum(taken) == total
    assert taken[0] >= total * 3 / 4, "one connection is not limited to its worker's share"


def test_a_returned_seat_is_free_for_another_worker_at_once():
    server = Server(3, 1)
    for number in (0, 1, 2, 0):
        assert [server.take(each, 1) for each in (number, 0, 1, 2)] == [1, 0, 0, 0]
        server.leave(number)


def test_a_request_that_is_wider_than_its_level_runs_alone():
    server = Server(2, 2)
    assert [server.take(0, 1), server.take(1, 1, width=5)] == [1, 0]
    server.leave(0)
    assert [server.take(1, 1, width=5), server.take(0, 1)] == [1, 0]


def test_seats_of_an_exited_worker_are_released():
    server = Server(3, 4)
    assert [server.take(0, 1), server.take(1, 4), server.take(2, 4)] == [1, 3, 0]
    server.worker_group[0].seats.clear(1)
    assert server.take(2, 4) == 3


def test_reserved_seats_need_no_lock():
    server = Server(4, 600, defaults=True)
    server.worker_group[0].seats.lock = None
    assert server.take(0, 3, TENANT) == 3
    server.leave(0, TENANT)


def test_a_flood_on_one_worker_does_not_keep_a_single_seat_from_the_others():
    server = Server(3, 1, defaults=True)
    server.play(3.1, [*[(0, TENANT)] * 10, (1, TENANT), (2, TENANT)])
    assert server.peak == 1
    assert list(server.done.values()) == [11, 10, 9], "the flood had the seat and the first turn"
    assert server.take(2, 2, TENANT) == 1, "no seat and no turn is left behind"


def test_levels_lend_and_take_back_seats_across_workers():
    server = Server(2, 120, defaults=True)
    levels = server.workers[1].configuration.levels
    tenants, nodes = levels["global-default"], levels["system"]
    server.play(1.5, [(0, TENANT)] * 80)
    assert 3 * tenants.seats.nominal < tenants.current().limit == server.peak + tenants.limit < 120
    assert nodes.current().limit < nodes.seats.nominal
    server.play(2.5, [*[(0, TENANT)] * 80, *[(1, NODE, 2)] * 10])
    assert nodes.current().limit >= nodes.seats.nominal


def test_full_table_reuses_only_rows_of_idle_levels(monkeypatch):
    monkeypatch.setattr(shared_seats, "ROWS", 1)
    server = Server(2, 1, defaults=True)
    assert [server.take(0, 1, TENANT), server.take(1, 1, NODE)] == [1, 0]
    server.leave(0, TENANT)
    assert [server.take(1, 1, NODE), server.take(0, 1, TENANT)] == [1, 0]


async def test_a_worker_that_stops_with_the_lock_leaves_the_others_their_reserved_seats(monkeypatch):
    monkeypatch.setattr(shared_numbers, "WAIT_S", 0.0)

    server = Server(2, 600, defaults=True)
    worker = server.workers[0]
    flow = worker.flow_of(NODE)
    with server.worker_group[1].seats.lock:
        assert server.take(0, 600, NODE) == flow.level.limit > 0
        waiting = asyncio.create_task(worker.wait(flow, 1, False))
        await server.clock.advance(2.0)
        assert not waiting.done() and flow.level.current().limit == flow.level.limit
    await server.clock.advance(POLL_S)
    assert waiting.result().width == 1
