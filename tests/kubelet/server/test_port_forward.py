"""A pod's reset of one connection does not reach kubectl as an error, which would end the whole forward."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.kit.spdy import SpdySession
from kajitori.kubelet.server.port_forward import relay_port_forward

UPGRADED = b"HTTP/1.1 101 Switching Protocols\r\n\r\n"
RESET = b"error forwarding port 5432 to pod p: read tcp4 127.0.0.1:4->127.0.0.1:5432: read: connection reset by peer"
REFUSED = b"error forwarding port 5432 to pod p: dial tcp4 127.0.0.1:5432: connect: connection refused"


def end():
    return asyncio.StreamReader(), Mock(drain=AsyncMock())


def written(side):
    return b"".join(call.args[0] for call in side[1].write.call_args_list)


@pytest.mark.parametrize(("error", "passed"), [(RESET, b""), (REFUSED, REFUSED)])
async def test_only_the_report_of_a_reset_is_left_out(error, passed):
    client, runtime, session = end(), end(), SpdySession()
    (errors, first), (data, second) = (session.open({"streamtype": each}) for each in ("error", "data"))
    relaying = asyncio.ensure_future(relay_port_forward(client, runtime))
    client[0].feed_data(sent := first + second + session.data(data, b"query"))
    while written(runtime) != sent:
        await asyncio.sleep(0)
    runtime[0].feed_data(UPGRADED + session.data(data, RESET) + session.data(errors, error, ended=True))
    runtime[0].feed_eof()
    await relaying
    assert written(client) == UPGRADED + session.data(data, RESET) + session.data(errors, passed, ended=True)


async def test_a_rejected_upgrade_is_passed_on_as_it_is():
    client, runtime = end(), end()
    runtime[0].feed_data(response := b"HTTP/1.1 403 Forbidden\r\n\r\nno protocol")
    runtime[0].feed_eof()
    await relay_port_forward(client, runtime)
    assert written(client) == response
