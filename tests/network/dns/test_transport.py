"""DNS over TLS reuses connections (RFC 7858, 3.4), within bounds."""

import asyncio
from unittest.mock import Mock

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.network.dns.transport import TlsClient, _Exchange

QUERY = b"id" + bytes(10)


@pytest.fixture
def resolver(monkeypatch):
    writers, clock = [], VirtualClock()

    async def connect(*server, ssl, server_hostname):
        assert (server, ssl, server_hostname) == (("192.0.2.1", 853), "context", "dns.test")
        await asyncio.sleep(0)
        reader = asyncio.StreamReader()
        writers.append(Mock(write=reader.feed_data, is_closing=lambda: False, reader=reader))
        return reader, writers[-1]

    monkeypatch.setattr(asyncio, "open_connection", connect)
    return TlsClient(("192.0.2.1", 853), "dns.test", "context", clock), writers, clock


def aborted(writers):
    return [each.transport.abort.called for each in writers]


@pytest.mark.parametrize(
    ("idle_s", "is_closing", "expected"), [(10, False, [False]), (11, False, [True, False]), (0, True, [True, False])]
)
async def test_only_a_recent_open_connection_is_reused(resolver, idle_s, is_closing, expected):
    client, writers, clock = resolver
    clock.jump_to(clock.monotonic() + 100)
    await client.exchange(QUERY)
    clock.jump_to(clock.monotonic() + idle_s)
    writers[0].is_closing = lambda: is_closing
    assert await client.exchange(QUERY) == QUERY and aborted(writers) == expected


async def test_eight_connections_stay_until_the_client_is_closed(resolver):
    client, writers, _ = resolver
    await asyncio.gather(*(client.exchange(QUERY) for _ in range(9)))
    assert aborted(writers) == [False] * 8 + [True]
    writers[7].is_closing, writers[6].write = lambda: True, Mock(side_effect=BrokenPipeError)
    await client.exchange(QUERY)
    assert aborted(writers) == [False] * 6 + [True] * 3
    client.close()
    await client.exchange(QUERY)
    assert aborted(writers) == [True] * 10


@pytest.mark.parametrize("stray", [b"iD" + bytes(10), b"id" + bytes(9)])
async def test_a_foreign_or_short_response_is_never_returned(resolver, stray):
    client, writers, _ = resolver
    await client.exchange(QUERY)
    writers[0].reader.feed_data(len(stray).to_bytes(2) + stray)
    assert await client.exchange(QUERY) == QUERY and aborted(writers) == [True, False]


async def test_the_first_icmp_error_ends_an_exchange_without_a_timeout():
    answer, error = asyncio.get_running_loop().create_future(), ConnectionRefusedError()
    exchange = _Exchange(b"", answer)
    exchange.error_received(error)
    exchange.error_received(OSError())
    assert answer.exception() is error
