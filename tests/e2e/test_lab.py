"""The laboratory's real mode."""

import pytest

from kajitori import lab
from tests.support.lab import with_service

pytestmark = pytest.mark.e2e


class Two(lab.Autoscaler):
    def decide(self, service):
        return 2 if service.rate else None


def test_real_containers_serve_the_load_and_follow_the_autoscaler():
    experiment = with_service({"use": Two, "every": "5s"}, "20s", requests=20, cpuPerRequest="2ms", cpu="200m")
    results = lab.run(experiment, mode="real", progress=False)
    assert not results.failures
    model, real = results.summary
    assert real["policy"] == "fixed real" and real["scalings"] == 1 and real["failed_percent"] < 5
    assert real["requests"] == pytest.approx(model["requests"], rel=0.2)
    assert real["cpu_used_hours"] == pytest.approx(model["cpu_used_hours"], rel=0.25)
    assert results.requests("fixed real", 1)["pods"][-1] == 2
