"""Queries cannot stall the scheduler, and leave nothing behind."""

import asyncio
from types import SimpleNamespace

import orjson
import pytest

from kajitori.api.errors import TooManyRequests
from kajitori.apiserver.pods.scheduler_relay import TIMEOUT_S, USER_OPEN_MAX, SchedulerRelay
from kajitori.kit.clock import VirtualClock
from kajitori.scheduler.core import SchedulingCore
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.explain.queries import Queries
from kajitori.scheduler.explain.trial import Trial
from kajitori.scheduler.framework import Filter
from tests.scheduler.conftest import make_node, make_pod

NAME = "default-scheduler"
TRIAL = {"scheduler": NAME, "workloads": [{"pod": make_pod(), "replicas": 100}]}


class Slow(Filter):
    """Takes half a second per pod."""

    name = "Slow"

    def __init__(self, clock):
        self.clock = clock

    def filter(self, pod, cluster):
        self.clock.jump_to(self.clock.now() + 0.5)


@pytest.fixture
def core():
    clock = VirtualClock()
    core = SchedulingCore(clock, {NAME: Profile().with_plugins(Slow(clock))})
    core.put_node(make_node("a"))
    return core


@pytest.mark.parametrize(("users", "share"), [(1, 0.1), (50, 0.2)])
def test_continuous_trials_are_limited_to_their_time_share(core, users, share):
    queries, clock = Queries(core), core.clock
    began_s, seconds = clock.now(), 0
    while clock.now() < began_s + 1000:
        seconds += 1
        queries.respond(TRIAL | {"user": str(seconds % users)})
        clock.jump_to(clock.now() + 1)
    assert 1 - seconds / (clock.now() - began_s) == pytest.approx(share, abs=0.01)


def test_a_user_who_has_to_wait_does_not_hold_up_others(core):
    queries, greedy = Queries(core), TRIAL | {"user": "greedy"}
    assert queries.respond(greedy)["workloads"][0]["complete"] is False
    wait_s = queries.respond(greedy)["retryAfterSeconds"]
    assert "record" in queries.respond({"user": "greedy", "uid": "any"})
    core.clock.jump_to(core.clock.now() + wait_s - 1)
    assert queries.respond(greedy)["error"].endswith("try again in 1 s")
    assert "workloads" in queries.respond(TRIAL | {"user": "other"})
    assert "workloads" in queries.respond(greedy)


def test_an_expired_query_takes_no_time(core):
    now_s = core.clock.now()
    assert "expired" in Queries(core).respond(TRIAL | {"expires": now_s - 1})["error"]
    assert core.clock.now() == now_s


def test_a_daemon_set_after_the_limit_is_not_checked(core):
    _, daemons = Trial(core).run([*TRIAL["workloads"], {"pod": make_pod()}])
    assert (daemons["complete"], daemons["fitting"]) == (False, 0)


def test_trial_undoes_a_partly_failed_attempt(core):
    def fail(_row, pod, sign):
        if sign > 0 and pod.name == "p-1":
            raise ValueError("broken")

    core.cluster.nodes.on_pod(fail)
    (result,) = Trial(core).run([{"pod": make_pod(cpu="1"), "replicas": 3}])
    assert (result["fitting"], result["firstUnschedulable"]["result"]) == (1, "error")
    assert not any(core.cluster.nodes.pods) and not core.cluster.nodes.requested_of("cpu").any()


async def test_the_api_server_limits_the_open_queries_of_each_user():
    clock, sent = VirtualClock(), []
    relay = SchedulerRelay(SimpleNamespace(has_other_writers=False), clock)
    relay.connect([NAME]).start(SimpleNamespace(writable=True, write=lambda line: sent.append(orjson.loads(line))))
    about_pod = {"scheduler": NAME, "uid": "any"}
    asked = [(TRIAL, "a"), (TRIAL, "b"), *[(about_pod, "a")] * USER_OPEN_MAX]
    tasks = [asyncio.create_task(relay.ask(*each)) for each in asked]
    await clock.settle()
    for question, what in ((TRIAL, "a trial"), (about_pod, "8 queries")):
        with pytest.raises(TooManyRequests, match=f"'a' already has {what} waiting"):
            await relay.ask(question, "a")
    first = sent[0]["object"]
    assert (first["spec"]["user"], first["spec"]["expires"]) == ("a", clock.now() + TIMEOUT_S)
    await relay.responded(first["metadata"]["name"], {"error": "later", "retryAfterSeconds": 7})
    with pytest.raises(TooManyRequests, match="later") as raised:
        await tasks[0]
    assert raised.value.details["retryAfterSeconds"] == 7
    tasks.append(asyncio.create_task(relay.ask(TRIAL, "a")))
    await clock.settle()
    assert len(sent) == len(asked) + 1
