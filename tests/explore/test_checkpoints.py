"""Which checkpoints of two runs are compared."""

from dataclasses import replace

import pytest

from kajitori.apiserver.requests.info import request_info
from kajitori.apiserver.requests.query import Query
from kajitori.explore.runs.pacer import Batch
from kajitori.explore.verdict.baseline import Baseline
from kajitori.explore.verdict.checkpoints import Checkpoint, Step
from kajitori.explore.verdict.keys import IgnoreRule
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.points import Write
from tests.support.histories import record

CREATE = "test creates; operator creates Claim data"
DELETE = "test deletes; operator deletes Claim data"
USUAL = f"{CREATE}; operator sets Claim data size=2; test pauses; {DELETE}"


def compare(faulted, usual=USUAL, ignore=()):
    return Baseline([record(usual)] * 2, list(map(IgnoreRule, ignore))).compare(record(faulted))


def test_failed_test_is_compared_with_the_moment_that_it_reached():
    assert list(map(str, compare(f"{CREATE}; test fails").problems)) == [
        "the test exited with code 1",
        'changed: Claim default/data: spec.size is absent, expected "2"',
    ]


def test_test_that_fails_where_no_run_has_a_checkpoint_leaks_nothing():
    assert list(map(str, compare(f"{CREATE}; test retries; test fails").problems)) == ["the test exited with code 1"]


def test_later_clean_up_does_not_excuse_a_loss_in_a_stopped_run():
    replaced = "operator deletes Claim data; operator creates Claim data; operator sets Claim data size=2"
    (problem,) = compare(f"{CREATE}; {replaced}; test is stopped").problems
    assert str(problem).startswith("lost: Claim default/data")


@pytest.mark.parametrize(
    ("faulted", "ignore", "checkpoints", "objects"),
    [
        pytest.param(USUAL.replace("test pauses", "fault happens; test pauses"), [], 2, 1, id="before the clean-up"),
        pytest.param(f"{CREATE}; fault happens; {DELETE}", [], 0, 0, id="only after the clean-up"),
        pytest.param(f"{CREATE}; {DELETE}; fault happens", [], 1, 0, id="fault during the clean-up"),
        pytest.param(USUAL.replace("test pauses", "fault happens; test pauses"), ["Claim"], 0, 0, id="all ignored"),
    ],
)
def test_comparison_says_how_much_it_covers(faulted, ignore, checkpoints, objects):
    comparison = compare(faulted, ignore=ignore)
    assert (comparison.problems, comparison.checkpoints, comparison.objects) == ([], checkpoints, objects)


def test_fault_in_a_finalizer_is_not_compared_after_the_deletion_of_the_namespace():
    usual = record(f"{CREATE}; {DELETE}; fault happens")
    usual.checkpoints = [replace(usual.last, steps=(*usual.steps, Step(Write("delete", "namespaces", "default"))))]
    assert Baseline([usual, usual]).compare(usual).checkpoints == 0


def test_value_of_a_secret_that_is_gone_is_redacted_in_a_difference():
    usual = record(f"{CREATE}; operator sets Claim data dsn=db://swordfish")
    usual.secrets = [{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": ""}, "data": {"0": "c3dvcmRmaXNo"}}]
    (problem,) = Baseline([usual, usual]).compare(record(CREATE)).problems
    assert str(problem).endswith('expected "db://<redacted>"')


def make(name, namespace="default", **data):
    metadata = {"name": name, "namespace": namespace, "uid": ""}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def run_cases(prefix, sizes):
    """Parallel test cases with the same writes, in random namespaces. Each sees those that have begun before it."""
    checkpoints = []
    objects = []
    steps = []
    for size in sizes:
        namespace = f"{prefix}-{len(steps)}"
        steps.append(Step(Write("create", "databases", "db"), namespace))
        objects.append(make("db", namespace, size=size, copy=size))
        checkpoints.append(Checkpoint(list(objects), tuple(steps), namespace=namespace))
    return Outcome([*checkpoints, Checkpoint(steps=tuple(steps), is_end=True)], is_parallel=True)


def test_parallel_test_cases_are_compared_by_namespace_in_any_order():
    baseline = Baseline([run_cases("a", "12"), run_cases("b", "21")])
    assert baseline.compare(run_cases("c", "21"))[::2] == ([], 3)
    broken = run_cases("d", "12")
    broken.checkpoints[1].objects[1]["data"]["copy"] = "0"
    assert [problem.path for problem in baseline.compare(broken).problems] == ["data.copy"]


@pytest.mark.parametrize(
    ("objects", "expected"),
    [
        pytest.param([make("node", taint="no", note="seen"), make("retained", phase="2")], [], id="as usual"),
        pytest.param([make("node", taint="no")], [], id="work not begun"),
        pytest.param([make("node", taint="no"), make("retained", phase="1")], [], id="work not finished"),
        pytest.param([make("node", taint="yes")], ["data.taint"], id="change not undone"),
        pytest.param([make("node", taint="no"), make("outside")], [""], id="leak"),
    ],
)
def test_after_an_outage_only_what_is_left_over_counts(objects, expected):
    usual = Outcome([Checkpoint([make("node", taint="no", note="seen"), make("retained", phase="2")], is_end=True)])
    faulted = Outcome([Checkpoint(objects, before_parent=[make("node", taint="no")])], is_stopped=True)
    assert [problem.path for problem in Baseline([usual, usual]).compare(faulted).problems] == expected


SECRETS = "/api/v1/namespaces/default/secrets"


@pytest.mark.parametrize(
    ("reads", "verb", "is_in_batch"),
    [
        ([], "create", True),
        ([f"{SECRETS}/b", "/api/v1/namespaces/default", "/apis"], "create", True),
        ([f"{SECRETS}/a", f"{SECRETS}/b"], "create", False),
        ([], "delete", False),
    ],
)
def test_writes_share_a_checkpoint_until_the_test_looks_at_something_else(reads, verb, is_in_batch):
    batch = Batch()
    assert not batch.add(Step(Write("create", "secrets", "a"), "default"), f"{SECRETS}/a")
    for path in reads:
        batch.note_read(request_info("GET", path, Query()))
    assert batch.add(Step(Write(verb, "secrets", "b"), "default"), f"{SECRETS}/b") is is_in_batch


def test_deletion_of_another_resource_has_its_own_checkpoint():
    batch = Batch()
    deletions = [Step(Write("delete", resource, "a"), "a") for resource in ("secrets", "secrets", "namespaces")]
    assert [batch.add(step, "") for step in deletions] == [False, True, False]
