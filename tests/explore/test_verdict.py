"""The verdict on short histories. `tests/support/histories.py` has their grammar."""

import pytest

from kajitori.explore.verdict.baseline import Baseline
from kajitori.explore.verdict.findings import group_findings, suggest_rules
from kajitori.explore.verdict.keys import IgnoreRule, Key
from kajitori.explore.verdict.loops import Attempt, Loop, Pace, find_hot_loops, find_repeated_changes
from kajitori.explore.verdict.points import Write, parse_point
from kajitori.explore.verdict.results import Verdict, judge_point
from tests.support.histories import record

POINT = parse_point("kill:create:claims:data:1")
CREATE = "test creates; operator creates Claim data"
DELETE = "test deletes; operator deletes Claim data"
REPLACE = "operator deletes Claim data; operator creates Claim data"
LOST = "lost: Claim default/data was deleted by the operator's `delete claims data`; the runs without faults kept it"


def baseline_of(*histories, ignore=()):
    """One history stands for two equal runs."""
    runs = [record(history) for history in (histories if len(histories) > 1 else histories * 2)]
    return Baseline(runs, [IgnoreRule(text) for text in ignore])


def problems(usual, faulted):
    return [str(problem) for problem in baseline_of(usual).compare(record(faulted)).problems]


def judge(baseline, *histories, point=POINT):
    return judge_point(point, [record(history, reached=point.write) for history in histories], baseline)


@pytest.mark.parametrize(
    ("usual", "faulted"),
    [
        pytest.param(CREATE, f"{CREATE}; {REPLACE}", id="replaced"),
        pytest.param(f"{CREATE}; {DELETE}; {CREATE}", f"{CREATE}; {DELETE}; {CREATE}; {REPLACE}", id="its successor"),
        pytest.param(f"{CREATE}; {DELETE}", f"{CREATE}; {REPLACE}; {DELETE}", id="before the test deletes it"),
        pytest.param(f"{CREATE}; {REPLACE}", f"{CREATE}; {REPLACE}; test waits; {REPLACE}", id="once more than usual"),
    ],
)
def test_loss_is_found_although_the_final_objects_are_the_same(usual, faulted):
    assert problems(usual, faulted) == [LOST]


@pytest.mark.parametrize(
    ("usual", "faulted"),
    [
        pytest.param(f"{CREATE}; {REPLACE}", f"{CREATE}; {REPLACE}", id="replaced as usual"),
        pytest.param(f"{CREATE}; {DELETE}; {CREATE}", f"{CREATE}; test deletes; test creates; {REPLACE}", id="late"),
        pytest.param(f"{CREATE}; {DELETE}; {CREATE}", f"{CREATE}; test deletes; test creates", id="never deleted"),
        pytest.param(CREATE, f"{CREATE}; operator creates Claim copy; operator deletes Claim copy", id="duplicate"),
        pytest.param(
            f"{CREATE}; {DELETE}; {CREATE}",
            f"{CREATE}; {DELETE}; operator creates Claim data; cluster deletes Claim data; {CREATE}",
            id="created for an owner that is gone",
        ),
        pytest.param(
            "operator creates Pod db",
            "operator creates Pod db; operator deletes Pod db; operator creates Pod db",
            id="disposable",
        ),
    ],
)
def test_deletion_that_takes_nothing_away_is_no_loss(usual, faulted):
    assert problems(usual, faulted) == []


def test_loss_through_the_garbage_collector_names_the_write_before_it():
    faulted = f"{CREATE}; operator sets Claim data owner=old; cluster deletes Claim data; operator creates Claim data"
    assert problems(CREATE, faulted) == [
        "lost: Claim default/data was deleted after the operator's `patch claims data`; the runs without faults kept it"
    ]


@pytest.mark.parametrize(("controller", "is_lost"), [("Pod", False), ("Job", False), ("Database", True)])
def test_object_is_as_disposable_as_the_controller_that_it_was_created_for(controller, is_lost):
    usual = f"operator creates StatefulSet workers for {controller}"
    assert bool(problems(usual, f"{usual}; cluster deletes StatefulSet workers; {usual}")) is is_lost


def test_address_of_a_service_is_no_loss_of_its_own():
    usual = "operator creates IPAddress a"
    assert problems(usual, f"{usual}; cluster deletes IPAddress a; {usual}") == []


def test_dependents_of_a_lost_object_are_not_listed():
    usual = f"{CREATE}; operator creates Volume disk"
    assert problems(usual, f"{usual}; {REPLACE}; cluster deletes Volume disk; operator creates Volume disk") == [LOST]


def test_object_with_a_random_name_is_lost_only_if_too_few_remain():
    baseline = baseline_of("operator creates Claim a", "operator creates Claim b")
    replaced = record("operator creates Claim c; operator deletes Claim c; operator creates Claim d")
    surplus = record("operator creates Claim c; operator creates Claim d; operator deletes Claim c")
    assert [problem.key for problem in baseline.compare(replaced).problems] == [Key("Claim", "default", "*")]
    assert baseline.compare(surplus).problems == []


ONE_POD = ("operator creates Pod a", "operator creates Pod b")
TWO_PODS = "operator creates Pod c; operator creates Pod d"
SURPLUS = f"watch lags; {TWO_PODS}; watch catches up; operator deletes Pod d"


@pytest.mark.parametrize("scales_up", [False, True])
def test_surplus_during_lag_is_a_problem_even_if_the_test_asks_for_as_many_later(scales_up):
    def finish(history, name):
        return record(f"{history}; test scales; operator creates Pod {name}" if scales_up else history)

    baseline = Baseline([finish(ONE_POD[0], "x"), finish(ONE_POD[1], "y")])
    found = baseline.compare(finish(SURPLUS, "z")).problems
    assert list(map(str, found)) == ["surplus: Pod default/* (2 at once, instead of at most 1)"]


@pytest.mark.parametrize(
    ("usual", "faulted"),
    [
        pytest.param((*ONE_POD, f"{TWO_PODS}; operator deletes Pod d"), SURPLUS, id="also without a fault"),
        pytest.param(ONE_POD, f"{TWO_PODS}; operator deletes Pod d", id="another fault"),
        pytest.param(
            ONE_POD,
            "watch lags; operator creates Pod c; watch catches up; operator creates Pod d; operator deletes Pod c",
            id="by a timer, after the lag",
        ),
        pytest.param(
            ONE_POD,
            "watch lags; operator creates Pod c; operator deletes Pod c; operator creates Pod d; watch catches up",
            id="replaced",
        ),
        pytest.param(ONE_POD, SURPLUS.replace("operator creates Pod d", "cluster creates Pod d"), id="not its own"),
        pytest.param(ONE_POD, SURPLUS.replace("operator deletes", "cluster deletes"), id="not deleted by it"),
        pytest.param(
            [f"operator creates Pod {old}; operator deletes Pod {old}; operator creates Pod {old}2" for old in "ab"],
            SURPLUS,
            id="late deletion",
        ),
    ],
)
def test_other_creations_are_no_surplus(usual, faulted):
    assert baseline_of(*usual).compare(record(faulted)).problems == []


def test_rule_for_a_surplus_accepts_neither_a_lasting_duplicate_nor_a_loss():
    rules = suggest_rules(baseline_of(*ONE_POD).compare(record(SURPLUS)).problems)
    assert rules == ["Pod/*:metadata.generateName"]
    baseline = baseline_of(*(f"{each}; {CREATE}" for each in ONE_POD), ignore=["*:metadata.generateName", *rules])

    def list_symptoms(history):
        return [str(each).split(":")[0] for each in baseline.compare(record(history)).problems]

    assert list_symptoms(f"{SURPLUS}; {CREATE}") == []
    assert list_symptoms(f"{SURPLUS}; operator creates Pod e; {CREATE}") == ["duplicate"]
    assert list_symptoms(f"{SURPLUS}; {CREATE}; {REPLACE}") == ["lost"]


@pytest.mark.parametrize(
    ("then", "expected"),
    [
        ("test waits", ["not recreated: Claim default/data"]),
        ("operator creates Claim data", []),
        ("operator creates Claim data; operator sets Claim data repairs=1", []),
    ],
)
def test_deleted_child_only_has_to_come_back(then, expected):
    assert problems(CREATE, f"{CREATE}; fault deletes Claim data; {then}") == expected


@pytest.mark.parametrize(("period_s", "is_hot"), [(0.01, True), (0.2, True), (0.5, False), (1, False), (30, False)])
def test_hot_loop_differs_from_a_resync_by_its_pauses(period_s, is_hot):
    history = f"{CREATE}; operator rewrites Claim data every {period_s} s"
    expected = ["the operator never stops writing: patch claims data, in a hot loop that changes nothing"] * is_hot
    assert list(map(str, baseline_of(history).list_hot_loops())) == expected
    assert problems(CREATE, history) == expected
    assert problems(history, history) == [], "the fault is not to blame"


def attempts_at(times_s):
    return [Attempt(POINT.write, Key("Claim", "default", "data"), at_s, has_effect=True) for at_s in times_s]


@pytest.mark.parametrize(
    ("times_s", "is_hot"),
    [
        pytest.param([second + step / 100 for second in range(4) for step in range(20)], False, id="bursts"),
        pytest.param([0.005 * 2**retry for retry in range(10)], False, id="backoff"),
        pytest.param([step / 10 for step in range(31) if not 10 < step < 18], True, id="stalled once"),
    ],
)
def test_uneven_pauses(times_s, is_hot):
    assert bool(find_hot_loops(attempts_at(time_s for time_s in times_s if time_s <= 3), 3.0)) is is_hot


@pytest.mark.parametrize(("pace", "is_problem"), [(Pace.ENDLESS, True), (Pace.PERIODIC, False)])
def test_slow_changes_are_a_problem_only_if_they_are_new_and_never_pause(pace, is_problem):
    run = record(CREATE)
    run.loops = find_repeated_changes(attempts_at([1, 2, 3]), 0, pace)
    assert bool(baseline_of(CREATE).compare(run).problems) is is_problem
    usual = Baseline([run, run])
    assert usual.compare(run).problems == usual.list_hot_loops() == []


def test_resync_that_turns_into_a_hot_loop_is_a_problem():
    usual = record(CREATE)
    usual.loops = [Loop(Write("patch", "claims", "data"), Key("Claim", "default", "data"), Pace.PERIODIC)]
    assert Baseline([usual, usual]).compare(record(f"{CREATE}; operator rewrites Claim data every 0.1 s")).problems


def test_hot_loop_of_a_single_run_without_faults_is_only_noted():
    baseline = baseline_of(CREATE, f"{CREATE}; operator rewrites Claim data every 0.1 s")
    assert baseline.list_hot_loops() == [] and "hot loop" in next(baseline.list_notes())


@pytest.mark.parametrize(
    ("one", "other", "place"),
    [
        ("operator sets Claim data taint=yes", "test pauses", "Claim default/data (spec.taint)"),
        ("test pauses", "operator sets Claim data taint=yes", "Claim default/data (spec.taint)"),
        ("test pauses", "operator creates Pod extra", "Pod default/*"),
        ("operator sets Claim data password=a", "operator sets Claim data password=b", None),
        ("operator sets Claim data a=yes", "operator sets Claim data b=yes", None),
        ("operator creates Pod a", "operator creates Pod b", None),
    ],
)
def test_race_in_the_first_two_runs_is_noted_and_a_random_value_or_name_is_not(one, other, place):
    notes = list(baseline_of(f"{CREATE}; {one}", f"{CREATE}; {other}").list_notes())
    note = f"A difference in {place} comes and goes even without faults, so those runs excuse it."
    assert notes == ([note] if place else [])


def test_note_hides_the_value_of_a_secret_in_the_name_of_a_field():
    runs = [record(CREATE), record(f"{CREATE}; operator sets Claim data swordfish=yes")]
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}}
    runs[0].secrets = [secret | {"data": {"password": "c3dvcmRmaXNo"}}]
    assert "(spec.<redacted>)" in next(Baseline(runs).list_notes())


LEAK = f"{CREATE}; operator creates Pod extra"


@pytest.mark.parametrize(
    ("runs", "verdict"),
    [
        ([CREATE], Verdict.PASSED),
        ([LEAK, LEAK], Verdict.FAILED),
        ([LEAK, CREATE], Verdict.INTERMITTENT),
        ([LEAK, f"{CREATE}; operator creates Secret other"], Verdict.INTERMITTENT),
        ([LEAK, f"{CREATE}; {REPLACE}"], Verdict.FAILED),
    ],
)
def test_problem_counts_if_it_persists_or_is_a_loss(runs, verdict):
    assert judge(baseline_of(CREATE), *runs).verdict is verdict


def test_only_the_problems_that_persist_are_blamed_on_the_fault():
    result = judge(baseline_of(CREATE), f"{LEAK}; operator sets Claim data color=red", LEAK)
    assert list(map(str, result.problems)) == ["leaked: Pod default/extra"]


@pytest.mark.parametrize("history", [LEAK, f"{CREATE}; {REPLACE}"])
def test_fault_that_was_not_injected_is_not_blamed(history):
    assert judge_point(POINT, [record(history)] * 2, baseline_of(CREATE)).verdict is Verdict.INTERMITTENT


def test_test_that_also_fails_without_faults_decides_nothing():
    failed = f"{CREATE}; test fails"
    assert judge(baseline_of(CREATE, CREATE), failed, failed).verdict is Verdict.FAILED
    assert judge(baseline_of(CREATE, CREATE, failed), failed, failed).verdict is Verdict.UNDECIDED


SCALED = f"{CREATE}; test scales; operator creates Pod second; test scales"
OVERTAKEN = f"{CREATE}; test scales; test overtakes"


def test_run_in_which_the_operator_fell_behind_does_not_excuse_a_missed_state():
    missed = f"{CREATE}; test scales; test scales"
    assert judge(baseline_of(SCALED, SCALED, OVERTAKEN), missed, missed).verdict is Verdict.FAILED
    assert judge(baseline_of(SCALED, SCALED, missed), missed, missed).verdict is Verdict.PASSED


def test_operator_that_falls_behind_in_the_first_runs_is_noted():
    assert "`miss` may find nothing" in next(baseline_of(SCALED, OVERTAKEN).list_notes())
    assert list(baseline_of(SCALED, SCALED, OVERTAKEN).list_notes()) == []


def test_points_are_grouped_by_the_problem_that_is_closest_to_the_cause():
    usual = f"{CREATE}; operator creates Secret a; operator creates Secret b"
    unready = "operator sets Claim data ready=no"
    histories = [
        f"{CREATE}; {unready}",
        f"{usual}; {REPLACE}; {unready}",
        f"{CREATE}; operator creates Secret a; test fails",
        f"{usual}; {REPLACE}",
        f"{usual}; {unready}",
    ]
    results = [
        judge(baseline_of(usual), history, point=parse_point(f"kill:patch:claims:data:{number}"))
        for number, history in enumerate(histories, 1)
    ]
    findings = group_findings(results)
    assert [[result.point.number for result in each.results] for each in findings] == [[1, 3], [2, 4], [5]]
    assert list(map(str, findings[0].further_problems)) == ["the test exited with code 1"]


def test_run_that_has_two_bugs_does_not_merge_their_findings():
    color, size = (f"operator sets Claim data {field}=wrong" for field in ("color", "size"))
    results = [
        judge(baseline_of(CREATE), f"{CREATE}; {bugs}", point=parse_point(f"kill:patch:claims:data:{number}"))
        for number, bugs in enumerate((f"{color}; {size}", color, size), 1)
    ]
    assert [[result.point.number for result in each.results] for each in group_findings(results)] == [[1, 2], [3]]


@pytest.mark.parametrize(
    ("then", "rule"),
    [
        (REPLACE, "Claim/data:metadata.uid"),
        ("operator creates Role system:db", "Role/system*db"),
        ("operator sets Claim data size=2", "Claim/data:spec.size"),
        ("; ".join(f"operator sets Claim data {field}=1" for field in "abcd"), "Claim/data:spec"),
        ("operator rewrites Claim data every 0.1 s", "Claim/data:metadata.resourceVersion"),
        ("fault deletes Claim data", "Claim/data:metadata.ownerReferences"),
    ],
)
def test_suggested_rule_accepts_its_finding_and_no_other(then, rule):
    run = record(f"{CREATE}; {then}")
    assert suggest_rules(baseline_of(CREATE).compare(run).problems) == [rule]
    tolerant = baseline_of(CREATE, ignore=[rule])
    assert tolerant.compare(run).problems == []
    assert "missing: Claim default/data" in map(str, tolerant.compare(record("test creates")).problems)


def test_no_rule_is_suggested_for_a_failed_test():
    assert suggest_rules(baseline_of(CREATE).compare(record(f"{LEAK}; test fails")).problems) == []


@pytest.mark.parametrize(
    ("then", "rule"),
    [
        ("operator creates Secret tmp-{}", "Secret/tmp-*"),
        ("operator sets Claim data op_{}=1", "Claim/data:spec.op_*"),
        ("operator rewrites Secret w-{} every 0.1 s", "Secret/w-*:metadata.resourceVersion"),
    ],
)
def test_problem_with_another_random_name_in_each_run_persists(then, rule):
    runs = [f"{CREATE}; {then.format(name)}" for name in ("a1", "a2")]
    result = judge(baseline_of(CREATE), *runs)
    assert result.verdict is Verdict.FAILED
    assert suggest_rules(result.problems) == [rule]
    assert judge(baseline_of(CREATE, ignore=[rule]), *runs).verdict is Verdict.PASSED


def test_suggested_rules_also_accept_the_dependents_of_a_lost_object():
    usual = f"{CREATE}; operator creates Volume disk"
    run = record(f"{usual}; {REPLACE}; cluster deletes Volume disk; operator creates Volume disk")
    rules = suggest_rules(baseline_of(usual).compare(run).problems)
    assert baseline_of(usual, ignore=rules).compare(run).problems == []


def test_heartbeat_takes_no_points_from_the_work_before_it():
    phases = "; ".join(f"operator sets Claim data phase={number}" for number in (1, 2))
    run = record(f"{CREATE}; {phases}; operator creates Secret password")
    beat = Write("patch", "claims", "data")
    run.writes += [beat] * 9
    run.loops.append(Loop(beat, Key("Claim", "default", "data"), Pace.PERIODIC))
    baseline = Baseline([run, run])
    assert {point.number for point in baseline.list_points() if point.write == beat} == {1, 2, 3}
    assert "keeps repeating `patch claims data`" in next(baseline.list_notes())
