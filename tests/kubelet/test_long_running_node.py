"""A node keeps nothing for deleted pods and for clients that have left."""

import asyncio
from unittest.mock import AsyncMock, Mock

from kajitori.api.kinds.core import POD
from kajitori.api.meta import uid_of
from kajitori.kit.http_messages import read_request
from kajitori.kubelet.server.server import NodeServer
from tools.harness.fakes.node import pod_object

PROBED = [{"name": "main", "image": "app:1", "readinessProbe": {"exec": {"command": ["true"]}}}]


async def test_probe_series_end_with_their_pod(node):
    def measured():
        metrics = node.kubelet.metrics
        return [
            {labels["pod"] for labels, _ in each.family.read()} for each in (metrics.probes, metrics.probe_durations)
        ]

    for name in ("gone", "kept"):
        await node.create(pod_object(name, containers=PROBED))
    await node.advance(20)
    assert measured() == [{"gone", "kept"}] * 2
    await node.client.delete(POD, "gone", "default")
    await node.advance(40)
    assert measured() == [{"kept"}] * 2


async def test_following_a_quiet_log_ends_when_the_client_leaves(node):
    pod = await node.create(pod_object())
    log = node.config.log_directory("default", "web", uid_of(pod)) / "main/0.log"
    log.parent.mkdir(parents=True, exist_ok=True)
    log.touch()
    reader = asyncio.StreamReader()
    reader.feed_data(b"GET /containerLogs/default/web/main?follow=true HTTP/1.1\r\nHost: node\r\n\r\n")
    server, request = NodeServer(node.kubelet, node.clock), await read_request(reader)
    serving = asyncio.create_task(server._route(request, reader, Mock(drain=AsyncMock())))
    await node.advance(60)
    watchers = node.kubelet.workers[uid_of(pod)]._watchers
    assert watchers and not serving.done()
    reader.feed_eof()
    await node.settle()
    assert serving.result() is None
    assert not watchers
