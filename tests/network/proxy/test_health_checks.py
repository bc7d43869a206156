"""`healthCheckNodePort` tells a load balancer how many ready endpoints this node has."""

import asyncio
import json
from unittest.mock import Mock

from kajitori.api.meta import ObjectKey
from kajitori.kit.clock import VirtualClock
from kajitori.network.proxy.endpoints import count_ready
from kajitori.network.proxy.health_checks import HealthChecks
from kajitori.serving.port import StatusPort
from tests.support.doubles import running


def test_each_ready_local_pod_counts_once():
    endpoints = [
        {"addresses": ["10.0.0.1", "10.0.0.9"], "nodeName": "a"},
        {"addresses": ["10.0.0.2"], "nodeName": "a", "conditions": {"ready": True}},
        {"addresses": ["10.0.0.5"], "nodeName": "a", "conditions": {"ready": True}},
        {"addresses": ["10.0.0.3"], "nodeName": "a", "conditions": {"ready": False}},
        {"addresses": ["10.0.0.4"], "nodeName": "b"},
    ]
    other_family = {"addressType": "IPv6", "endpoints": [{"addresses": ["fd00::1"], "nodeName": "a"}]}
    assert count_ready([other_family, {}, {"endpoints": endpoints}, {"endpoints": endpoints}], "a") == 3


async def test_a_port_follows_its_service_and_closes_with_the_proxy(monkeypatch):
    clock, health, ports = VirtualClock(), Mock(), {}

    async def listen(server, *address):
        assert address not in ports
        ports[address] = server
        try:
            await asyncio.Event().wait()
        finally:
            del ports[address]

    monkeypatch.setattr(StatusPort, "run", listen)
    checks = HealthChecks(clock, health)
    async with running(checks.run()):
        for port, count, health.is_healthy, status in [
            (30001, 2, True, 200),
            (30001, 0, True, 503),
            (30002, 1, False, 503),
        ]:
            checks.update({ObjectKey("shop", "web"): Mock(port=port, local_endpoints=count)})
            await clock.advance(0.1)
            assert list(ports) == [("0.0.0.0", port)]
            response = await ports["0.0.0.0", port].respond(None)
            assert response.status == status
            assert response.headers == {
                "X-Content-Type-Options": "nosniff",
                "X-Load-Balancing-Endpoint-Weight": str(count),
            }
            assert json.loads(response.body) == {
                "service": {"namespace": "shop", "name": "web"},
                "localEndpoints": count,
                "serviceProxyHealthy": health.is_healthy,
            }
    await clock.advance(0.1)
    assert not ports
