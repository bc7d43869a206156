"""Divides the cases of each sweep between `./run test` and `./run slow`."""

from collections import Counter
from collections.abc import Iterable

import pytest

SAMPLED_EVERY = 8


def mark_unsampled(items: Iterable[pytest.Item]) -> None:
    """Marks all but a sample of the tests of each function, module or directory that has the marker `sweep`."""
    seen = Counter[str]()
    for item in items:
        sweep = next((node.nodeid.partition("[")[0] for node, _ in item.iter_markers_with_node("sweep")), None)
        is_fast = not item.get_closest_marker("slow") and not item.get_closest_marker("unsampled")
        if sweep is not None and is_fast:
            if seen[sweep] % SAMPLED_EVERY:
                item.add_marker("unsampled")
            seen[sweep] += 1
