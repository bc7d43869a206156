"""Which runs a search makes, and what it reports, without a cluster."""

import asyncio
from collections import Counter

import pytest

from kajitori.explore.report import format_report
from kajitori.explore.search import BASELINES_MAX, CONFIRMATIONS, CannotExplore, Search, SearchOptions
from kajitori.explore.verdict.outcome import Outcome
from kajitori.explore.verdict.points import FaultType, Write, WriteLog, list_points, parse_point
from kajitori.explore.verdict.results import Verdict
from tests.support.histories import record


def creations(*names):
    return [Write("create", "roles", name) for name in names]


def test_point_with_a_random_name_is_found_by_its_position():
    points = list_points([creations("system:a", "x1"), creations("system:a", "x2")], [FaultType.KILL])
    assert list(map(str, points)) == ["kill:create:roles:system:a:1", "kill:create:roles:*:2"]
    assert [parse_point(str(point)) for point in points] == points
    log = WriteLog(points[1])
    assert list(map(log.record, creations("system:a", "x3", "x4"))) == [None, FaultType.KILL, None]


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
        "NOTE There is no `miss` point, because the test writes nothing that the operator reads. Create and change "
        "your resource in the test, not in the setup.",
        "Fault points: 1 passed, 1 failed, 1 not reached, 3 not tried (raise the limit of 3 runs)",
    ]


@pytest.mark.parametrize(
    ("outcome", "message"), [(Outcome(failure="it failed"), "without any fault"), (Outcome(), "changed nothing")]
)
async def test_search_needs_a_passing_test_with_writes(outcome, message):
    with pytest.raises(CannotExplore, match=message):
        await Search(lambda _: asyncio.sleep(0, outcome), SearchOptions()).explore()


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


async def search(history_of, **options):
    """`history_of` gets the fault point's text, or None, and the number of that run. Returns the runs too."""
    runs = Counter()

    async def run(point):
        name = point and str(point)
        runs[name] += 1
        return record(history_of(name, runs[name]), reached=point and point.write)

    return await Search(run, SearchOptions(**{"faults": [FaultType.KILL]} | options)).explore(), runs


BOTH = "operator creates Secret tls; operator creates Secret login"
FIRST = "operator creates Secret tls"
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
    assert format_report(report).splitlines() == [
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
    assert format_report(report).splitlines() == [
        "NOTE A difference in Secret default/tls (spec.color) comes and goes even without faults, "
        "so it fails no point.",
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
    assert format_report(report).splitlines() == [
        "FAILED without faults",
        "    the operator never stops writing: patch secrets tls, in a hot loop",
        "  If this is intended: --ignore Secret/tls:metadata.resourceVersion",
        "",
        "Fault points: 2 passed, 0 failed, 0 not reached; failed without faults",
    ]


async def test_each_fault_without_a_point_is_explained():
    report, _ = await search(lambda point, number: BOTH, faults=list(FaultType))
    notes = [line for line in format_report(report).splitlines() if line.startswith("NOTE There is no")]
    assert [note.split("`")[1] for note in notes] == ["miss", "conflict", "lag", "stale", "drift"]
    assert "KUBE_FEATURE_WatchListClient=false" in notes[3]


async def test_default_search_names_the_points_that_it_leaves_out():
    async def run(point):
        children = [Write("delete", "roles", "a")]
        return Outcome(
            [[]], creations("a"), children=children, possible=[[FaultType.LAG]], reached=point and point.write
        )

    text = format_report(await Search(run, SearchOptions()).explore())
    assert "`--faults all` adds these points: 1 `lag`, 1 `drift`.\nFault points: 3 passed" in text
