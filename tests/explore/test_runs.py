"""The state of a run, without a cluster."""

import asyncio
from base64 import b64encode

import orjson
import pytest

from kajitori.api.registry import Registry
from kajitori.apiserver.requests.info import request_info
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.response import Response
from kajitori.apiserver.requests.types import Request
from kajitori.app.test_cluster.operator import report_slow_start
from kajitori.explore.runs import logs
from kajitori.explore.runs.activity import SETTLE_S, Activity
from kajitori.explore.runs.gate import Gate
from kajitori.explore.runs.hot_loops import watch_for_hot_loops
from kajitori.explore.runs.injector import SETTLE_MAX_S, Injector
from kajitori.explore.runs.outdated import OutdatedReads
from kajitori.explore.runs.process import DOWNTIME_MAX_S, OperatorProcess
from kajitori.explore.runs.recorder import Recorder
from kajitori.explore.runs.steps import StepHistory
from kajitori.explore.verdict.keys import Key
from kajitori.explore.verdict.loops import Attempt
from kajitori.explore.verdict.plans import Plan
from kajitori.explore.verdict.points import ANY_NAME, Write, parse_point
from kajitori.kit.clock import SystemClock, VirtualClock
from kajitori.storage.interface import Delete, Put
from kajitori.storage.memory import MemoryStorage


@pytest.mark.parametrize(("exits", "age_s", "expected"), [(1, 0, False), (2, 3, True), (9, 3, True), (9, 6, False)])
def test_operator_keeps_exiting_until_it_outlives_its_last_restart(exits, age_s, expected):
    activity = Activity(SystemClock())
    process = OperatorProcess(activity)
    for _ in range(exits):
        process.record_start()
        activity.now_s += 2
        process.record_end(1)
    process.record_start()
    activity.now_s += age_s
    assert process.keeps_exiting() is expected


@pytest.mark.parametrize(
    ("query", "served"),
    [
        ("resourceVersion=0&limit=500", "resourceVersion=7&resourceVersionMatch=Exact"),
        *((query, query) for query in ("", "limit=500", "resourceVersion=9", "watch=1&sendInitialEvents=true")),
    ],
)
def test_only_a_list_that_accepts_any_state_is_outdated(query, served):
    reads = OutdatedReads(Activity(SystemClock()))
    request = Request("GET", "/api/v1/pods", Query(query))
    info = request_info("GET", request.path, request.query)
    reads.rewind(7)
    assert reads.backdate(request, info).query.text == served
    reads.catch_up()
    assert reads.backdate(request, info) is request


@pytest.mark.parametrize(("resource", "is_outdated"), [("secrets", True), ("pods", False)])
def test_one_resource_can_be_outdated_while_the_others_are_current(resource, is_outdated):
    reads = OutdatedReads(Activity(SystemClock()))
    request = Request("GET", f"/api/v1/{resource}", Query("resourceVersion=0"))
    reads.rewind(7, {"secrets"})
    served = reads.backdate(request, request_info("GET", request.path, request.query))
    assert served.query.get("resourceVersion") == ("7" if is_outdated else "0")
    assert reads.backdated_lists.total() == is_outdated


@pytest.mark.parametrize("is_killed", [False, True])
async def test_operator_that_ends_during_its_probe_is_not_ready(is_killed):
    async def probe():
        if is_killed:
            process.record_end(None)
        return ""

    process = OperatorProcess(Activity(SystemClock()))
    process.record_start()
    await process.update_readiness(probe)
    assert process.is_ready is not is_killed


@pytest.mark.parametrize(
    ("fault", "busy_s", "delay_s"), [("stale", 0.5, 0.5 + SETTLE_S), ("stale", 5, SETTLE_MAX_S), ("lose", 0.5, 0)]
)
async def test_only_a_stale_state_waits_for_the_controllers(fault, busy_s, delay_s):
    async def application(_):
        served_s.append(activity.now_s)
        return Response(404)

    served_s = []
    clock = VirtualClock()
    activity = Activity(clock)
    activity.is_starting = False
    point = parse_point(f"{fault}:delete:secrets:db:1")
    injector = Injector(Plan(point), Gate(b"operator"), clock, activity, 1.0, MemoryStorage(), StepHistory())
    respond = injector.around(application)
    request = Request("DELETE", "/api/v1/namespaces/default/secrets/db", certificate=b"operator")
    tasks = [asyncio.create_task(activity.count_time()), asyncio.create_task(respond(request))]
    for _ in range(round(busy_s * 10)):
        await clock.advance(0.1)
        activity.touch()
    await clock.advance(SETTLE_MAX_S)
    tasks[0].cancel()
    assert served_s == [pytest.approx(delay_s, abs=0.11)]


@pytest.mark.parametrize("gives_up", [False, True])
async def test_delayed_write_is_served_at_once_and_the_operator_is_not_idle_before_the_response_is_due(gives_up):
    async def application(request):
        served.append(request.path)
        return Response(200)

    def send(name):
        request = Request("DELETE", f"/api/v1/namespaces/default/secrets/{name}", certificate=b"operator")
        return asyncio.create_task(injector.around(application)(request))

    served = []
    clock = VirtualClock()
    activity = Activity(clock)
    activity.is_starting = False
    point = parse_point("delay:delete:secrets:db:1")
    injector = Injector(Plan(point), Gate(b"operator"), clock, activity, 2.0, MemoryStorage(), StepHistory())
    counting = asyncio.create_task(activity.count_time())
    delayed, other = send("db"), send("other")
    await clock.settle()
    idle = asyncio.create_task(activity.wait_until_idle(0.5))
    await clock.advance(1.8)
    assert len(served) == 2 and other.done() and not delayed.done() and not idle.done()
    if gives_up:
        delayed.cancel()
    await clock.advance(1.0)
    counting.cancel()
    assert injector.may_retry(), "its client may have timed out"
    assert idle.result() and (gives_up or delayed.result().status == 200)


@pytest.mark.parametrize(
    ("history", "blamed"),
    [
        ("create a; create b; update a; update b", "update secrets a"),
        ("create a; create b; update b", "update secrets b"),
        ("create a; create b; update a; test writes; update b", "update secrets b"),
    ],
)
async def test_garbage_collection_is_traced_to_a_recent_change_of_the_object_or_else_to_the_last_write(history, blamed):
    clock = VirtualClock()
    storage = MemoryStorage()
    recorder = Recorder(storage)
    following = asyncio.create_task(recorder.follow())
    await clock.settle()
    for verb, name in map(str.split, history.split(";")):
        if verb == "test":
            await recorder.record_step()
            continue
        before = await storage.revision()
        await storage.commit(Put(f"/registry/core/secrets/default/{name}", b"{}"))
        attempt = Attempt(Write(verb, "secrets", name), Key("Secret", "default", name), 0.0, has_effect=True)
        await recorder.record_attempt(attempt, before)
    await storage.commit(Delete("/registry/core/secrets/default/a"))
    await clock.settle()
    following.cancel()
    collected, kept = recorder.list_lifetimes(Registry())
    assert collected.is_from_operator
    assert (str(collected.write), collected.is_direct, kept.deleted) == (blamed, False, None)


@pytest.mark.parametrize("name", ["db", ANY_NAME])
async def test_an_object_that_the_test_creates_meanwhile_in_another_namespace_is_not_the_operators(name):
    clock = VirtualClock()
    storage = MemoryStorage()
    recorder = Recorder(storage)
    following = asyncio.create_task(recorder.follow())
    await clock.settle()
    before = await storage.revision()
    for namespace in ("operator", "test"):
        await storage.commit(Put(f"/registry/core/secrets/{namespace}/db", b"{}"))
    attempt = Attempt(Write("create", "secrets", name), Key("Secret", "operator", name), 0.0, has_effect=True)
    await recorder.record_attempt(attempt, before)
    await clock.settle()
    following.cancel()
    assert [each.is_from_operator for each in recorder.list_lifetimes(Registry())] == [True, False]
    assert recorder.list_written(Registry()) == {Key("Secret", "operator", "db")}


async def test_lifetime_has_the_controller_of_the_creation():
    async def put(name, controller):
        owners = [{"kind": controller, "controller": True}] if controller else []
        value = orjson.dumps({"metadata": {"ownerReferences": owners}})
        await storage.commit(Put(f"/registry/core/secrets/default/{name}", value))

    clock = VirtualClock()
    storage = MemoryStorage()
    recorder = Recorder(storage)
    following = asyncio.create_task(recorder.follow())
    await clock.settle()
    await put("owned", "Pod")
    await put("adopted", None)
    await put("adopted", "Pod")
    await clock.settle()
    following.cancel()
    lifetimes = recorder.list_lifetimes(Registry())
    assert [each.controller_kind for each in lifetimes] == ["Pod", None]
    assert not any(each.is_from_operator for each in lifetimes)


@pytest.mark.parametrize(
    ("metadata", "gone_s", "downtime_s"),
    [
        ({}, 3, SETTLE_S),
        ({"deletionTimestamp": "now"}, 3, 3),
        ({"deletionTimestamp": "now"}, 30, SETTLE_S + DOWNTIME_MAX_S),
        ({"deletionTimestamp": "now", "finalizers": ["example.com/drain"]}, 3, SETTLE_S),
    ],
)
async def test_killed_operator_stays_down_while_pods_terminate(metadata, gone_s, downtime_s):
    async def measure():
        await OperatorProcess(activity).stay_down(lambda: [{"metadata": metadata}] if activity.now_s < gone_s else [])
        return activity.now_s

    clock = VirtualClock()
    activity = Activity(clock)
    counting = asyncio.create_task(activity.count_time())
    measured = asyncio.create_task(measure())
    await clock.advance(10)
    counting.cancel()
    assert measured.result() == pytest.approx(downtime_s, abs=0.16)


@pytest.mark.parametrize(
    ("busy_s", "is_hot"),
    [([(0, 4.2)], False), ([(0, 6)], False), ([(0, 20)], True), ([(3.5, 20)], True), ([(0, 4.3), (5, 20)], True)],
    ids=["has just ended", "ends soon", "goes on", "began late", "stalls"],
)
async def test_burst_of_writes_is_a_hot_loop_only_if_it_goes_on_after_the_run(busy_s, is_hot):
    async def watch_after(delay_s):
        await clock.sleep(delay_s)
        return await watch_for_hot_loops(attempts, activity, clock)

    attempts = []
    clock = VirtualClock()
    activity = Activity(clock)
    counting = asyncio.create_task(activity.count_time())
    watching = asyncio.create_task(watch_after(5))
    for tenths in range(100):
        if any(start_s <= tenths / 10 <= end_s for start_s, end_s in busy_s):
            write = Write("update", "secrets", "a")
            attempts.append(Attempt(write, Key("Secret", "default", "a"), clock.monotonic(), has_effect=False))
        await clock.advance(0.1)
    counting.cancel()
    assert bool(watching.result()) is is_hot


@pytest.mark.parametrize(("limit", "expected"), [(2, "the password was <redacted>"), (1, "(withheld")])
async def test_value_of_a_deleted_secret_is_redacted_or_the_output_is_withheld(monkeypatch, limit, expected):
    monkeypatch.setattr(logs, "SECRET_VALUES_MAX", limit)
    clock = VirtualClock()
    storage = MemoryStorage()
    redactor = logs.Redactor(storage)
    following = asyncio.create_task(redactor.follow())
    await clock.settle()
    for password in (b"first one", b"second one"):
        value = orjson.dumps({"data": {"password": b64encode(password).decode()}})
        await storage.commit(Put("/registry/core/secrets/default/login", value))
    await storage.commit(Delete("/registry/core/secrets/default/login"))
    await clock.settle()
    following.cancel()
    assert redactor.redact({"test": "the password was first one"}, [])["test"].startswith(expected)


async def test_value_in_a_rejected_request_is_redacted():
    redactor = logs.Redactor(MemoryStorage())
    body = orjson.dumps({"stringData": {"password": "swordfish"}})
    request = Request(
        "POST", "/api/v1/namespaces/default/secrets", headers={"content-type": "application/json"}, body=body
    )
    await redactor.around(lambda _: asyncio.sleep(0, Response(500)))(request)
    assert redactor.redact({"operator": "cannot store swordfish"}, []) == {"operator": "cannot store <redacted>"}


async def test_slow_start_of_a_plain_run_shows_progress(capsys):
    clock = VirtualClock()
    stages = iter(("the setup command did not end", "the operator did not connect to KUBECONFIG"))
    reporting = asyncio.create_task(report_slow_start(clock, lambda: next(stages)))
    await clock.advance(9)
    assert capsys.readouterr().err == ""
    await clock.advance(16)
    reporting.cancel()
    assert capsys.readouterr().err.splitlines() == [
        "Still waiting after 10 s: the setup command did not end.",
        "Still waiting after 20 s: the operator did not connect to KUBECONFIG.",
    ]
