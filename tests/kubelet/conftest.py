"""A node with a fake runtime, and the invariants of every status."""

import pytest

from kajitori.kubelet.pods import status, worker
from kajitori.testing.node import fake_node
from tests.support.kubelet.invariants import broken_on_node


@pytest.fixture
async def node():
    async with fake_node() as started:
        yield started


@pytest.fixture(autouse=True)
def _phase_invariants(monkeypatch):
    """A worker logs its exceptions and goes on, so the failures are collected until the test's end."""
    broken = []

    def checked_status(state, *rest):
        found = status.next_status(state, *rest)
        broken.extend(f"{state.full_name}: {each}" for each in broken_on_node(state, found))
        return found

    monkeypatch.setattr(worker, "next_status", checked_status)
    yield
    assert not broken
