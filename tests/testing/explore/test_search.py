"""Fault points, the comparison of states, and the report, without a cluster."""

import asyncio
import base64
import time
import uuid

import pytest

from kajitori.apiserver.requests.info import request_info
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.types import Request
from kajitori.app.test_cluster.explore.activity import Activity
from kajitori.app.test_cluster.explore.outdated import OutdatedReads
from kajitori.app.test_cluster.explore.points import FaultType, Write, WriteLog, list_points, parse_point
from kajitori.app.test_cluster.explore.process import OperatorProcess
from kajitori.app.test_cluster.explore.report import format_report
from kajitori.app.test_cluster.explore.search import CannotExplore, Outcome, Search, SearchOptions
from kajitori.app.test_cluster.explore.states import ExpectedState, IgnoreRule
from kajitori.kit.clock import SystemClock


def make(name="a", kind="ConfigMap", metadata=None, **data):
    metadata = {"name": name, "namespace": "default", "uid": str(uuid.uuid4()), **(metadata or {})}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, "data": data}


def secret(password):
    return make(kind="Secret", password=base64.b64encode(password.encode()).decode())


def creations(*names):
    return [Write("create", "roles", name) for name in names]


def test_point_with_a_random_name_is_found_by_its_position():
    points = list_points([creations("system:a", "x1"), creations("system:a", "x2")], [FaultType.KILL])
    assert list(map(str, points)) == ["kill:create:roles:system:a:1", "kill:create:roles:*:2"]
    assert [parse_point(str(point)) for point in points] == points
    log = WriteLog(points[1])
    assert list(map(log.record, creations("system:a", "x3", "x4"))) == [None, FaultType.KILL, None]


def test_varying_field_may_have_any_value_but_must_exist():
    expected = ExpectedState([make(salt="1", size="1")], [make(salt="2", size="1")])
    assert expected.compare([make(salt="3", size="1")]) == []
    assert expected.compare([make(size="2")]) == [
        'changed: ConfigMap default/a: data.salt is absent, expected "1"',
        'changed: ConfigMap default/a: data.size is "2", expected "1"',
    ]


@pytest.mark.parametrize(
    "random",
    [
        lambda text: make(text),
        lambda text: make(f"web-{text}", metadata={"generateName": "web-"}),
        lambda text: make(metadata={"namespace": text}),
        lambda text: make(text, **{text: "1"}),
    ],
    ids=["name", "generated name", "namespace", "key"],
)
def test_objects_with_random_parts_are_counted(random):
    expected = ExpectedState([random("bbbbb")], [random("ccccc")])
    assert expected.compare([random("ddddd")]) == []
    assert expected.compare([])[0].startswith("missing: ")
    assert expected.compare([random("ddddd"), random("fffff")])[0].endswith("(2 instead of 1)")


@pytest.mark.parametrize(
    ("rule", "left"),
    [("configmap", 0), ("ConfigMap/b", 1), ("*:data", 1), ("*/a:data.s*", 1), ("*:*", 1), ("*:data.s", 2), ("Pod", 2)],
)
def test_ignore_rule_hides_only_what_it_names(rule, left):
    expected = ExpectedState([make(size="1")], [make(size="1")], [IgnoreRule(rule)])
    assert len(expected.compare([make(size="2"), make("b")])) == left


def test_objects_with_random_names_are_compared_with_the_most_similar_ones():
    expected = ExpectedState(*([make(f"{run}1", role="worker"), make(f"{run}2", role="leader")] for run in "ab"))
    assert expected.compare([make("c2", role="leader")]) == ["missing: ConfigMap default/* (1 instead of 2)"]


def test_long_values_are_shown_where_they_differ():
    before = [make(text="x" * 1000 + "old")]
    (line,) = ExpectedState(before, before).compare([make(text="x" * 1000 + "new")])
    assert "xnew" in line and "xold" in line and len(line) < 500


def test_values_of_secrets_and_their_copies_are_redacted():
    before, after = ([secret(text), make(url=f"db://me:{text}@db")] for text in ("first one", "second one"))
    assert ExpectedState(before, before).compare(after) == [
        'changed: ConfigMap default/a: data.url is "db://me:<redacted>@db", expected "db://me:<redacted>@db"',
        'changed: Secret default/a: data.password is "<redacted, changed>", expected "<redacted>"',
    ]


async def test_search_is_bounded_and_accounts_for_every_point():
    running, most = set(), []

    async def run(point):
        running.add(asyncio.current_task())
        await asyncio.sleep(0)
        most.append(len(running))
        running.remove(asyncio.current_task())
        fault = point and point.fault
        reached = point.write if fault in (FaultType.KILL, FaultType.REJECT) else None
        return Outcome([[]], creations("a", "b"), reached=reached, failure="it failed" if fault == "kill" else "")

    report = await Search(run, SearchOptions(jobs=2, max_runs=3)).explore()
    assert max(most) == 2
    assert format_report(report, "again {}".format).splitlines() == [
        "FAILED kill:create:roles:a:1",
        "  The operator was killed after `create roles a`, and restarted.",
        "    it failed",
        "  Repeat: again kill:create:roles:a:1",
        "",
        "NOT REACHED lose:create:roles:a:1",
        "Fault points: 1 passed, 1 failed, 1 not reached, 3 not tried (raise the limit of 3 runs)",
    ]


@pytest.mark.parametrize(
    ("outcome", "message"), [(Outcome(failure="it failed"), "without any fault"), (Outcome(), "changed nothing")]
)
async def test_search_needs_a_passing_test_with_writes(outcome, message):
    with pytest.raises(CannotExplore, match=message):
        await Search(lambda _: asyncio.sleep(0, outcome), SearchOptions()).explore()


@pytest.mark.parametrize("copy", ["{}", "db://me:{}@db"])
@pytest.mark.parametrize("generate", [lambda n: f"password{n}", lambda n: str(uuid.UUID(int=n))])
def test_random_value_must_agree_with_its_copy(copy, generate):
    def state(source, copied):
        return [secret(generate(source)), make(url=copy.format(generate(copied)))]

    expected = ExpectedState(state(1, 1), state(2, 2))
    assert expected.compare(state(3, 3)) == []
    assert expected.compare(state(3, 4)) == [
        "mismatch: ConfigMap default/a: data.url no longer agrees with Secret default/a: data.password"
    ]
    assert ExpectedState(state(1, 1), state(2, 5)).compare(state(3, 4)) == []
    assert ExpectedState(state(1, 1), state(2, 2), [IgnoreRule("*:data.url")]).compare(state(3, 4)) == []


def compare_values(old, new):
    before, after = ([make(metadata={"creationTimestamp": "2027-01-15T08:00:00Z"}, at=each)] for each in (old, new))
    return ExpectedState(before, before).compare(after)


@pytest.mark.parametrize(
    "form",
    [
        *(
            "%Y-%m-%dT%H:%M:%S.5+09:00",
            "%Y-%m-%d %H:%M:%S.5 +0000 UTC m=+0.%S",
            "%Y/%m/%d %H:%M",
            "backup-%Y%m%d%H%M%S",
        ),
        *("%a, %d %b %Y %H:%M:%S GMT", "%a %b %d %H:%M:%S UTC %Y", "%d.%m.%Y %H:%M", "%Y-%m-%dT%H-%M-%S"),
    ],
)
def test_formatted_time_is_no_difference(form):
    assert not compare_values(*(time.strftime(form, time.gmtime(at)) for at in (1_800_000_000, 1_800_090_061)))


@pytest.mark.parametrize("scale", [1, 1.0, 10**3, 10**6, 10**9])
@pytest.mark.parametrize("form", [lambda number: number, "at {}".format])
def test_unix_time_is_no_difference(scale, form):
    assert not compare_values(form(1_800_000_000 * scale), form(1_800_000_007 * scale))


@pytest.mark.parametrize(("old", "new"), [(2**30, 2**31), ("10.0.0.1:80", "10.0.0.1:81"), (1_800_000_000, 0)])
def test_other_numbers_are_compared(old, new):
    assert compare_values(old, new)


async def test_runs_take_turns_after_a_port_conflict():
    running = []

    async def run(point):
        is_taken = bool(running)
        running.append(point)
        await asyncio.sleep(0)
        running.pop()
        failure = "in use" if is_taken else ""
        return Outcome([[]], creations("a"), reached=point and point.write, failure=failure, has_port_conflict=is_taken)

    text = format_report(await Search(run, SearchOptions(jobs=4)).explore())
    assert "runs took turns" in text and text.endswith("3 passed, 0 failed, 0 not reached")


async def test_only_a_loop_that_the_fault_causes_is_a_failure():
    async def run(point):
        loops = ["heartbeat", "fight"] if point and point.fault is FaultType.KILL else ["heartbeat"]
        return Outcome([[]], creations("a"), reached=point and point.write, loops=loops, possible=[[FaultType.LAG]])

    report = await Search(run, SearchOptions()).explore()
    assert [result.problems for result in report.results] == [["fight"], [], []]
    assert report.notes == {"Even without faults, heartbeat."}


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


@pytest.mark.parametrize(
    ("name", "status", "differences"), [("Progressing", "False", 0), ("Progressing", "True", 1), ("Ready", "False", 1)]
)
def test_only_the_condition_of_a_finished_transition_may_be_absent(name, status, differences):
    before = [make() | {"status": {"conditions": [{"type": name, "status": status}]}}]
    assert len(ExpectedState(before, before).compare([make() | {"status": {"conditions": []}}])) == differences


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
