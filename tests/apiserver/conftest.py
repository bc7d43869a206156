"""A whole API server in this process, in virtual time."""

import pytest

from tools.harness.fakes.cluster import ControlPlane


@pytest.fixture
async def plane():
    """A fresh control plane that allows everything."""
    async with ControlPlane() as started:
        yield started
