"""Probes and hooks over HTTP cope with all kinds of servers; on this machine's own loopback."""

import asyncio

import pytest

from kajitori.kit.clock import SystemClock
from kajitori.kubelet.probes.hooks import HookFailed, HookTarget, run_hook
from kajitori.kubelet.probes.http import HttpRequest, ProbeError, probe_http, redirected, request_of
from kajitori.kubelet.probes.prober import Ticker


def served(responses, ask):
    """Run `ask(port)` against a server that responds to each path with the given bytes. Returns its result, and the
    requests."""
    heads = []

    async def respond(reader, writer):
        head = await reader.readuntil(b"\r\n\r\n")
        heads.append(head.decode())
        writer.write(responses[head.split()[1].decode()])
        writer.close()

    async def main():
        async with await asyncio.start_server(respond, "127.0.0.1", 0) as server:
            return await ask(server.sockets[0].getsockname()[1])

    return asyncio.run(main()), heads


OK = b"HTTP/1.1 200 OK\r\n\r\n"


@pytest.mark.parametrize(
    ("response", "passed"),
    [
        (OK, True),
        (b"HTTP/1.1 200 OK\nServer: tiny\n\n", True),
        (b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + OK, True),
        (b"HTTP/1.1 302 Found\r\nLocation: login\r\n\r\n", True),
        (b"HTTP/1.1 302 Found\r\nLocation: ?ok=1\r\n\r\n", True),
        (b"HTTP/1.1 302 Found\r\nLocation: http://elsewhere.example/\r\n\r\n", True),
        (b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", True),
        pytest.param(b"HTTP/1.1 200 OK\r\nContent-Length: 99999\r\n\r\n" + b"x" * 10240, True, id="long"),
        (b"HTTP/1.1 404 Not Found\r\n\r\n", False),
        (b"SSH-2.0-OpenSSH\r\n\r\n", False),
        (b"", False),
    ],
)
def test_response_succeeds_as_for_gos_client(response, passed):
    def ask(port):
        return probe_http(HttpRequest("http", "127.0.0.1", port, "/app/health"), SystemClock(), 30)

    outcome, _ = served({"/app/health": response, "/app/login": OK, "/app/health?ok=1": OK}, ask)
    assert outcome.passed is passed, outcome


@pytest.mark.parametrize("framing", [b"Content-Length: 9\r\n\r\nok", b"Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n"])
def test_truncated_body_is_an_error(framing):
    def ask(port):
        return probe_http(HttpRequest("http", "127.0.0.1", port, "/"), SystemClock(), 30)

    with pytest.raises(ProbeError, match="unexpected EOF"):
        served({"/": b"HTTP/1.1 200 OK\r\n" + framing}, ask)


def test_path_and_headers_stay_text():
    def probe(**http):
        def ask(port):
            return probe_http(request_of({"port": port, **http}, {}, "127.0.0.1"), SystemClock(), 30)

        return served({"/is%20it/%C3%B6k%21?a=b": OK}, ask)

    assert probe(path="is it/ök%21?a=b#top")[0].passed
    outcome, heads = probe(httpHeaders=[{"name": "A", "value": "b\r\nC: d"}])
    assert (outcome.passed, heads) == (False, [])


def test_redirect_to_another_host_is_reported_with_its_body():
    def ask(port):
        return probe_http(HttpRequest("http", "127.0.0.1", port, "/"), SystemClock(), 30)

    response = b"HTTP/1.1 302 Found\r\nLocation: http://0.0.0.0/\r\nContent-Length: 6\r\n\r\nFound."
    outcome, _ = served({"/": response}, ask)
    assert outcome.passed and outcome.warning == "Probe terminated redirects, Response body: Found."


def test_a_redirect_to_another_host_keeps_no_host_header():
    request = HttpRequest("https", "10.0.0.1", 8443, "/a", (("Host", "shop.example"), ("X", "y")))
    away = redirected(request, "http://other.example/b")
    assert (away.scheme, away.host, away.port, away.path, away.headers) == (
        "http",
        "other.example",
        80,
        "/b",
        (("X", "y"),),
    )
    assert redirected(request, "/c").headers == request.headers


def hook(port, scheme):
    handler = {"httpGet": {"host": "127.0.0.1", "port": port, "path": "/started", "scheme": scheme}}
    reported = []

    async def run():
        target = HookTarget("c", {"name": "main"}, "web_default(u)", "")
        await run_hook(handler, target, None, SystemClock(), lambda reason, message: reported.append(reason))
        return reported

    return run()


@pytest.mark.parametrize("scheme", ["HTTP", "HTTPS"])
async def test_hook_accepts_any_status_code(scheme):
    """A server of plain HTTP that is asked for HTTPS responds in the middle of the TLS handshake, and is asked
    again."""
    response = b"HTTP/1.1 404 Not Found\r\n\r\n"

    async def serve(reader, writer):
        first = await reader.read(1)
        if first == b"G":
            agents.append((await reader.readuntil(b"\r\n\r\n")).decode().split("User-Agent: ")[1].split("/")[0])
        writer.write(response)
        writer.close()

    agents = []
    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        result = await hook(server.sockets[0].getsockname()[1], scheme)
    assert result == (["LifecycleHTTPFallback"] if scheme == "HTTPS" else [])
    assert agents == ["kube-lifecycle"]


async def test_hook_without_a_response_fails():
    async with await asyncio.start_server(lambda *_: None, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
    with pytest.raises(HookFailed, match='HTTP lifecycle hook \\(/started\\) for Container "main"'):
        await hook(port, "HTTP")


class Watch:
    """A clock that only sleeping and working advance."""

    now_s = 0.0

    def monotonic(self):
        return self.now_s

    async def sleep(self, duration_s):
        self.now_s += duration_s


async def test_probes_start_one_period_apart_regardless_of_their_duration():
    clock = Watch()
    beat, began = Ticker(clock, 10.0), []
    for took_s in (0, 4, 25, 1, 1):
        began.append(clock.now_s)
        clock.now_s += took_s
        await beat.wait()
    assert began == [0, 10, 20, 45, 50]
