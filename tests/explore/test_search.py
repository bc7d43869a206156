"""Which runs a search makes, and what it reports, without a cluster."""

import asyncio
from collections import Counter
from itertools import takewhile

import pytest

from kajitori.explore.report import format_progress, format_report
from kajitori.explore.search import (
    BASELINES_MAX,
    CONFIRMATIONS,
    RACE_BASELINES_MAX,
    CannotExplore,
    Search,
    SearchOptions,
)
from kajitori.explore.verdict.checkpoints import Checkpoint, Step
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.points import FaultType, Write, WriteLog, list_points, parse_point
from kajitori.explore.verdict.races import RUNS_PER_ORDER
from kajitori.explore.verdict.results import Verdict
from tests.support.histories import LONG_S, record

EMPTY = [Checkpoint(is_end=True)]


def creations(*names):
    return [Write("create", "roles", name) for name in names]


def list_lines(report, *arguments):
    """Those of the report, without its table."""
    *lines, summary = format_report(report, *arguments).splitlines()
    return [*takewhile(lambda line: not line.startswith("fault "), lines), summary]


def test_point_with_a_random_name_is_found_by_its_position():
    points = list_points([creations("system:a", "x1"), creations("system:a", "x2")], [FaultType.KILL])
    assert list(map(str, points)) == ["kill:create:roles:system:a:1", "kill:create:roles:*:2"]
    assert [parse_point(str(point)) for point in points] == points
    log = WriteLog(points[1])
    assert list(map(log.record, creations("system:a", "x3", "x4"))) == [None, FaultType.KILL, None]


async def test_search_is_bounded_and_accounts_for_every_point():
    running, most = set(), []

    async def run(plan):
        point = plan.point
        running.add(asyncio.current_task())
        await asyncio.sleep(0)
        most.append(len(running))
        running.remove(asyncio.current_task())
        fault = point and point.fault
        reached = point.write if fault in (FaultType.KILL, FaultType.REJECT) else None
        return Outcome(EMPTY, creations("a", "b"), reached=reached, failure="it failed" if fault == "kill" else "")

    report = await Search(run, SearchOptions(jobs=2, max_runs=3)).explore()
    assert max(most) == 2
    assert format_report(report, "again {} {} times".format).splitlines() == [
        "FAILED kill:create:roles:a:1",
        "  The operator was killed after `create roles a`, and restarted.",
        "    it failed",
        "  Repeat: again kill:create:roles:a:1 2 times",
        "  At kill:create:roles:a:1, it failed.",
        "",
        "NOT REACHED lose:create:roles:b:1",
        "NOTE There is no `miss` point, because the test writes nothing that the operator reads. Create and change "
        "your resource in the test, not in the setup.",
        "fault   points  tried  left out  not reached  not compared  checkpoints compared",
        "kill         2      1         1            0             0                     1",
        "reject       2      1         1            0             0                     1",
        "lose         2      1         1            1             0                     0",
        "miss         0      0         0            0             0                     0",
        "The largest comparison covered 0 of the objects that the operator wrote.",
        "Fault points: 1 passed, 1 failed, 1 not reached, 3 not tried (raise the limit of 3 runs with --max-runs)",
    ]


@pytest.mark.parametrize(
    ("outcome", "message"), [(Outcome(failure="it failed"), "without any fault"), (Outcome(), "changed nothing")]
)
async def test_search_needs_a_passing_test_with_writes(outcome, message):
    with pytest.raises(CannotExplore, match=message):
        await Search(lambda _: asyncio.sleep(0, outcome), SearchOptions()).explore()


async def test_runs_take_turns_after_a_port_conflict():
    running = []

    async def run(plan):
        point = plan.point
        is_taken = bool(running)
        running.append(point)
        await asyncio.sleep(0)
        running.pop()
        failure = "in use" if is_taken else ""
        return Outcome(
            EMPTY, creations("a"), reached=point and point.write, failure=failure, has_port_conflict=is_taken
        )

    text = format_report(await Search(run, SearchOptions(jobs=4)).explore())
    assert "runs took turns" in text and text.endswith("3 passed, 0 failed, 0 not reached")


async def search(history_of, **options):
    """`history_of` gets the fault point's text, or None, and the number of that run. Returns the runs too."""
    runs = Counter()

    async def run(plan):
        point = plan.point
        name = point and str(point)
        runs[name] += 1
        return record(history_of(name, runs[name]), reached=point and point.write)

    return await Search(run, SearchOptions(**{"faults": [FaultType.KILL]} | options)).explore(), runs


BOTH = "operator creates Secret tls; operator creates Secret login"
FIRST = "operator creates Secret tls"
LEAK = "operator creates Pod extra"
POINT = "kill:create:secrets:tls:1"


async def test_clean_search_repeats_nothing():
    report, runs = await search(lambda point, number: BOTH)
    assert report.has_passed and runs == {None: 2, POINT: 1, "kill:create:secrets:login:1": 1}


async def test_failed_point_is_repeated_beside_another_run_without_faults():
    report, runs = await search(lambda point, number: FIRST if point == POINT else BOTH)
    assert not report.has_passed and (runs[None], runs[POINT]) == (3, 2)


async def test_difference_that_comes_and_goes_is_reported_and_fails_nothing():
    report, _ = await search(lambda point, number: FIRST if (point, number) == (POINT, 1) else BOTH)
    assert report.has_passed
    assert list_lines(report) == [
        f"INTERMITTENT {POINT}",
        "  The operator was killed after `create secrets tls`, and restarted.",
        "  A repetition of this run did not have this result.",
        "    missing: Secret default/login",
        "  If this is intended: --ignore Secret/login",
        "",
        "Fault points: 1 passed, 0 failed, 0 not reached, 1 intermittent",
    ]


async def test_later_run_without_faults_acquits_an_earlier_point():
    def history_of(point, number):
        is_blue = point is not None or number == 4
        return f"{BOTH}; operator sets Secret tls color={'blue' if is_blue else 'red'}"

    report, _ = await search(history_of)
    assert list_lines(report) == [
        "NOTE A difference in Secret default/tls (spec.color) comes and goes even without faults, "
        "so those runs excuse it.",
        "Fault points: 3 passed, 0 failed, 0 not reached",
    ]


async def test_loss_needs_no_repetition():
    loss = f"{BOTH}; operator deletes Secret tls; operator creates Secret tls"
    report, runs = await search(lambda point, number: loss if (point, number) == (POINT, 1) else BOTH)
    assert not report.has_passed and (runs[None], runs[POINT]) == (2, 1)


MANY = "; ".join(f"operator creates Secret s{number}" for number in range(20))


async def test_cause_of_many_points_is_one_finding_and_is_not_confirmed_at_each():
    report, runs = await search(lambda point, number: f"{MANY}; operator creates Pod extra" if point else MANY)
    assert len(report.results_with(Verdict.FAILED)) == 20 and runs.total() == 2 + 20 + 2 * CONFIRMATIONS
    text = format_report(report)
    assert text.count("leaked: Pod default/extra") == 1 and text.count("kill:create:secrets:") == 20


async def test_runs_without_faults_are_bounded():
    _, runs = await search(lambda point, number: f"{MANY}; operator creates Pod {point}" if point else MANY)
    assert runs[None] == BASELINES_MAX


async def test_hot_loop_is_one_finding_and_one_point():
    looping = f"{FIRST}; operator sets Secret tls at=1 every 0.05 s"
    report, _ = await search(lambda point, number: looping)
    assert not report.has_passed
    assert list_lines(report) == [
        "FAILED without faults",
        "    the operator never stops writing: patch secrets tls, in a hot loop",
        "  If this is intended: --ignore Secret/tls:metadata.resourceVersion",
        "",
        "Fault points: 2 passed, 0 failed, 0 not reached; failed without faults",
    ]


async def test_each_fault_without_a_point_is_explained():
    report, _ = await search(lambda point, number: BOTH, faults=list(FaultType))
    notes = [line for line in format_report(report).splitlines() if line.startswith("NOTE There is no")]
    assert [note.split("`")[1] for note in notes] == ["miss", "conflict", "lag", "delay", "stale", "drift", "outage"]
    assert "KUBE_FEATURE_WatchListClient=false" in notes[4]


async def test_default_search_names_the_points_that_it_leaves_out():
    async def run(plan):
        point = plan.point
        end = Checkpoint(is_end=True, children=[Step(Write("delete", "roles", "a"))])
        return Outcome([end], creations("a"), possible=[[FaultType.LAG]], reached=point and point.write)

    *_, note, summary = list_lines(await Search(run, SearchOptions()).explore())
    assert note.endswith("`--faults all` adds these points: 1 `lag`, 1 `drift`.") and "3 passed" in summary


async def test_race_that_shows_at_two_points_fails_after_all_runs_without_faults():
    report, runs = await search(lambda point, number: f"{BOTH}; {LEAK}" if point and number == 1 else BOTH)
    assert not report.has_passed and len(report.results_with(Verdict.FAILED)) == 2 and runs[None] == RACE_BASELINES_MAX
    assert format_report(report).count("happened at several points, and never without a fault") == 1


async def test_race_that_a_run_without_faults_also_has_fails_nothing():
    def history_of(point, number):
        return f"{BOTH}; {LEAK}" if number == (1 if point else BASELINES_MAX + 1) else BOTH

    report, runs = await search(history_of)
    assert report.has_passed and len(report.results_with(Verdict.PASSED)) == 2 and runs[None] == BASELINES_MAX + 1


async def test_race_is_not_confirmed_if_an_overtaken_run_without_faults_has_it():
    def history_of(point, number):
        if point is None and number == 3:
            return f"{BOTH}; test overtakes; {LEAK}"
        return f"{BOTH}; {LEAK}" if point and number == 1 else BOTH

    report, _ = await search(history_of)
    assert report.has_passed and len(report.results_with(Verdict.INTERMITTENT)) == 2


@pytest.mark.parametrize("symptom", ["test fails", "operator creates Pod {}"])
async def test_unrelated_races_do_not_confirm_each_other(symptom):
    report, _ = await search(
        lambda point, number: f"{BOTH}; {symptom.format(point)}" if point and number == 1 else BOTH
    )
    assert report.has_passed and len(report.results_with(Verdict.INTERMITTENT)) == 2


def racing(*numbers, symptom=LEAK):
    return lambda point, number: f"{BOTH}; {symptom}" if point and number in numbers else BOTH


async def test_repeat_of_a_race_has_as_many_tries_as_the_search_had_runs_with_faults():
    report, runs = await search(racing(1))
    assert runs.total() - runs[None] == 4
    assert f"  Repeat: {POINT} 4" in list_lines(report, "{} {}".format)


@pytest.mark.parametrize("jobs", [1, 3])
@pytest.mark.parametrize("symptom", [LEAK, "test fails"])
@pytest.mark.parametrize("number", [1, 4, 7])
async def test_repeat_fails_if_the_problem_shows_once(number, symptom, jobs):
    report, _ = await search(racing(number, symptom=symptom), only=parse_point(POINT), tries=7, jobs=jobs)
    lines = list_lines(report, "{} {}".format)
    assert not report.has_passed and lines[0] == f"FAILED {POINT}" and f"  Repeat: {POINT} 7" in lines
    assert lines[-1] == "Fault points: 0 passed, 1 failed, 0 not reached"


@pytest.mark.parametrize("jobs", [1, 3])
async def test_repeat_passes_only_after_all_tries(jobs):
    report, runs = await search(racing(), only=parse_point(POINT), tries=7, jobs=jobs)
    assert report.has_passed and runs == {None: 2, POINT: 7} and format_progress(report) == f"[7/7] {POINT} passed"


async def test_an_interrupted_repeat_says_how_many_tries_are_missing():
    async def run(plan):
        if exploration.report.finished_tries == 2:
            task.cancel()
            await asyncio.Event().wait()
        return record(BOTH, reached=plan.point and plan.point.write)

    exploration = Search(run, SearchOptions(only=parse_point(POINT), tries=7))
    await asyncio.wait([task := asyncio.create_task(exploration.explore())])
    assert exploration.report.untried == 5 and list_lines(exploration.report)[-1].endswith("5 not tried (interrupted)")


async def test_repeat_ends_at_a_problem_that_persists():
    report, runs = await search(racing(*range(99)), only=parse_point(POINT), tries=50)
    assert not report.has_passed and runs[POINT] == 2


async def test_repeat_does_not_fail_for_a_race_that_needs_no_fault():
    def history_of(point, number):
        return f"{BOTH}; {LEAK}" if number == (2 if point else 20) else BOTH

    report, _ = await search(history_of, only=parse_point(POINT), tries=5)
    assert report.has_passed


async def search_plans(history_of, point=POINT):
    """`history_of` gets the plan of a run. Returns the plans too."""
    plans = []

    async def run(plan):
        plans.append(plan)
        return record(history_of(plan), reached=plan.point and plan.point.write)

    return await Search(run, SearchOptions(only=parse_point(point))).explore(), plans


CLEAN_UP = "test deletes; cluster deletes Secret tls"
REST = "cluster deletes Secret login"
CLEANING = f"{BOTH}; test pauses; {CLEAN_UP}; {REST}"
STOPPED = f"{BOTH}; test is stopped"


async def test_bug_is_found_although_the_test_cleans_up():
    def history_of(plan):
        if plan.point:
            return f"{FIRST}; fault happens; test pauses long; {CLEAN_UP}"
        return STOPPED if plan.stop else CLEANING

    report, _ = await search_plans(history_of)
    assert list_lines(report)[:4] == [
        f"FAILED {POINT}",
        "  The operator was killed after `create secrets tls`, and restarted.",
        "  The objects were compared before the test's `delete parents db`.",
        "    missing: Secret default/login",
    ]


async def test_what_time_alone_changes_at_a_checkpoint_is_no_failure():
    def history_of(plan):
        if plan.point:
            return f"{BOTH}; fault happens; {LEAK}; test pauses long; {CLEAN_UP}; {REST}; cluster deletes Pod extra"
        return f"{BOTH}; {LEAK}; test is stopped" if plan.lingers_until_s else CLEANING

    report, plans = await search_plans(history_of)
    assert report.has_passed and sum(bool(plan.lingers_until_s) for plan in plans) == 1


@pytest.mark.parametrize(("then", "verdict"), [(f"; {REST}", Verdict.PASSED), ("", Verdict.FAILED)])
async def test_late_operator_is_no_failure_and_the_remainder_of_the_test_is_still_checked(then, verdict):
    def history_of(plan):
        if plan.point is None:
            return CLEANING
        if plan.is_patient:
            return f"{BOTH}; fault happens; test pauses long; test fails"
        return f"{BOTH}; fault happens; test pauses; {CLEAN_UP}{then}"

    report, _ = await search_plans(history_of)
    assert report.results[0].verdict is verdict


async def test_what_the_wait_at_a_checkpoint_lets_happen_is_no_failure_at_the_end():
    def history_of(plan):
        if plan.lingers_until_s:
            assert plan.lingers_until_s > LONG_S
            return f"{BOTH}; {LEAK}; test is stopped"
        if plan.point and len(plan.baseline.runs) == 2:
            return f"{BOTH}; fault happens; {LEAK}; test pauses in vain; {CLEAN_UP}; {REST}"
        return CLEANING

    report, plans = await search_plans(history_of, "reject:create:secrets:tls:1")
    assert report.results[0].verdict is Verdict.PASSED and sum(plan.point is not None for plan in plans) == 2


async def test_test_that_does_not_survive_the_waits_is_explored_without_them():
    report, plans = await search_plans(
        lambda plan: f"{BOTH}; test pauses long; test fails" if plan.is_patient else BOTH
    )
    assert report.has_passed and [plan.is_patient for plan in plans] == [True, True, False, False, False]
    assert "its clean-up may hide a bug" in format_report(report)


async def test_run_with_nothing_to_compare_is_not_a_pass():
    report, _ = await search_plans(lambda plan: f"{BOTH}; fault happens; {CLEAN_UP}; {REST}")
    assert not report.has_passed
    lines = list_lines(report)
    assert lines[0] == f"NOT COMPARED {POINT}" and lines[-1].endswith(
        "0 passed, 0 failed, 0 not reached, 1 not compared; nothing was checked"
    )


@pytest.mark.parametrize(
    ("then", "problems"), [(REST, ["leaked: Secret default/tls"]), (f"{REST}; cluster deletes Secret tls", [])]
)
async def test_outage_is_compared_with_runs_that_delete_the_parent_without_a_fault(then, problems):
    def history_of(plan):
        if plan.point:
            return f"{BOTH}; fault happens; user deletes the parent; {then}"
        retained = f"{BOTH}; operator creates Claim retained"
        return f"{retained}; user deletes the parent; {REST}; cluster deletes Secret tls" if plan.deletion else retained

    report, plans = await search_plans(history_of, "outage:create:secrets:tls:1")
    assert list(map(str, report.results[0].problems)) == problems and report.has_passed is not bool(problems)
    assert sum(plan.deletion is not None for plan in plans) == 2


async def test_report_has_the_output_of_a_failed_test_but_not_that_of_the_operator():
    async def run(plan):
        outcome = record(f"{BOTH}; test fails" if plan.point else BOTH, reached=plan.point and plan.point.write)
        noise = "event\n" * 100
        outcome.logs = {"test": f"error: step 2 went wrong\n{noise}cleaning up", "operator": "reconciling"}
        return outcome

    report = await Search(run, SearchOptions(faults=[FaultType.KILL])).explore()
    text = format_report(report, locate_output=lambda result: f"/saved/{result.point}")
    assert "error: step 2 went wrong" in text and "cleaning up" in text and "reconciling" not in text
    assert f"  Output: /saved/{POINT}\n" in text


async def search_race(is_tainted, later=""):
    """Only the second run without faults is tainted. `is_tainted` takes the fault and the number of its run.
    `later` also happens when a fault is repeated."""

    async def run(plan):
        fault = plan.point and plan.point.fault
        runs[fault] += 1
        has_taint = is_tainted(fault, runs[fault]) if fault else runs[fault] == 2
        history = FIRST + "; operator sets Secret tls taint=yes" * has_taint + later * (bool(fault) and runs[fault] > 1)
        outcome = record(history, reached=plan.point and plan.point.write)
        outcome.possible = [[FaultType.DELAY]]
        return outcome

    runs = Counter()
    return await Search(run, SearchOptions(faults=[FaultType.DELAY])).explore(), runs


async def test_race_of_the_runs_without_faults_fails_the_delay_that_decides_it():
    report, runs = await search_race(lambda fault, _: fault is FaultType.DELAY)
    lines = list_lines(report)
    assert not report.has_passed and len(report.results) == 1 and runs[FaultType.LAG] == RUNS_PER_ORDER
    assert lines[0] == "FAILED delay:create:secrets:tls:1"
    assert lines[3] == '    changed: Secret default/tls: spec.taint is "yes", expected absent'


@pytest.mark.parametrize(
    ("is_tainted", "pairs"),
    [
        pytest.param(lambda *_: True, 1, id="always"),
        pytest.param(lambda *_: False, 1, id="never"),
        pytest.param(lambda fault, number: fault is FaultType.DELAY or number == 6, 6, id="once after lag too"),
        pytest.param(lambda fault, number: fault is FaultType.DELAY and number != 7, 6, id="once not after delay"),
    ],
)
async def test_race_that_does_not_depend_on_the_write_is_only_noted(is_tainted, pairs):
    report, runs = await search_race(is_tainted)
    assert report.has_passed and runs[FaultType.LAG] == pairs and "comes and goes" in format_report(report)


async def test_loss_in_a_run_that_only_checks_a_race_fails_the_point():
    report, _ = await search_race(lambda *_: False, "; operator deletes Secret tls; operator creates Secret tls")
    assert not report.has_passed and "    lost: Secret default/tls" in format_report(report)
