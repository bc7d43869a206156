"""Settings for every test process, including those of `examples/`."""

import gc

import pytest

from kajitori.kit.interpreter import YOUNG_MAX
from tests.support.needed_programs import need_programs
from tests.support.sweeps import mark_unsampled

# With Python's defaults, the collector takes a sixth of the CPU time: it scans all collected tests again and again.
gc.set_threshold(YOUNG_MAX)


def pytest_collectstart(collector: pytest.Collector) -> None:
    if collector.nodeid == "examples":  # users copy these tests, so they cannot have this project's markers
        collector.add_marker("sweep")


@pytest.hookimpl(tryfirst=True)  # before `-m` selects tests
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    mark_unsampled(items)


def pytest_collection_finish() -> None:
    gc.freeze()


def pytest_runtest_setup(item: pytest.Item) -> None:
    for marker in item.iter_markers("needs"):
        need_programs(*marker.args)


def pytest_runtest_teardown() -> None:
    # `kajitori test` turns the collector off until its cluster is ready. If it fails earlier in this process, the
    # garbage of all later tests would stay, which amounts to gigabytes.
    gc.enable()


# It needs real containers; tests/e2e/test_rootless.py runs it as an ordinary user.
collect_ignore = ["examples/operator-image"]
