"""Default routes without a single link, in a real network namespace."""

import pytest

from kajitori.network.kernel.command import ip_batch
from kajitori.network.podnet.machine_address import outside_address


@pytest.mark.parametrize(
    ("routes", "expected"),
    [
        (["blackhole default"], ""),
        (["unreachable default", "default via 192.0.2.1 metric 9"], "192.0.2.9"),
        (["default nexthop via 192.0.2.1 nexthop via 192.0.2.2"], "192.0.2.9"),
    ],
)
async def test_the_address_is_that_of_a_route_that_leads_somewhere(namespace, routes, expected):
    await ip_batch(
        [
            "link add one type veth peer name two",
            "link set one up",
            "link set two up",
            "address add 192.0.2.9/24 dev one",
            *(f"route add {each}" for each in routes),
        ]
    )
    assert await outside_address() == expected
