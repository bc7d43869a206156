"""Fractions of GPUs, the six policies of "Beware of Fragmentation", and fair sharing."""

from collections import Counter

import numpy as np
import pytest

from kajitori.lab.demand import Request
from kajitori.lab.plugins.fragments import SHAPES_MAX, GpuFragments, typical
from tests.support.lab import simulated


def in_turn(*pods):
    return [{"name": f"p{at}", "start": f"{at}s", **pod} for at, pod in enumerate(pods)]


def test_a_fraction_must_fit_on_one_device():
    workload = in_turn({"gpus": 0.6}, {"gpus": 0.7}, {"gpus": 0.5}, {"gpus": 0.3}, {"gpus": 1})
    pods = simulated({"nodes": [{"gpus": 2}], "workload": workload}).pods
    assert pods["gpu_devices"].tolist() == ["0", "1", "", "1", ""]


def test_preemption_frees_a_device_and_leaves_the_other_pods_on_theirs():
    workload = in_turn({"gpus": 0.6, "priority": 1}, {"gpus": 0.7}, {"gpus": 0.4}, {"gpus": 0.9, "priority": 5})
    pods = simulated({"nodes": [{"gpus": 2}], "workload": workload}).pods
    assert pods["outcome"].tolist() == ["running", "preempted", "running", "running", "pending"]
    assert pods["gpu_devices"].tolist() == ["0", "1", "0", "1", ""]


@pytest.mark.parametrize("policy", ["default", "random", "fgd"])
def test_no_policy_overdraws_a_device(policy):
    entry = {
        "count": 60,
        "every": "5s",
        "duration": {"exponential": "3m"},
        "cpu": 1,
        "priority": {"choice": [0, 0, 1]},
    }
    nodes = [{"name": "a", "count": 2, "cpu": 16, "gpus": 4}, {"name": "b", "cpu": 16, "gpus": 2.5}]
    workload = [entry | {"gpus": {"choice": [0, 0.25, 0.4, 0.7, 1, 2]}}]
    pods = simulated({"nodes": nodes, "workload": workload}, policies=[policy]).pods
    for time_s in pods["scheduled_s"]:
        used = Counter()
        for at in np.flatnonzero((pods["scheduled_s"] <= time_s) & (time_s < pods["ended_s"])):
            for device in pods["gpu_devices"][at].split():
                used[pods["node"][at], device] += min(1000, round(1000 * pods["gpus"][at]))
        assert all(amount <= (500 if key == ("b-1", "2") else 1000) for key, amount in used.items())
    assert np.count_nonzero(pods["outcome"] == "succeeded") == 60


@pytest.mark.parametrize(
    ("policy", "node"),
    [("bestfit", "small-1"), ("dotprod", "small-1"), ("gpupacking", "b-1"), ("gpuclustering", "a-1")],
)
def test_each_baseline_prefers_its_kind_of_node(policy, node):
    def on(name, gpus):
        return {"gpus": gpus, "spec": {"nodeSelector": {"kubernetes.io/hostname": name}}}

    nodes = [{"name": name, "cpu": 64, "gpus": 8} for name in ("idle", "a", "b")] + [{"name": "small", "gpus": 1}]
    workload = in_turn(on("a-1", 0.2), on("b-1", 0.6), on("b-1", 1), {"gpus": 0.3, "cpu": 1})
    experiment = {"nodes": nodes, "workload": workload, "tieBreak": "first"}
    assert simulated(experiment, policies=[policy]).pods["node"][-1] == node


def test_fgd_keeps_the_gap_that_typical_pods_need():
    workload = in_turn({"gpus": 0.5}, {"gpus": 0.3}, {"gpus": 0.7})
    fgd = {"name": "fgd", "score": "fgd", "args": {"shapes": [{"gpus": 0.5}]}}
    packed, kept = (simulated({"nodes": [{"gpus": 2}], "workload": workload}, policies=[p]) for p in ("bestfit", fgd))
    assert packed.pods["gpu_devices"].tolist() == ["0", "0", "1"]
    assert kept.pods["gpu_devices"].tolist() == ["0", "1", "1"]


def test_fragments_follow_their_definition():
    mix = Counter({Request(1000, 0, 500): 2, Request(8000, 0, 2000, ("A",)): 1, Request(1000, 0, 0): 1})
    measure = GpuFragments(mix)
    free, cpu = np.array([[1000, 1000, 300]] * 3), np.array([8000, 8000, 500])
    allowed = measure.allowed(["A", "B", "A"])
    assert measure.of(free, cpu, allowed) == pytest.approx([(3 * 300 + 2300) / 4, (2 * 300 + 2 * 2300) / 4, 2300])
    by_device = measure.by_device(free, cpu, allowed, 600)
    assert by_device[:, 0] == pytest.approx(measure.of(free - [600, 0, 0], cpu, allowed))
    assert np.isinf(by_device[:, 2]).all()


def test_typical_shapes_cover_95_percent_and_are_bounded():
    assert typical(Counter({Request(1): 90, Request(2): 6, Request(3): 4})) == {Request(1): 90, Request(2): 6}
    assert len(typical(Counter(map(Request, range(5000))))) == SHAPES_MAX


def test_fair_sharing_serves_the_tenant_with_the_smallest_share():
    workload = [{"name": name, "tenant": name, "count": 4, "cpu": 1} for name in ("greedy", "modest")]
    weighted = {"name": "weighted", "use": "fairshare", "args": {"weights": {"modest": 4}}}
    served = [
        Counter(pods["tenant"][pods["outcome"] == "running"])["modest"]
        for policy in ("default", "fairshare", weighted)
        for pods in [simulated({"nodes": [{"cpu": 4}], "workload": workload}, policies=[policy]).pods]
    ]
    assert served == [0, 2, 3]
