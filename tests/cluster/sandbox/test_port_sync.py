"""The forwards follow the Services, and each outcome is reported once."""

from functools import partial
from types import SimpleNamespace

import pytest

from kajitori.api.kinds.core import SERVICE
from kajitori.client.cache import Cache
from kajitori.cluster.sandbox.object_ports import describe_forwards, service_ports
from kajitori.cluster.sandbox.port_sync import PortSync
from kajitori.kit.clock import VirtualClock
from tests.support.cluster.fixed_api import FixedApi
from tests.support.doubles import RecordedEvents, running


class Sandbox:
    def __init__(self):
        self.requests, self.failure, self.events = [], "", RecordedEvents()

    async def forward(self, message):
        assert (message["forward"], message["avoid"]) == ("services", [])
        self.requests.append([each["port"] for each in message["wanted"]])
        if self.failure:
            return {"forwards": [], "failures": [(each, self.failure) for each in message["wanted"]]}
        return {"forwards": [each | {"host_port": 7} for each in message["wanted"]], "failures": []}

    async def put(self, node_port, after_s=1):
        self.api.put(
            SERVICE, {"metadata": {"name": "web", "namespace": "a"}, "spec": {"ports": [{"nodePort": node_port}]}}
        )
        await self.clock.advance(after_s)


@pytest.fixture
async def sandbox():
    box = Sandbox()
    box.api, box.clock = FixedApi(), VirtualClock()
    cache, sync = Cache(box.api, box.clock), PortSync("services", box.forward, box.events, box.clock)
    box.reports = []
    sync.on_forwarded = lambda forwards: box.reports.append(
        describe_forwards(SimpleNamespace(**{"host_address": ""} | each) for each in forwards)
    )
    async with running(cache.run(), sync.follow(cache.informer(SERVICE), partial(service_ports, node_ip="10.0.0.1"))):
        await box.clock.advance(1)
        yield box


async def test_a_port_is_forwarded_once_and_closed_with_its_node_port(sandbox):
    for node_port in (30080, 30080, None):
        await sandbox.put(node_port)
    assert sandbox.requests == [[], [30080], []]
    assert sandbox.events == [("web", "Normal", "PortForwarded", "NodePort a/web:30080/TCP is at 127.0.0.1:7")]


async def test_a_failure_is_retried_without_further_warnings(sandbox):
    sandbox.failure = "in use"
    await sandbox.put(30080, after_s=70)
    sandbox.failure = ""
    await sandbox.clock.advance(30)
    assert [each[1:3] for each in sandbox.events] == [("Warning", "PortNotForwarded"), ("Normal", "PortForwarded")]


async def test_ports_are_reported_while_they_are_forwarded(sandbox):
    spec = {"type": "LoadBalancer", "ports": [{"port": 80, "nodePort": 30080}]}
    status = {"loadBalancer": {"ingress": [{"ip": "10.0.2.100"}]}}
    sandbox.api.put(SERVICE, {"metadata": {"name": "web", "namespace": "a"}, "spec": spec, "status": status})
    await sandbox.clock.advance(1)
    await sandbox.put(30080)
    assert sandbox.reports == ["", "10.0.0.1:30080/TCP=7 10.0.2.100:80/TCP=7", "10.0.0.1:30080/TCP=7"]
