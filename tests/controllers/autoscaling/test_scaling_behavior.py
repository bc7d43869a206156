"""The limits that an autoscaler's `behavior` sets to the speed of changes, minute by minute."""

from typing import Any

import pytest

from tests.support.controllers.autoscaled import Adapters, autoscaling, be_the_replicaset, make_autoscaler, size, start

PER_POD_M = 50
"""A pod's usage at which the autoscaler keeps the size."""
MINUTE = 60


def by(kind: str, value: int, period_s: int = MINUTE, window_s: int = 0) -> dict[str, Any]:
    policy = {"type": kind, "value": value, "periodSeconds": period_s}
    return {"policies": [policy], "stabilizationWindowSeconds": window_s}


def window(up_s: int, down_s: int) -> dict[str, Any]:
    return {"scaleUp": {"stabilizationWindowSeconds": up_s}, "scaleDown": {"stabilizationWindowSeconds": down_s}}


OFF = {"selectPolicy": "Disabled"}
EAGER = {"stabilizationWindowSeconds": 0}


async def sizes(loops: Any, behavior: Any, *loads: tuple[int, int], begin: int) -> list[int]:
    """The size after every minute; each of `loads` is a number of needed pods, and the minutes for which that holds."""
    metrics, seen = Adapters(loops), []

    async with autoscaling(loops):
        start(loops, begin, make_autoscaler(behavior=behavior))
        metrics.load_m = begin * PER_POD_M
        await loops.settle(MINUTE)
        for needed, minutes in loads:
            metrics.load_m = needed * PER_POD_M
            for _ in range(minutes):
                for _ in range(MINUTE // 5):
                    be_the_replicaset(loops)
                    await loops.settle(5)
                seen.append(size(loops))

    return seen


@pytest.mark.parametrize(
    ("behavior", "begin", "loads", "expected"),
    [
        (window(0, 60), 1, [(3, 1), (2, 2)], [3, 2, 2]),
        (window(180, 0), 2, [(4, 4), (2, 1)], [2, 2, 4, 4, 2]),
        ({"scaleUp": OFF, "scaleDown": {}}, 1, [(8, 3)], [1, 1, 1]),
        ({"scaleUp": {}, "scaleDown": {**OFF, **EAGER}}, 3, [(1, 7)], [3] * 7),
        ({"scaleUp": by("Pods", 1), "scaleDown": {}}, 1, [(3, 3)], [2, 3, 3]),
        ({"scaleUp": {}, "scaleDown": by("Pods", 1)}, 3, [(1, 3)], [2, 1, 1]),
        ({"scaleUp": by("Percent", 50), "scaleDown": {}}, 2, [(8, 4)], [3, 5, 8, 8]),
        ({"scaleUp": {}, "scaleDown": by("Percent", 25)}, 7, [(3, 4)], [5, 3, 3, 3]),
        (window(180, 180), 1, [(3, 3), (2, 3)], [1, 1, 3, 3, 3, 2]),
        ({"scaleUp": by("Pods", 1, 120), "scaleDown": {"stabilizationWindowSeconds": 180}}, 2, [(4, 3)], [3, 3, 4]),
    ],
    ids=[
        "a short window for shrinking",
        "a long window for growth",
        "no growth",
        "no shrinking",
        "one more a minute",
        "one less a minute",
        "half as many more a minute",
        "a quarter less a minute",
        "two windows",
        "one more every two minutes",
    ],
)
async def test_scaling_rate_limits(loops: Any, behavior: Any, begin: int, loads: Any, expected: list[int]) -> None:
    assert await sizes(loops, behavior, *loads, begin=begin) == expected


async def test_tolerances_may_differ_by_direction(loops: Any) -> None:
    behavior = {"scaleUp": {"tolerance": "0.05"}, "scaleDown": {"tolerance": "0.9", **EAGER}}
    assert await sizes(loops, behavior, (4, 1), (2, 2), begin=3) == [4, 4, 4]
