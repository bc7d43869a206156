"""The health of a node's proxy as load balancers and monitors see it, in kube-proxy's words."""

import asyncio
import json
from http import HTTPStatus
from typing import Any

import pytest

from kajitori.api.meta import ObjectKey
from kajitori.kit.clock import VirtualClock
from kajitori.kit.exposition import Figures
from kajitori.kit.http_messages import Answer, Request
from kajitori.network.proxy.health import LATE_AFTER_S, ProxyHealth
from kajitori.network.proxy.health_checks import _CheckPort
from kajitori.network.proxy.metrics import ProxyFigures
from kajitori.network.proxy.rules import health_check_port

ASKED = Request("GET", "/healthz", {})
NODE: dict[str, Any] = {"metadata": {"name": "one"}}
LEAVING = {"metadata": {"name": "one"}, "spec": {"taints": [{"key": "ToBeDeletedByClusterAutoscaler"}]}}


def ask(health: ProxyHealth, *, of_node: bool) -> Answer:
    figures = ProxyFigures(VirtualClock())
    return asyncio.run(health.page(figures.healthz, of_node=of_node)(ASKED))  # type: ignore[arg-type]


@pytest.mark.parametrize(("node", "healthz"), [(NODE, 200), (LEAVING, 503), (None, 503)])
def test_a_node_that_is_about_to_go_is_alive_but_wants_no_traffic(node: Any, healthz: int) -> None:
    health = ProxyHealth(VirtualClock(), lambda: node)
    found = ask(health, of_node=True)
    assert found.status == healthz
    assert json.loads(found.body)["nodeEligible"] == (healthz == 200)
    assert ask(health, of_node=False).status == HTTPStatus.OK


def test_a_change_that_does_not_arrive_is_told() -> None:
    async def main() -> None:
        clock = VirtualClock()
        health = ProxyHealth(clock, lambda: NODE)
        health.queued()
        await clock.advance(LATE_AFTER_S - 1)
        health.queued()
        assert health.is_healthy
        await clock.advance(1)
        assert not health.is_healthy
        health.updated()
        assert health.is_healthy

    asyncio.run(main())


def test_a_load_balancer_hears_how_many_pods_of_a_service_are_here() -> None:
    clock = VirtualClock()
    port = _CheckPort(clock, ObjectKey("shop", "web"), ProxyHealth(clock, lambda: NODE))
    assert asyncio.run(port.answer(ASKED)).status == HTTPStatus.SERVICE_UNAVAILABLE
    port.local_endpoints = 2
    found = asyncio.run(port.answer(ASKED))
    assert (found.status, found.headers["X-Load-Balancing-Endpoint-Weight"]) == (HTTPStatus.OK, "2")
    assert json.loads(found.body)["service"] == {"namespace": "shop", "name": "web"}


@pytest.mark.parametrize(("policy", "port"), [("Local", 32000), ("Cluster", 0)])
def test_only_services_that_keep_to_their_nodes_have_such_a_port(policy: str, port: int) -> None:
    spec = {"type": "LoadBalancer", "externalTrafficPolicy": policy, "healthCheckNodePort": 32000}
    assert health_check_port({"spec": spec}) == port


def test_figures_have_kube_proxys_names() -> None:
    figures, all_figures = ProxyFigures(VirtualClock()), Figures()
    figures.register(all_figures)
    figures.synced(0.01)
    figures.service_changes += 3
    text = all_figures.exposed()[0].decode()
    assert 'kubeproxy_sync_proxy_rules_duration_seconds_count{ip_family="IPv4"} 1' in text
    assert "kubeproxy_sync_proxy_rules_service_changes_total 3" in text
