"""An HTTP probe ends as upstream's does, in the words of Go's client."""

import asyncio
from unittest.mock import Mock

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.probes.http import HttpRequest, Outcome, ProbeError, probe_http, redirected, request_of


async def probe(reply):
    """The server sends `reply` and then stays silent."""

    async def dial(*_):
        if isinstance(reply, Exception):
            raise reply
        reader = asyncio.StreamReader()
        reader.feed_data(f"HTTP/1.1 {reply}".encode())
        return reader, Mock()

    clock = VirtualClock()
    task = asyncio.create_task(probe_http(request_of({"port": 80}, {}, "pod", dial=dial), clock, 1))
    await clock.advance(1)
    return await task


@pytest.mark.parametrize(
    ("reply", "message"),
    [
        (ConnectionRefusedError(), "dial tcp pod:80: connect: connection refused"),
        (OSError(113, "No route to host"), "dial tcp pod:80: connect: no route to host"),
        (UnicodeError(), "dial tcp: lookup pod: no such host"),
        ("200 OK\n", "context deadline exceeded (Client.Timeout exceeded while awaiting headers)"),
        *((f"{status} Moved\nLocation: /\n\n", "stopped after 10 redirects") for status in (301, 302, 303, 307, 308)),
        ("302 Found\nLocation: ftp://pod/\n\n", 'unsupported protocol scheme "ftp"'),
        ("302 Found\nLocation: //pod:x/\n\n", 'failed to parse Location header "//pod:x/"'),
        pytest.param(
            "200 OK\n" + "A: 123456\n" * 7000,
            "net/http: HTTP/1.x transport connection broken: malformed HTTP response",
            id="long head",
        ),
    ],
)
async def test_a_failure_names_its_cause(reply, message):
    assert await probe(reply) == Outcome(False, f'Get "http://pod:80/": {message}')


@pytest.mark.parametrize(
    ("status", "passes", "warns"),
    [
        (101, False, False),
        (200, True, False),
        (299, True, False),
        (300, True, True),
        (399, True, True),
        (400, False, False),
    ],
)
async def test_statuses_from_200_to_399_pass(status, passes, warns):
    outcome = await probe(f"{status} Some Text\nContent-Length: 0\n\n")
    assert (outcome.passed, bool(outcome.warning)) == (passes, warns)


@pytest.mark.parametrize("framing", ["\n", "Content-Length: 99999\n\n", "Transfer-Encoding: chunked\n\nffff;x\r\n"])
async def test_the_first_ten_kibibytes_of_a_body_must_arrive_in_time(framing):
    assert await probe(f"200 OK\n{framing}" + "x" * 10240) == Outcome(True)
    with pytest.raises(ProbeError, match="while reading body") as raised:
        await probe(f"200 OK\n{framing}" + "x" * 10239)
    assert raised.value.state == "failure"


@pytest.mark.parametrize(
    ("location", "url", "keeps_host"),
    [
        ("https://pod", "https://pod:443/", False),
        ("http://pod?q", "http://pod:80/?q", False),
        ("c", "http://pod:8/a/c", True),
    ],
)
def test_only_a_relative_redirect_keeps_the_host_header(location, url, keeps_host):
    target = redirected(HttpRequest("http", "pod", 8, "/a/b", (("Host", "h"),)), location)
    assert (target.url, bool(target.headers)) == (url, keeps_host)
