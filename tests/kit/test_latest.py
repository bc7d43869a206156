"""Many equal queries take few requests, and no response is older than its query."""

import asyncio

import pytest

from kajitori.kit.latest import Latest


class Server:
    """Responds with the number of the request once the test releases it."""

    def __init__(self) -> None:
        self.requests: list[asyncio.Future[int]] = []

    async def ask(self) -> int:
        self.requests.append(asyncio.get_running_loop().create_future())
        return await self.requests[-1]


@pytest.fixture
def server() -> Server:
    return Server()


async def settle() -> None:
    for _ in range(5):
        await asyncio.sleep(0)


async def test_concurrent_callers_share_a_request(server: Server) -> None:
    latest = Latest(server.ask, 60.0)
    asking = [asyncio.ensure_future(latest.get()) for _ in range(10)]
    await settle()
    [request] = server.requests
    request.set_result(1)
    assert await asyncio.gather(*asking) == [1] * 10


async def test_later_caller_gets_a_newer_response(server: Server) -> None:
    latest = Latest(server.ask, 60.0)
    first = asyncio.ensure_future(latest.get())
    await settle()
    later = [asyncio.ensure_future(latest.get()) for _ in range(10)]
    await settle()
    assert len(server.requests) == 1
    server.requests[0].set_result(1)
    await settle()
    server.requests[1].set_result(2)
    assert await first == 1
    assert await asyncio.gather(*later) == [2] * 10


async def test_hung_request_blocks_no_later_caller(server: Server) -> None:
    latest = Latest(server.ask, 0.0)
    stuck = asyncio.ensure_future(latest.get())
    await settle()
    later = asyncio.ensure_future(latest.get())
    while len(server.requests) < 2:
        await asyncio.sleep(0)
    server.requests[1].set_result(2)
    assert await later == 2
    stuck.cancel()


async def test_failure_reaches_all_callers_and_the_next_call_retries(server: Server) -> None:
    latest = Latest(server.ask, 60.0)
    asking = [asyncio.ensure_future(latest.get()) for _ in range(2)]
    await settle()
    server.requests[0].set_exception(OSError("no answer"))
    for each in asking:
        with pytest.raises(OSError, match="no answer"):
            await each
    again = asyncio.ensure_future(latest.get())
    await settle()
    server.requests[1].set_result(2)
    assert await again == 2
