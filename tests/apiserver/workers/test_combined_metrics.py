from kajitori.apiserver.workers.metrics import Totals, snapshot
from kajitori.kit.exposition import Distribution, Family


def worker(requests, events=7, started=100):
    values = (
        ("apiserver_request_total", "counter", requests),
        ("apiserver_request_duration_seconds", "histogram", Distribution((1,), (requests, 1), 2.0)),
        ("apiserver_watch_cache_events_received_total", "counter", events),
        ("apiserver_storage_objects", "gauge", 5),
        ("apiserver_longrunning_requests", "gauge", 2),
        ("process_start_time_seconds", "gauge", started),
    )
    return snapshot(Family(name, kind, "", lambda value=value: [({"a": "b"}, value)]) for name, kind, value in values)


def values_of(totals):
    return {family.name: value for family in totals.families() for _, value in family.read()}


def test_request_metrics_are_summed_and_cluster_state_metrics_are_not():
    totals = Totals()
    totals.update(1, worker(10))
    totals.update(2, worker(3, started=90))
    assert values_of(totals) == {
        "apiserver_request_total": 13,
        "apiserver_request_duration_seconds": Distribution((1,), (13, 2), 4.0),
        "apiserver_watch_cache_events_received_total": 7,
        "apiserver_storage_objects": 5,
        "apiserver_longrunning_requests": 4,
        "process_start_time_seconds": 90,
    }


def test_counters_keep_the_counts_of_a_worker_that_restarts():
    totals = Totals()
    totals.update(1, worker(10))
    for expected in (13, 16):
        totals.update(2, worker(3))
        totals.retire(2)
        found = values_of(totals)
        assert (found["apiserver_request_total"], found["apiserver_longrunning_requests"]) == (expected, 2)
    totals.update(2, worker(1))
    assert values_of(totals)["apiserver_request_total"] == 17
