"""The moment at which a node process reports that it is ready."""

import asyncio
from itertools import compress
from pathlib import Path

import pytest

from kajitori.api.kinds.core import NODE
from kajitori.api.times import timestamp
from kajitori.app.components.node import _Node, _node_ready, _set_when_synced
from kajitori.client.cache import Cache
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.clock import VirtualClock
from tests.support.doubles import running as in_background
from tools.harness.fakes.cluster import ControlPlane


def _status(heartbeat_s: float, ready: str) -> dict[str, object]:
    condition = {"type": "Ready", "status": ready, "lastHeartbeatTime": timestamp(heartbeat_s)}
    return {"status": {"conditions": [condition]}}


async def test_a_heartbeat_of_an_earlier_run_does_not_count() -> None:
    clock = VirtualClock()
    async with ControlPlane(clock=clock) as plane:
        node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}}
        await plane.client.create(NODE, node)
        began_s = clock.now()
        await plane.client.patch(NODE, "n", _status(began_s - 60, "True"), subresource="status")
        cache = Cache(plane.client, clock)
        running = asyncio.ensure_future(cache.run())
        waiting = asyncio.ensure_future(_node_ready(cache, "n", began_s))
        await clock.advance(5)
        assert not waiting.done()
        await plane.client.patch(NODE, "n", _status(clock.now(), "False"), subresource="status")
        await clock.advance(5)
        assert not waiting.done()
        await plane.client.patch(NODE, "n", _status(clock.now(), "True"), subresource="status")
        await clock.advance(5)
        assert waiting.done()
        running.cancel()


@pytest.mark.parametrize(("synced", "is_early"), [([], True), ([True, True], True), ([True, False], False)])
async def test_pods_wait_for_every_service_proxy_but_not_forever(synced: list[bool], is_early: bool) -> None:
    clock, ready, proxies = VirtualClock(), asyncio.Event(), [asyncio.Event() for _ in synced]
    for proxy in compress(proxies, synced):
        proxy.set()
    async with in_background(_set_when_synced(ready, proxies, clock)):
        await clock.advance(29)
        assert ready.is_set() == is_early
        await clock.advance(2)
        assert ready.is_set()


async def test_every_network_service_runs_on_its_own(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A component that was not started by `Components.keep` would end the kubelet when it fails."""
    monkeypatch.setattr("kajitori.app.components.node.client_of", lambda *_: None)
    layout = Layout(tmp_path)
    options = ComponentOptions(data_dir=tmp_path, node="node-1")
    node = _Node(options, layout, ClusterRecord(), VirtualClock())
    parts = [*node._network(), *node._ingress()]
    assert {part.cr_code.co_qualname for part in parts} == {"Components.keep"}
    for part in (*parts, *node._waited):
        part.close()
