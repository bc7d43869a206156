"""Fault points, the comparison of states, and the report, without a cluster."""

import asyncio
import base64
import uuid

import pytest

from kajitori.app.test_cluster.explore.points import FaultType, Write, WriteLog, list_points, parse_point
from kajitori.app.test_cluster.explore.report import format_report
from kajitori.app.test_cluster.explore.search import CannotExplore, Outcome, Search, SearchOptions
from kajitori.app.test_cluster.explore.states import ExpectedState, IgnoreRule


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


def test_search_is_bounded_and_accounts_for_every_point():
    running, most = set(), []

    async def run(point):
        running.add(asyncio.current_task())
        await asyncio.sleep(0)
        most.append(len(running))
        running.remove(asyncio.current_task())
        fault = point and point.fault
        reached = point.write if fault in (FaultType.KILL, FaultType.REJECT) else None
        return Outcome([[]], creations("a", "b"), reached=reached, failure="it failed" if fault == "kill" else "")

    report = asyncio.run(Search(run, SearchOptions(jobs=2, max_runs=3)).explore())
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
def test_search_needs_a_passing_test_with_writes(outcome, message):
    with pytest.raises(CannotExplore, match=message):
        asyncio.run(Search(lambda _: asyncio.sleep(0, outcome), SearchOptions()).explore())
