"""Serves the health and metrics of a node's Service proxy, with kube-proxy's ports, paths and names, to everyone."""

import asyncio

from kajitori.client.http import HttpClient
from kajitori.cluster.host.component_ports import PROXY_HEALTH_PORT, PROXY_METRICS_PORT
from kajitori.kit import process_metrics
from kajitori.kit.clock import Clock
from kajitori.kit.exposition import Metrics
from kajitori.kit.health import Health
from kajitori.kit.http_messages import Request, Response
from kajitori.kit.version import build_info
from kajitori.network.proxy.proxy import Reports
from kajitori.serving.port import StatusPort

_THIS_MACHINE = "127.0.0.1"


async def serve_health(reports: Reports, clock: Clock) -> None:
    """Serve the health check by which load balancers find out whether this node forwards traffic."""
    pages = {
        "/healthz": reports.health.page(reports.metrics.healthz, of_node=True),
        "/livez": reports.health.page(reports.metrics.livez, of_node=False),
    }
    port = StatusPort(clock, Health(), Metrics(), pages=pages)
    await asyncio.gather(*(port.run(family.every_address, PROXY_HEALTH_PORT) for family in reports.families))


async def serve_metrics(reports: Reports, client: HttpClient, clock: Clock) -> None:
    metrics = Metrics()
    metrics.register(build_info(), *process_metrics.families(), *client.families())
    reports.metrics.register(metrics)
    await StatusPort(clock, Health(), metrics, pages={"/proxyMode": _mode}).run(_THIS_MACHINE, PROXY_METRICS_PORT)


async def _mode(_: Request) -> Response:
    return Response(b"nftables", headers={"X-Content-Type-Options": "nosniff"})
