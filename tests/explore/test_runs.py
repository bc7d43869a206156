"""The state of a run, without a cluster."""

import pytest

from kajitori.apiserver.requests.info import request_info
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.types import Request
from kajitori.explore.runs.activity import Activity
from kajitori.explore.runs.outdated import OutdatedReads
from kajitori.explore.runs.process import OperatorProcess
from kajitori.kit.clock import SystemClock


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
