"""Overload in virtual time: every request holds its seat for a while, and there are more requests than seats."""

import asyncio
from collections import Counter
from contextlib import asynccontextmanager

import pytest

from kajitori.api.errors import TooManyRequests
from kajitori.api.kinds.core import POD
from kajitori.api.kinds.flowcontrol import FLOW_SCHEMA, PRIORITY_LEVEL_CONFIGURATION
from kajitori.apiserver.bootstrap.flowcontrol import flow_control
from kajitori.apiserver.flow.control import WAIT_S_MAX, FlowControl
from kajitori.apiserver.requests.interfaces import Attributes, User
from kajitori.apiserver.requests.query import Query
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects

AUTHENTICATED = "system:authenticated"
NODE = User("system:node:n1", ("system:nodes", AUTHENTICATED))
ADMIN = User("admin", ("system:masters", AUTHENTICATED))
SCHEDULER = User("system:kube-scheduler", (AUTHENTICATED,))


def tenant(name):
    return User(name, (AUTHENTICATED,))


def creating(user, namespace="default"):
    return Attributes(user, "create", "", "v1", "configmaps", "", namespace)


def lease(user, namespace="kube-node-lease"):
    return Attributes(user, "update", "coordination.k8s.io", "v1", "leases", "", namespace)


class LoadedServer:
    def __init__(self, total=60, defaults=True):
        self.clock = VirtualClock()
        self.objects = FakeObjects()
        if defaults:
            for resource, obj in flow_control():
                self.objects.put(
                    resource, {**obj, "metadata": {**obj["metadata"], "uid": f"uid-{obj['metadata']['name']}"}}
                )
        self.flow = FlowControl(self.clock, total)
        self.flow.start(self.objects)
        self.done = Counter()
        self.rejected = Counter()
        self.latest_s = {}

    async def request(self, asked, takes_s=0.1, width=1, label=""):
        label = label or asked.user.name
        began_s = self.clock.monotonic()
        flow = self.flow.flow_of(asked)
        try:
            waited = None if self.flow.enter(flow, width, True) else await self.flow.wait(flow, width, True)
        except TooManyRequests:
            self.rejected[label] += 1
            return
        try:
            await self.clock.sleep(takes_s)
        finally:
            self.flow.leave(flow, width, True, waited)
        self.done[label] += 1
        self.latest_s[label] = max(self.latest_s.get(label, 0.0), self.clock.monotonic() - began_s)

    async def client(self, asked, takes_s=0.1):
        """Sends the next request as soon as the last was served or rejected, whatever the response."""
        while True:
            await self.request(asked, takes_s)
            await self.clock.sleep(0.05)


@asynccontextmanager
async def flow_controlled(**options):
    server = LoadedServer(**options)
    started = []
    server.spawn = lambda coroutine: started.append(asyncio.create_task(coroutine))
    try:
        yield server
    finally:
        for task in started:
            task.cancel()
        await asyncio.gather(*started, return_exceptions=True)
    levels = server.flow.configuration.levels.values()
    assert all(level.in_use == 0 and level.queues.waiting == 0 for level in levels)
    assert server.flow.mutating == 0


async def test_requests_do_not_wait_while_seats_are_free():
    async with flow_controlled() as server:
        flow = server.flow.flow_of(creating(tenant("a")))
        assert flow.headers[0][1] == "uid-global-default" and b"PriorityLevel-UID: uid-global-default\r\n" in flow.lines
        assert server.flow.enter(flow, 1, True) and server.flow.mutating == 1
        server.flow.leave(flow, 1, True, None)
        assert server.flow.flow_of(creating(tenant("a"))) is flow


async def test_one_tenants_load_does_not_delay_nodes_leaders_or_administrators():
    async with flow_controlled() as server:
        for _ in range(400):
            server.spawn(server.client(creating(tenant("elephant"))))
        await server.clock.advance(2)
        for _ in range(5):
            for asked in (lease(NODE), lease(SCHEDULER, "kube-system"), creating(ADMIN)):
                server.spawn(server.request(asked))
            await server.clock.advance(0.5)
        for user in (NODE, SCHEDULER, ADMIN):
            assert server.done[user.name] == 5 and not server.rejected[user.name]
            assert server.latest_s[user.name] <= 0.2 + 1e-6
        assert server.done["elephant"] > 200


async def test_another_tenant_gets_its_share_of_an_overloaded_level():
    async with flow_controlled() as server:
        for _ in range(300):
            server.spawn(server.client(creating(tenant("elephant"))))
        await server.clock.advance(2)
        server.done.clear()
        for _ in range(20):
            server.spawn(server.client(creating(tenant("mouse"))))
        await server.clock.advance(8)
        # In proportion to the number of clients it would be a sixteenth.
        share = server.done["mouse"] / (server.done["mouse"] + server.done["elephant"])
        assert share > 0.25 and not server.rejected["mouse"]


async def test_idle_levels_lend_seats_and_get_them_back():
    async with flow_controlled() as server:
        level = server.flow.configuration.levels["workload-low"]
        account = User("system:serviceaccount:shop:web", ("system:serviceaccounts", AUTHENTICATED))
        for _ in range(200):
            server.spawn(server.client(creating(tenant("elephant"))))
        await server.clock.advance(3)
        busy = server.flow.configuration.levels["global-default"]
        assert busy.in_use > 2 * busy.seats.nominal and level.limit < level.seats.nominal
        for _ in range(60):
            server.spawn(server.client(creating(account)))
        await server.clock.advance(3)
        assert level.in_use >= level.seats.nominal


async def test_request_that_waits_too_long_is_rejected():
    async with flow_controlled() as server:
        for _ in range(60):
            server.spawn(server.request(creating(tenant("slow")), takes_s=60))
        await server.clock.advance(1)
        server.spawn(server.request(creating(tenant("mouse"))))
        await server.clock.advance(WAIT_S_MAX - 0.1)
        assert not server.rejected["mouse"]
        await server.clock.advance(0.2)
        assert server.rejected["mouse"] == 1
        counters = server.flow.schema_counters["global-default", "global-default"]
        assert (
            counters.rejected["time-out"] >= 1
            and counters.waiting == server.flow.configuration.levels["global-default"].queues.waiting
        )
        await server.clock.advance(60)


async def test_full_queue_rejects_immediately_with_retry_after():
    async with flow_controlled() as server:
        for _ in range(400):
            server.spawn(server.request(creating(tenant("flood")), takes_s=1))
        await server.clock.advance(0)
        flow = server.flow.flow_of(creating(tenant("flood")))
        assert flow.level.queues.waiting == 6 * 50 and flow.level.in_use == 400 - 300 - server.rejected["flood"]
        assert flow.counters.rejected == {"queue-full": server.rejected["flood"]}
        with pytest.raises(TooManyRequests) as caught:
            await server.flow.wait(flow, 1, True)
        assert caught.value.message == "Too many requests, please try again later."
        assert caught.value.details == {"retryAfterSeconds": 1}
        await server.clock.advance(60)


async def test_level_without_queues_rejects_excess_requests():
    async with flow_controlled() as server:
        stranger = Attributes(User("odd"), "create", "", "v1", "configmaps", "", "default")
        limit = server.flow.configuration.levels["catch-all"].seats.nominal
        for _ in range(70):
            server.spawn(server.request(stranger, takes_s=1))
        await server.clock.advance(5)
        assert server.flow.flow_of(stranger).level.name == "catch-all"
        assert limit <= server.done["odd"] < 70 and server.done["odd"] + server.rejected["odd"] == 70
        assert server.flow.flow_of(stranger).counters.rejected == {"concurrency-limit": server.rejected["odd"]}


async def test_disconnected_client_is_removed_from_the_queue():
    async with flow_controlled() as server:
        for _ in range(60):
            server.spawn(server.request(creating(tenant("slow")), takes_s=5))
        task = asyncio.create_task(server.request(creating(tenant("gone"))))
        await server.clock.advance(0.1)
        task.cancel()
        await server.clock.advance(12)
        assert server.done["gone"] == 0 and server.done["slow"] == 60


async def test_continued_rejections_double_retry_after():
    async with flow_controlled() as server:
        server.objects.put(
            PRIORITY_LEVEL_CONFIGURATION,
            {
                "metadata": {"name": "none"},
                "spec": {"type": "Limited", "limited": {"nominalConcurrencyShares": 0, "borrowingLimitPercent": 0}},
            },
        )
        rule = {
            "subjects": [{"kind": "User", "user": {"name": "x"}}],
            "resourceRules": [
                {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"], "clusterScope": True}
            ],
        }
        spec = {"matchingPrecedence": 5, "priorityLevelConfiguration": {"name": "none"}, "rules": [rule]}
        server.objects.put(FLOW_SCHEMA, {"metadata": {"name": "x", "uid": "x"}, "spec": spec})
        asked, waits = creating(tenant("x")), []
        server.spawn(server.request(asked, takes_s=100))  # alone, it may run, so none is rejected for ever
        await server.clock.advance(0.5)
        flow = server.flow.flow_of(asked)
        for _ in range(20):
            for _ in range(10):
                with pytest.raises(TooManyRequests) as caught:
                    await server.flow.wait(flow, 1, True)
            waits.append(caught.value.details["retryAfterSeconds"])
            await server.clock.advance(1)
        assert waits[:4] == [1, 2, 2, 4] and max(waits) == 16
        await server.clock.advance(100)


async def test_changed_objects_take_effect_at_once():
    async with flow_controlled() as server:
        asked = creating(tenant("a"))
        assert server.flow.flow_of(asked).level.name == "global-default"
        spec = {
            "matchingPrecedence": 10,
            "priorityLevelConfiguration": {"name": "workload-high"},
            "rules": [{
                "subjects": [{"kind": "User", "user": {"name": "a"}}],
                "resourceRules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"]}],
            }],
        }  # fmt: skip
        server.objects.put(FLOW_SCHEMA, {"metadata": {"name": "mine", "uid": "1"}, "spec": spec})
        assert server.flow.flow_of(asked).level.name == "workload-high"
        dangling = {**spec, "priorityLevelConfiguration": {"name": "nowhere"}}
        server.objects.put(FLOW_SCHEMA, {"metadata": {"name": "mine", "uid": "1"}, "spec": dangling})
        assert server.flow.flow_of(asked).level.name == "global-default"


async def test_without_any_objects_the_mandatory_ones_hold():
    async with flow_controlled(defaults=False) as server:
        assert server.flow.flow_of(creating(ADMIN)).level.exempt
        level = server.flow.flow_of(creating(tenant("a"))).level
        assert (level.name, level.limit) == ("catch-all", 60)


@pytest.mark.parametrize(
    ("objects", "query", "expected"),
    [
        (0, "", 1),
        (100, "", 1),
        (101, "", 2),
        (10_000, "", 8),
        (10_000, "limit=500", 5),
        (10_000, "limit=999999999999999", 8),
        (10_000, "limit=%C2%B2", 8),
        (10_000, "watch=1&resourceVersion=0", 8),
        (10_000, "watch=1&resourceVersion=77", 1),
        (10_000, "watch=1&resourceVersion=77&sendInitialEvents=true", 8),
    ],
)
def test_wide_lists_take_more_seats_but_never_a_whole_level(objects, query, expected):
    flow = FlowControl(VirtualClock(), 600, count_of=lambda resource: objects)
    shop = FakeObjects()
    for resource, obj in flow_control():
        shop.put(resource, obj)
    flow.start(shop)
    assert flow.width_of(flow.flow_of(creating(tenant("a"))), POD, Query(query)) == expected


def test_list_seats_are_released_in_the_next_loop_iteration():
    later = []
    control = FlowControl(VirtualClock(), 10, next_turn=later.append)
    flow = control.flow_of(creating(tenant("a")))
    assert control.enter(flow, 4, False) and control.enter(flow, 6, False)
    control.leave(flow, 4, False, None)
    assert not control.enter(flow, 1, False)
    [give_back] = later
    give_back()
    assert control.enter(flow, 4, False) and not control.enter(flow, 1, False)


def test_a_small_list_also_keeps_its_seat_until_the_next_turn() -> None:
    later = []
    control = FlowControl(VirtualClock(), 1, next_turn=later.append)
    flow = control.flow_of(creating(tenant("a")))
    assert control.enter(flow, 1, False)
    control.leave(flow, 1, False, None, is_list=True)
    assert not control.enter(flow, 1, False)
    later.pop()()
    assert control.enter(flow, 1, False)
