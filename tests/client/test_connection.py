"""Responses are framed by RFC 9112, and a server cannot fill the client's memory."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.client.connection import Address, Connection, encode_head
from kajitori.client.interface import Disconnected

OK = b"HTTP/1.1 200 OK\r\n"


async def respond(*pieces):
    connection, transport = (
        Connection(Address("server", 1)),
        Mock(is_closing=lambda: False, get_extra_info=lambda _: None),
    )
    connection.connection_made(transport)
    for piece in pieces:
        asyncio.get_running_loop().call_soon(connection.data_received, piece)
    return connection, transport, await connection.request(b"head", b"body")


async def test_interim_responses_are_skipped_and_repeated_headers_are_joined():
    repeated = b"".join(b"%s: a\r\n%s: b\r\n" % (name, name) for name in (b"Warning", b"Set-Cookie", b"Content-Type"))
    connection, transport, head = await respond(
        b"HTTP/1.1 100 Continue\r\nEarly: 1\r\n\r\n", OK + repeated + b"Content-Length: 2\r\n\r\nx"
    )
    assert head == (200, {"warning": "a, b", "set-cookie": "a\nb", "content-type": "b", "content-length": "2"})
    assert not connection.reusable
    connection.data_received(b"y")
    assert (await connection.body(), connection.reusable, connection.requests) == (b"xy", True, 1)
    transport.write.assert_called_once_with(b"headbody")


async def test_a_body_without_framing_ends_with_the_connection():
    connection, _, _ = await respond(OK + b"\r\nall")
    connection.connection_lost(None)
    assert (await connection.body(), connection.reusable) == (b"all", False)


@pytest.mark.parametrize(
    ("rest", "error"),
    [
        (b"Content-Length: 9\r\n\r\nx", None),
        (b"Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n", None),
        (b"\r\nx", ConnectionResetError()),
    ],
)
async def test_a_body_that_breaks_off_is_never_taken_as_complete(rest, error):
    connection, _, _ = await respond(OK + rest)
    connection.connection_lost(error)
    with pytest.raises(Disconnected, match="ConnectionResetError" if error else "closed the connection"):
        await connection.body()


async def test_endless_headers_end_the_request():
    with pytest.raises(Disconnected, match="65536 bytes of headers"):
        await respond(OK + b"A: ", b"x" * 40_000, b"x" * 40_000)


async def test_a_slow_reader_holds_back_the_server_until_it_has_caught_up():
    connection, transport, _ = await respond(OK + b"\r\n")
    pieces = connection.pieces()
    for times in (1, 2):
        for paused in (times - 1, times - 1, times, times):
            connection.data_received(bytes(400_000))
            assert transport.pause_reading.call_count == paused
        for resumed in (times - 1, times - 1, times, times):
            await anext(pieces)
            assert transport.resume_reading.call_count == resumed


def test_a_header_has_a_line_for_each_value():
    assert encode_head("GET", "/x", {"A": "12", "B": ("3", "4")}) == b"GET /x HTTP/1.1\r\nA: 12\r\nB: 3\r\nB: 4\r\n\r\n"


@pytest.mark.parametrize("status", [204, 403])
async def test_the_local_socket_is_used_only_if_it_accepts_the_certificate(monkeypatch, status):
    loop, transport = asyncio.get_running_loop(), Mock(is_closing=lambda: False, get_extra_info=lambda _: None)

    async def connect(factory, _):
        (connection := factory()).connection_made(transport)
        loop.call_soon(connection.data_received, b"HTTP/1.1 %d X\r\nContent-Length: 0\r\n\r\n" % status)
        return transport, connection

    monkeypatch.setattr(loop, "create_unix_connection", connect)
    monkeypatch.setattr(loop, "create_connection", AsyncMock(return_value=(None, over_tcp := Mock(requests=0))))
    found = await Connection.open(Address("server", 1, socket="socket", greeting=b"certificate"))
    transport.write.assert_called_once_with(b"certificate")
    assert (found is over_tcp, transport.abort.called, found.requests) == (status == 403, status == 403, 0)
