"""The cached filters and scores of every built-in policy equal the computed ones."""

import pytest

from kajitori.kit import shortcuts
from kajitori.lab.plugins import BUILT_IN
from kajitori.scheduler.framework import Score
from tests.support.caches import checking_rows
from tests.support.lab import simulated

NODES = [{"name": "a", "count": 3, "cpu": 16, "gpus": 4}, {"name": "b", "count": 2, "cpu": 32, "gpus": 8}]
REQUESTS = {"cpu": {"choice": [1, 4]}, "memory": {"choice": ["1Gi", "8Gi"]}, "gpus": {"choice": [0, 0.25, 0.7, 1, 2]}}
EXPERIMENT = {"nodes": NODES, "workload": [{"count": 60, "every": "5s", "duration": {"exponential": "2m"}, **REQUESTS}]}


@pytest.mark.sweep
@pytest.mark.parametrize("policy", ["default", *(name for name, kind in BUILT_IN.items() if issubclass(kind, Score))])
def test_policy_does_not_depend_on_caches(policy, monkeypatch):
    with checking_rows():
        cached = simulated(EXPERIMENT, policies=[policy]).pods
    monkeypatch.setattr(shortcuts, "turned_off", lambda: frozenset(shortcuts.NAMES))
    plain = simulated(EXPERIMENT, policies=[policy]).pods
    for column in ("node", "gpu_devices", "scheduled_s"):
        assert cached[column].tolist() == plain[column].tolist()
