"""A simulated cluster for the tests of `kajitori why`."""

import pytest

from kajitori.testing.simulated import simulated_cluster


@pytest.fixture
async def cluster():
    """Two simulated nodes of 4 CPUs each."""
    async with simulated_cluster(2) as started:
        yield started
