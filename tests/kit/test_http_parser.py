import asyncio

import pytest

from kajitori.kit.http_messages import read_request
from kajitori.kit.http_parser import BadMessage, read_response

OK = b"HTTP/1.1 200 OK\r\n"
CHUNKED = OK + b"Transfer-Encoding: chunked\r\n\r\n"


async def read(function, data, *arguments):
    """The result, and the bytes that remain in the stream."""
    reader = asyncio.StreamReader()
    reader.feed_data(data)
    reader.feed_eof()
    return await function(reader, *arguments), await reader.read()


async def test_a_request_leaves_the_bytes_after_its_head():
    head = b"POST /exec/c?command=a&command=b%20c&tty=1 HTTP/1.1\r\nConnection: Upgrade \r\nUpgrade: SPDY/3.1\r\n\r\n"
    request, rest = await read(read_request, head + b"\x80\x03")
    assert (request.method, request.path, rest) == ("POST", "/exec/c", b"\x80\x03")
    assert request.query == {"command": ["a", "b c"], "tty": ["1"]}
    assert request.headers == (("Connection", "Upgrade"), ("Upgrade", "SPDY/3.1"))


async def test_a_connection_may_end_before_a_request_but_not_within_one():
    assert await read(read_request, b"") == (None, b"")
    with pytest.raises(BadMessage, match="ended early"):
        await read(read_request, b"GET / HTTP/1.1\r\n")


@pytest.mark.parametrize(
    ("data", "body", "is_complete"),
    [
        (OK + b"Content-Length: 2\r\n\r\nab", b"ab", True),
        (CHUNKED + b"1\r\na\r\n1;x=y\r\nb\r\n0\r\nA: b\r\n\r\n", b"ab", True),
        (OK + b"\r\nab", b"ab", True),
        (b"HTTP/1.1 204 No Content\r\n\r\n", b"", True),
        (OK + b"Content-Length: 200\r\n\r\n" + bytes(200), bytes(100), False),
    ],
)
async def test_a_response_body_is_read_up_to_a_limit(data, body, is_complete):
    response, _ = await read(read_response, data, 100)
    assert (response.body, response.is_complete) == (body, is_complete)


@pytest.mark.parametrize("headers", [b"Connection: Upgrade\r\nUpgrade: websocket\r\n", b""])
async def test_an_upgraded_connection_keeps_its_first_bytes(headers):
    head = b"HTTP/1.1 101 Switching Protocols\r\n" + headers + b"\r\n"
    response, rest = await read(read_response, head + b"frame", 100)
    assert (response.status, response.head, rest) == (101, head, b"frame")


@pytest.mark.parametrize("data", [b"", b"SSH-2.0\r\n", OK + b"Content-Length: 2\r\n\r\na", CHUNKED + b"x\r\n", CHUNKED])
async def test_a_malformed_or_truncated_response_is_an_error(data):
    with pytest.raises(BadMessage):
        await read(read_response, data, 100)
