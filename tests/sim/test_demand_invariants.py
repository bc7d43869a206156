"""Under random events, neither engine loses a request, works for free, or knows the future."""

import math
import random

import numpy as np
import pytest

from kajitori.api.meta import ObjectKey
from kajitori.sim.demand.intervals import totals_of
from kajitori.sim.demand.load import Cost, Load
from kajitori.sim.demand.model import Demand
from kajitori.sim.demand.requests.engine import RequestEngine
from kajitori.sim.demand.requests.settings import Balance, Call, Network, Operation, Retry, Traffic
from kajitori.sim.demand.series import Series

WEB, DB = ObjectKey("default", "web"), ObjectKey("default", "db")
COST_S, CORES, NODES = 0.04, 1.5, ("a", "b")
LOADED_S, END_S = 60, 400


def pod(uid, app, node, cpu):
    resources = {"requests": {"cpu": "100m"}, "limits": {"cpu": cpu} if cpu else {}}
    return {
        "metadata": {"uid": uid, "name": uid, "namespace": "default", "labels": {"app": app}},
        "spec": {"nodeName": node, "containers": [{"name": "main", "resources": resources}]},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    }


def random_load(key, rng):
    return Load(
        namespace="default",
        selector={"app": key.name},
        requests=Series(range(0, LOADED_S + 1, 10), [*rng.choices([0, 5, 20, 70], k=6), 0]),
        cost=Cost(COST_S, 0),
        timeout_s=rng.choice([0.5, 10]),
        draw_costs_s=lambda _, count: np.full(count, COST_S),
    )


def random_traffic(rng):
    call = Call("db", 0.4, Retry(rng.choice([0.3, math.inf]), 2, 0.1, rng.choice([0.2, math.inf])))
    return {
        "web": Traffic(
            {"": Operation([[call, call], [call]])}, concurrency=rng.choice([3, math.inf]), client=Retry(2, 1)
        ),
        "db": Traffic(queue_limit=rng.choice([0, 5, math.inf]), balance=Balance(connections=rng.randrange(3))),
    }


def change(demand, rng, *, loses_nodes):
    """Adds, resizes, deletes or removes a pod, or lets a node fail or return."""
    number, kind = rng.randrange(8), rng.random()
    document = pod(str(number), ("web", "db")[number % 2], NODES[number // 4], rng.choice(["100m", "500m", "2", ""]))
    running = demand.pods.get(str(number))
    if kind < 0.2 or (running and running.killed_s < math.inf):
        demand.remove_pod(str(number))
    elif kind < 0.3:
        demand.put_pod(document | {"metadata": document["metadata"] | {"deletionTimestamp": "now"}})
    elif kind < 0.45 and loses_nodes:
        demand.put_node(rng.choice(NODES), CORES, is_lost=rng.random() < 0.5)
    else:
        demand.put_pod(document)


@pytest.mark.sweep
@pytest.mark.parametrize("seed", range(12))
@pytest.mark.parametrize("engine", ["formulas", "requests"])
def test_requests_and_cpu_time_are_conserved(engine, seed):
    rng, now_s, intervals, loses_nodes = random.Random(seed), 0.0, [], seed % 2
    demand, loads = Demand(lambda: now_s), {key: random_load(key, rng) for key in (WEB, DB)}
    demand.on_interval = intervals.append
    if engine == "requests":
        demand.engine = RequestEngine(loads, random_traffic(rng), Network(0, 0.05), (0, END_S), seed)
    for node in NODES:
        demand.put_node(node, CORES)
    for key, load in loads.items():
        demand.put_load(key, load)
    while now_s < LOADED_S:
        change(demand, rng, loses_nodes=loses_nodes)
        now_s += rng.choice([0, rng.expovariate(0.5)])
    now_s = END_S
    demand.advance()

    assert max(each.node_cpu.max() for each in intervals) <= CORES + 1e-6
    for key in loads:
        balance = 0
        for interval in intervals:
            flow = interval.activity.flows[key]
            balance += flow.sent - flow.served - flow.failed
            assert balance == pytest.approx(flow.unfinished, abs=1e-3)
            waits_s = flow.latencies_s if flow.states is None else flow.states[1:3].ravel()
            assert max(waits_s, default=0) <= interval.until_s
        totals = totals_of(key, intervals)
        for each in filter(None, (totals, totals.clients, *totals.calls.values())):
            assert each.requests == pytest.approx(each.ended, abs=1e-3)
    # A request that is lost with its node may have computed for a while.
    db = totals_of(DB, intervals)
    wasted_s = 10 * COST_S if loses_nodes and engine == "requests" else 0
    assert db.served > 0 and -1e-3 <= db.cpu_used_s - db.served * COST_S <= wasted_s + 1e-3


def test_a_sidecar_is_measured_but_an_ordinary_init_container_is_not():
    demand, document = Demand(lambda: 0.0), pod("1", "web", "a", "")
    document["spec"]["initContainers"] = [{"name": "setup"}, {"name": "proxy", "restartPolicy": "Always"}]
    demand.put_pod(document, base_cpu=0.2)
    assert demand.usage().cpu[demand.pods["1"].slots].tolist() == [0.1, 0.1]
