"""A request is rounded up by the device's policy (API reference: CapacityRequestPolicy)."""

import pytest

from kajitori.api.values.quantity import parse
from kajitori.scheduler.devices.allocator import consumption

STEPS, VALUES = {"validRange": {"min": "2", "step": "3", "max": "8"}}, {"validValues": ["2", "6"]}


@pytest.mark.parametrize(
    ("policy", "requested", "consumed"),
    [
        ({}, "3", "3"),
        ({}, None, "10"),
        ({"default": "4"}, None, "4"),
        (VALUES, "2", "2"),
        (VALUES, "3", "6"),
        (VALUES, "7", None),
        (STEPS, "1", "2"),
        (STEPS, "3", "5"),
        (STEPS, "8", "8"),
        (STEPS, "9", None),
        ({"validRange": {"min": "2"}}, "2500m", "2500m"),
    ],
)
def test_the_smallest_allowed_amount_is_consumed(policy, requested, consumed):
    capacities = {"memory": {"value": "10", "requestPolicy": policy}}
    found = consumption({"memory": requested} if requested else {}, capacities)
    assert (found and found["memory"].nanos) == (consumed and parse(consumed).nanos)
    assert consumption({"other": "1"}, capacities) is None
