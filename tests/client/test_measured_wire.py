"""The metrics rest_client_* have client-go's labels: `<error>` is the code of a request without a response."""

from contextlib import asynccontextmanager, suppress

import pytest

from kajitori.client.interface import Disconnected
from kajitori.client.measured_wire import MeasuredWire
from kajitori.client.wire import WireResponse
from tests.support.doubles import SkippingClock, read_samples


@pytest.mark.parametrize(("status", "code"), [(404, "404"), (None, "<error>")])
async def test_each_request_and_watch_is_counted_once_with_the_time_until_its_response(status, code):
    clock = SkippingClock()

    class Wire:
        address = "api:6443"

        async def request(self, *_):
            await clock.sleep(2)
            if status is None:
                raise Disconnected("reset")
            return WireResponse(status, {}, b"")

        @asynccontextmanager
        async def stream(self, *_):
            yield (await self.request()).status, None

    wire = MeasuredWire(Wire(), clock)
    with suppress(Disconnected):
        await wire.request("PUT", "/", b"", {})
    with suppress(Disconnected):
        async with wire.stream("/"):
            await clock.sleep(300)
    samples = read_samples(wire.families())
    assert {name: value for name, value in samples.items() if "_total" in name or "_sum" in name} == {
        f"rest_client_requests_total{{code={code},method=PUT,host=api:6443}}": 1,
        f"rest_client_requests_total{{code={code},method=GET,host=api:6443}}": 1,
        "rest_client_request_duration_seconds_sum{verb=PUT,host=api:6443}": 2,
        "rest_client_request_duration_seconds_sum{verb=GET,host=api:6443}": 2,
    }
