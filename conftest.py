"""Garbage collection settings for every test process, including those of `examples/`.

With Python's defaults, the collector takes a sixth of the CPU time: it scans all collected tests again and again.
"""

import gc

from kajitori.kit.interpreter import YOUNG_MAX

gc.set_threshold(YOUNG_MAX)


def pytest_collection_finish() -> None:
    gc.freeze()


# It needs real containers; tests/e2e/test_rootless.py runs it as an ordinary user.
collect_ignore = ["examples/operator-image"]
