"""The parts of the real mode that need no containers."""

import socket
import sys
import time
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from kajitori import lab
from kajitori.lab.engine.simulation import simulate
from kajitori.lab.real.caller import Caller, Pool
from kajitori.lab.real.generator import arrivals
from kajitori.lab.real.meter import RealMeter
from kajitori.lab.real.objects import Graph, call_settings, server_settings
from kajitori.lab.real.server import Server
from kajitori.lab.real.wire import Channel, Loop
from kajitori.sim.demand.requests.settings import Call
from tests.support.lab import graph, hpa, simulated, with_service

KEPT = {"balance": {"per": "connection"}}


def exchange(count, **entries):
    """The totals of each service, after so many requests were sent to `web` at once. All servers share one loop."""
    experiment, loop, results = lab.load(graph("1s", **entries)), Loop(), []
    services = experiment.workload_of(1).services
    with ExitStack() as stack:
        sockets = {name: stack.enter_context(socket.socket()) for name in entries}
        for each in sockets.values():
            each.bind(("127.0.0.1", 0))
        addresses = {name: each.getsockname() for name, each in sockets.items()}
        wiring, servers = Graph(experiment.policies[0].traffic(experiment.services), addresses, None), []
        for service in (each for each in services if each.replicas):
            sockets[service.key.name].listen()
            settings = SimpleNamespace(**server_settings(service, wiring))
            servers.append(Server(loop, sockets[service.key.name], settings, "pod"))
        settings = SimpleNamespace(**call_settings(Call("web"), wiring))
        pool = Pool(loop, "", settings)
        for _ in range(count):
            Caller(pool, settings).call(time.monotonic(), 0, results.append)
        while len(results) < count:
            for server in servers:
                loop.at(0, lambda: None)  # an idle server must not make the others wait
                server.turn()
        for key in loop.selector.get_map().values():
            key.fileobj.close()
    meter = RealMeter(services)
    meter.read(";".join(["0 0", pool.tally.report(), *(server.report() for server in servers)]) + "\n")
    return [meter.totals(service.key, 0, 1) for service in services]


@pytest.mark.parametrize("limit", [{"timeout": "1ms"}, {"queueLimit": 0}])
def test_the_server_spends_the_stated_time_and_drops_what_cannot_wait(limit):
    [web] = exchange(3, web={"requests": 1, "cpuPerRequest": "50ms", **KEPT, **limit})
    assert (web.requests, web.failed, web.clients.failed, web.unfinished) == (3, 2, 2, 0)
    assert web.cpu_used_s >= 0.05


def test_the_generator_and_the_server_cause_the_load_and_the_cpu_time_of_the_model():
    web = {"requests": 20, "cpuPerRequest": "4ms", "timeout": "1m", **KEPT}
    model = simulated(graph("3m", web=web)).metrics
    assert len(list(arrivals([20] * 180, 1))) == pytest.approx(model["requests"], rel=0.1)
    # The server counts CPU time, not wall time, so other programs do not change this.
    [real] = exchange(50, web=web)
    assert (real.served, real.failed) == (50, 0)
    assert real.cpu_used_s / 50 == pytest.approx(3600 * model["cpu_used_hours"] / model["requests"], rel=0.25)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has error queues")
def test_a_queued_socket_error_does_not_keep_the_loop_awake():
    loop = Loop()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        connection = socket.create_connection(listener.getsockname())
        # An ICMP error needs root, but the timestamp of a sent packet goes to the same queue.
        so_timestamping, software_on_transmit = 37, 18
        connection.setsockopt(socket.SOL_SOCKET, so_timestamping, software_on_transmit)
        channel = Channel(loop, connection, print)
        channel.send("report")
        assert loop.selector.select(60)
        loop.turn()
        assert (loop.selector.select(0), channel.is_open) == ([], True)
        channel.close()


def test_the_server_makes_its_calls():
    calls = ["a", {"service": "a", "probability": 0}, {"parallel": ["a", "b"]}]
    web, a, b = exchange(2, web={"requests": 1, "calls": calls}, a={}, b=KEPT)
    assert (web.clients.served, a.served, b.served, web.calls["a"].served) == (2, 4, 2, 4)


@pytest.mark.parametrize(
    ("db", "timeout", "timeouts"), [({"replicas": 0}, "1m", 0), ({"cpuPerRequest": "1h"}, "1ms", 3)]
)
def test_a_rejected_connection_and_a_timeout_are_retried(db, timeout, timeouts):
    web, _ = exchange(1, web={"requests": 1, "calls": [{"service": "db", "timeout": timeout, "retries": 2}]}, db=db)
    assert (web.clients.failed, web.calls["db"].retries, web.calls["db"].timeouts) == (1, 2, timeouts)


def test_arrivals_follow_the_rates_and_the_seed():
    times_s = [time_s for time_s, _ in arrivals([1000, 0, 4000], 1)]
    assert [sum(int(each) == second for each in times_s) for second in range(3)] == pytest.approx([1000, 0, 4000], 0.1)
    assert times_s == sorted(time_s for time_s, _ in arrivals([1000, 0, 4000], 1))


def test_overlapping_and_partial_reads_of_a_log_count_each_request_once():
    [web] = lab.load(with_service(requests=1)).workload_of(1).services
    meter, lines = RealMeter([web]), ["start 5.0\n", "0 0;calls//web sent=4 0.25\n", "1 0;calls//web failed=1 1.5\n"]
    for text in ("".join(lines)[:-3], "".join(lines[1:]), "".join(lines)):
        meter.read(text)
    totals = meter.totals(web.key, 0, 2).clients
    assert (totals.requests, totals.failed, totals.unfinished, totals.latency_mean_s) == (4, 1, 1, 0.875)
    assert (meter.totals(web.key, 0, 1).clients.overdue_change, totals.overdue_change) == (0, 1)


@pytest.mark.parametrize(("lag_s", "load", "count"), [(0.002, 1, 0), (0.05, 1, 1), (0.002, 25, 1)])
def test_a_busy_machine_gives_a_warning_whatever_the_slo(lag_s, load, count):
    meter = RealMeter(lab.load(with_service(requests=1, slo="1m")).workload_of(1).services)
    meter.read(f"0 {lag_s}\n")
    assert len(list(meter.warnings(load, 2))) == count


def test_the_summary_has_the_error_of_the_model_and_both_rankings():
    policies = [{"name": f"hpa-{target}", "autoscaler": hpa(target)} for target in (25, 100)]
    experiment = lab.load(
        with_service(requests=16, cpu="100m", replicas=4) | {"mode": "real", "policies": policies}, engine="formulas"
    )
    results, (low, _, high, _) = lab.Results(experiment), experiment.policies
    for policy, stand_in in zip(experiment.policies, (low, high, high, low), strict=True):
        run = simulate(experiment, stand_in, 1, lambda _: None)
        run.policy = policy.name
        results.add(0, run)
    assert "the model ranks hpa-25, hpa-100, but real containers hpa-100, hpa-25" in repr(results)
    # 4 pods for 600 s, against 4 pods for 315 s and one for the rest.
    assert "+55.3 %" in repr(results)
