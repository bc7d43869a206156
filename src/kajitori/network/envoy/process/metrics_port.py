"""Envoy's metrics for Prometheus, on the port where ingress-nginx has its own."""

from http import HTTPStatus

from kajitori.kit.clock import Clock
from kajitori.kit.exposition import TEXT, Metrics
from kajitori.kit.health import Health
from kajitori.kit.http_messages import Request, Response
from kajitori.network.envoy.process.admin import Admin
from kajitori.network.errors import NetworkError
from kajitori.serving.port import StatusPort

ENVOY_METRICS_PORT = 10254


class EnvoyMetrics(StatusPort):
    """Passes on Envoy's metrics. Envoy's own interface can also change things, so it stays on a socket for root."""

    def __init__(self, admin: Admin, clock: Clock) -> None:
        super().__init__(clock, Health(), Metrics())
        self._admin = admin

    async def respond(self, request: Request) -> Response:
        if request.path != "/metrics":
            return await super().respond(request)
        try:
            return Response((await self._admin.metrics()).encode(), TEXT)
        except (OSError, NetworkError) as error:
            return Response(f"Envoy does not respond: {error}\n".encode(), status=HTTPStatus.SERVICE_UNAVAILABLE)
