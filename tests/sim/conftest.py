"""Simulated nodes keep the same invariants as the kubelet."""

import pytest

from kajitori.sim import pod_status, running
from tests.support.kubelet.invariants import broken_in_status


@pytest.fixture(autouse=True)
def _phase_invariants(monkeypatch):
    broken = []

    def checked_next_status(pod, *rest):
        found = pod_status.next_status(pod, *rest)
        if "phase" in found.status:
            old = pod.get("status") or {}
            broken.extend(broken_in_status(pod["spec"], old, old | found.status))
        return found

    monkeypatch.setattr(running, "next_status", checked_next_status)
    yield
    assert not broken
