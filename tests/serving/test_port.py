"""The port on which a component reports its health."""

import asyncio
import contextlib
import socket

import pytest

from kajitori.kit.clock import SystemClock, VirtualClock
from kajitori.kit.exposition import Metrics
from kajitori.kit.health import Health
from kajitori.serving.about import About
from kajitori.serving.port import StatusPort
from tests.support.malformed_http import MALFORMED_HEADS, status_for

LOCAL = "127.0.0.1"


@contextlib.asynccontextmanager
async def served(status, port=0):
    task = asyncio.create_task(status.run(LOCAL, port))
    try:
        yield
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)


async def get(port, path, head=""):
    reader, writer = await asyncio.open_connection(LOCAL, port)
    writer.write(f"GET {path} HTTP/1.1\r\nHost: a\r\n{head}\r\n".encode())
    response = (await reader.read()).decode()
    writer.close()
    return int(response.split()[1]), response.partition("\r\n\r\n")[2]


async def test_health_and_metrics_are_served_by_their_paths():
    health, metrics = Health(), Metrics()
    health.ready["synced"] = lambda: "the caches are being filled"
    metrics.gauge("answer", "Of everything.", lambda: [({}, 42)])
    status = StatusPort(SystemClock(), health, metrics)
    async with served(status):
        await status.listening.wait()
        assert await get(status.port, "/healthz") == (200, "ok")
        assert (await get(status.port, "/readyz"))[0] == 500
        code, text = await get(status.port, "/metrics")
        assert code == 200
        assert "answer 42" in text.splitlines()
        _, text = await get(status.port, "/metrics", "Accept: application/openmetrics-text\r\n")
        assert text.endswith("# EOF\n")
        _, text = await get(status.port, "/metrics/slis")
        assert 'kubernetes_healthcheck{name="synced",type="readyz"} 0' in text.splitlines()
        assert (await get(status.port, "/pods"))[0] == 404


async def test_statusz_has_the_start_time_and_flagz_the_flags():
    about = About(SystemClock(), "kube-scheduler", "v1.36.2", ["--v=2"], ["/metrics"])
    status = StatusPort(SystemClock(), Health(), Metrics(), about=about)
    async with served(status):
        await status.listening.wait()
        assert "Binary version: 1.36.2\n" in (await get(status.port, "/statusz"))[1]
        assert (await get(status.port, "/flagz"))[1].endswith("v=2\n")
        assert (await get(status.port, "/flagz", "Accept: image/png\r\n"))[0] == 406


async def test_port_in_use_is_retried():
    clock = VirtualClock()
    with socket.create_server((LOCAL, 0)) as other:
        port = other.getsockname()[1]
        status = StatusPort(clock, Health(), Metrics())
        async with served(status, port):
            await clock.advance(100.0)
            assert not status.listening.is_set()
            other.close()
            await clock.advance(60.0)
            assert status.port == port


@pytest.mark.parametrize("name", MALFORMED_HEADS)
async def test_a_malformed_head_is_rejected(name):
    status = StatusPort(SystemClock(), Health(), Metrics())
    async with served(status):
        await status.listening.wait()
        result = await status_for(status.port, MALFORMED_HEADS[name])
    assert result == 400
