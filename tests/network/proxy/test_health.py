"""The health of a node's proxy as load balancers and monitors see it, in kube-proxy's words."""

import asyncio
import json
from http import HTTPStatus
from typing import Any

import pytest

from kajitori.api.meta import ObjectKey
from kajitori.kit.clock import VirtualClock
from kajitori.kit.exposition import Metrics
from kajitori.kit.http_messages import Request, Response
from kajitori.network.proxy.health import LATE_AFTER_S, ProxyHealth
from kajitori.network.proxy.health_checks import _CheckPort
from kajitori.network.proxy.metrics import ProxyMetrics
from kajitori.network.proxy.rules import health_check_port
from tests.support.doubles import read_samples

ASKED = Request("GET", "/healthz", {})
NODE: dict[str, Any] = {"metadata": {"name": "one"}}
LEAVING = {"metadata": {"name": "one"}, "spec": {"taints": [{"key": "ToBeDeletedByClusterAutoscaler"}]}}


def ask(health: ProxyHealth, *, of_node: bool) -> Response:
    metrics = ProxyMetrics(VirtualClock())
    return asyncio.run(health.page(metrics.healthz, of_node=of_node)(ASKED))  # type: ignore[arg-type]


@pytest.mark.parametrize(("node", "healthz"), [(NODE, 200), (LEAVING, 503), (None, 503)])
def test_node_being_deleted_is_live_but_not_ready(node: Any, healthz: int) -> None:
    health = ProxyHealth(VirtualClock(), lambda: node)
    found = ask(health, of_node=True)
    assert found.status == healthz
    assert json.loads(found.body)["nodeEligible"] == (healthz == 200)
    assert ask(health, of_node=False).status == HTTPStatus.OK


async def test_stalled_sync_is_reported_as_unhealthy() -> None:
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


async def test_health_check_reports_the_local_endpoint_count() -> None:
    clock = VirtualClock()
    port = _CheckPort(clock, ObjectKey("shop", "web"), ProxyHealth(clock, lambda: NODE))
    assert (await port.respond(ASKED)).status == HTTPStatus.SERVICE_UNAVAILABLE
    port.local_endpoints = 2
    found = await port.respond(ASKED)
    assert (found.status, found.headers["X-Load-Balancing-Endpoint-Weight"]) == (HTTPStatus.OK, "2")
    assert json.loads(found.body)["service"] == {"namespace": "shop", "name": "web"}


@pytest.mark.parametrize(("policy", "port"), [("Local", 32000), ("Cluster", 0)])
def test_only_local_policy_services_have_a_health_check_port(policy: str, port: int) -> None:
    spec = {"type": "LoadBalancer", "externalTrafficPolicy": policy, "healthCheckNodePort": 32000}
    assert health_check_port({"spec": spec}) == port


def test_metrics_have_kube_proxys_names() -> None:
    metrics, all_metrics = ProxyMetrics(VirtualClock()), Metrics()
    metrics.register(all_metrics)
    metrics.synced(0.01)
    metrics.service_changes += 3
    text = all_metrics.exposed()[0].decode()
    assert 'kubeproxy_sync_proxy_rules_duration_seconds_count{ip_family="IPv4"} 1' in text
    assert "kubeproxy_sync_proxy_rules_service_changes_total 3" in text


async def test_a_healthy_response_has_kube_proxys_fields_and_is_counted_by_its_code() -> None:
    metrics, health = ProxyMetrics(VirtualClock()), ProxyHealth(VirtualClock(), lambda: NODE)
    found = await health.page(metrics.healthz, of_node=False)(ASKED)
    document, now = json.loads(found.body), "2027-01-15T08:00:00Z"
    assert (found.content_type, document["lastUpdated"], document["currentTime"], document["healthy"]) == (
        "application/json",
        now,
        now,
        True,
    )
    assert read_samples([metrics.healthz.family])["kubeproxy_proxy_healthz_total{code=200}"] == 1
