"""Settings for all tests: results depend neither on the machine's load nor on random examples.

`pytest --hypothesis-profile=explore` draws new examples every time, and ten times as many.
"""

import pytest
from hypothesis import HealthCheck, settings

settings.register_profile(
    "the same everywhere", deadline=None, derandomize=True, suppress_health_check=[HealthCheck.too_slow]
)
settings.register_profile("explore", settings.get_profile("the same everywhere"), derandomize=False, max_examples=1_000)
settings.load_profile("the same everywhere")


@pytest.fixture(scope="session")
def anyio_backend():
    """Runs asynchronous tests on asyncio alone. A module may override this to choose uvloop."""
    return "asyncio"
