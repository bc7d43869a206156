"""The parts of the real mode that need no containers."""

import socket
import threading
import time

import pytest

from kajitori import lab
from kajitori.api.meta import ObjectKey
from kajitori.lab.engine.simulation import simulate
from kajitori.lab.real import server
from kajitori.lab.real.generator import Generator, arrivals
from kajitori.lab.real.meter import RealMeter
from tests.support.lab import hpa, with_service

WEB = ObjectKey("default", "web")


def exchange(address, requests):
    """The totals after sending each (due time, CPU time), with a timeout of 100 s."""
    generator, meter = Generator(address, 100, time.monotonic() - 200), RealMeter()
    for due_s, cpu_s in requests:
        generator.send(due_s, cpu_s)
    while generator.in_flight:
        generator.work_until(generator.now_s() + 0.01)
    meter.logs[WEB].read(generator.report(0) + "\n")
    return meter.totals(WEB, 0, 201)


def test_the_server_spends_the_stated_time_and_drops_what_has_waited_too_long():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(1)
        serving = threading.Thread(target=server.serve, args=(listener,))
        serving.start()
        totals = exchange(listener.getsockname(), [(200, 0.03), (0, 60), (200, 0.02)])
        serving.join()
    assert (totals.requests, totals.failed, totals.backlog) == (3, 1, 0)
    assert 0.05 <= totals.cpu_used_s < 60


def test_a_rejected_connection_is_a_failure():
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        assert exchange(unused.getsockname(), [(200, 0.01)]).failed == 1


def test_arrivals_follow_the_rates_and_the_seed():
    times_s = [time_s for time_s, _ in arrivals([1000, 0, 4000], [0.001], 1)]
    assert [sum(int(each) == second for each in times_s) for second in range(3)] == pytest.approx([1000, 0, 4000], 0.1)
    assert times_s == sorted(time_s for time_s, _ in arrivals([1000, 0, 4000], [0.001], 1))


def test_overlapping_and_partial_reads_of_a_log_count_each_request_once():
    meter, lines = RealMeter(), ["start 5.0\n", "0 2 0.1 0 0:0.25\n", "1 1 0.1 0 0:1.5 1:-1\n", "end\n"]
    for text in ("".join(lines[:2]) + "1 1 0.1 0 0:1", "".join(lines[1:3]), "".join(lines)):
        meter.logs[WEB].read(text)
    totals = meter.totals(WEB, 0, 2)
    assert (totals.requests, totals.failed, totals.latency_mean_s) == (3, 1, 0.875) and meter.logs[WEB].has_ended


def test_the_summary_has_the_error_of_the_model_and_both_rankings():
    policies = [{"name": f"hpa-{target}", "autoscaler": hpa(target)} for target in (25, 100)]
    experiment = lab.load(with_service(requests=16, cpu="100m", replicas=4) | {"mode": "real", "policies": policies})
    results, (low, _, high, _) = lab.Results(experiment), experiment.policies
    for policy, stand_in in zip(experiment.policies, (low, high, high, low), strict=True):
        run = simulate(experiment, stand_in, 1, lambda _: None)
        run.policy = policy.name
        results.add(0, run)
    assert "the model ranks hpa-25, hpa-100, but real containers hpa-100, hpa-25" in repr(results)
    # 4 pods for 600 s, against 4 pods for 315 s and one for the rest.
    assert "+55.3 %" in repr(results)
