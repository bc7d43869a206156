"""A node with a fake runtime, and the invariants of every status."""

from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from kajitori.kubelet.pods import status, worker
from kajitori.kubelet.volumes import local
from tests.support.kubelet.invariants import broken_on_node
from tools.harness.fakes.node import fake_node


@pytest.fixture
async def node():
    async with fake_node() as started:
        yield started


@pytest.fixture
def bind_local(monkeypatch):
    """Replaces the bind mount of a `local` volume, which needs root."""
    bind = Mock(side_effect=lambda _, target: target.mkdir(parents=True, exist_ok=True))
    monkeypatch.setattr(local, "bind_directory", bind)
    monkeypatch.setattr(local, "one_way_view", lambda source, _: nullcontext(source))
    return bind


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
