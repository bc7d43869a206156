"""A request's timeout reaches admission, its size decides where it runs, and its watch ends with its client."""

import asyncio
from unittest.mock import AsyncMock, Mock

import orjson
import pytest

from kajitori.api.errors import TooManyRequests
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.api.selectors.fields import parse_field_selector
from kajitori.apiserver.admission.plugin import Chain
from kajitori.apiserver.requests.negotiation import accepted
from kajitori.apiserver.rest import reading
from kajitori.apiserver.rest.conversion_watch import ConvertingWatch
from kajitori.apiserver.rest.rendering import bytes_to_render
from kajitori.kit.clock import VirtualClock
from tests.support.apiserver.secured_server import secured_cluster

PATH = CONFIG_MAP.path("team")


@pytest.mark.parametrize("method", ["POST", "PUT", "PATCH", "DELETE"])
async def test_admission_sees_the_timeout(tmp_path, monkeypatch, method):
    async with secured_cluster(tmp_path) as cluster:
        monkeypatch.setattr(Chain, "validate", validate := AsyncMock())
        path, name = (PATH, "new") if method == "POST" else (f"{PATH}/c", "c")
        body = None if method == "DELETE" else {"metadata": {"name": name}, "data": {"a": "b"}}
        assert (await cluster.ask("root", method, f"{path}?timeout=7s", body, patch=method == "PATCH")).status < 300
    assert validate.await_args.args[0].timeout == "7s"


@pytest.mark.parametrize(
    ("method", "peer_is_local", "status"), [("GET", False, 429), ("GET", True, 200), ("DELETE", False, 200)]
)
async def test_only_a_remote_read_of_a_large_list_waits_for_memory(
    tmp_path, monkeypatch, method, peer_is_local, status
):
    async with secured_cluster(tmp_path) as cluster:
        monkeypatch.setattr(reading, "STREAMED_FROM_BYTES", 0)
        monkeypatch.setattr(
            "kajitori.apiserver.memory_budget.MemoryBudget.admit", Mock(side_effect=TooManyRequests("full"))
        )
        monkeypatch.setattr(reading, "is_budgeted", lambda _: not peer_is_local)
        assert (await cluster.ask("root", method, PATH)).status == status


def test_schema_counts_as_work_when_objects_are_decoded():
    heavy = Mock(weight_bytes=100)
    assert bytes_to_render(heavy, [b"ab", b"c"], accepted("application/yaml")) == 103


async def test_converting_watch_follows_a_slow_client_and_ends_with_it(monkeypatch):
    monkeypatch.setattr("kajitori.apiserver.rest.conversion.in_version", AsyncMock(return_value=[]))
    inner, sink, clock = Mock(), Mock(writable=False), VirtualClock()
    watch = ConvertingWatch(CONFIG_MAP, parse_field_selector(""), lambda body: b'{"old":%b}' % body, Mock()).over(inner)
    before = asyncio.all_tasks()
    watch.start(sink)
    for kind in ("BOOKMARK", "ERROR"):
        watch.write(orjson.dumps({"type": kind, "object": 1}))
    await clock.settle()
    assert not sink.write.called
    sink.writable = True
    watch.resume()
    await clock.settle()
    assert [orjson.loads(call.args[0])["object"] for call in sink.write.call_args_list] == [{"old": 1}, 1]
    watch.stop()
    await clock.settle()
    assert inner.stop.called and asyncio.all_tasks() == before
