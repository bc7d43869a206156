"""The calls for the plots and tables of the nodes' usage record."""

from kajitori.api.meta import Object
from kajitori.dashboard.cluster import Cluster
from kajitori.dashboard.params import Params
from kajitori.history.usage import reports

_PLOT_STEPS = 240


async def overview(cluster: Cluster, params: Params) -> Object:
    period = _period(cluster, params, reports.OVERVIEW_STEPS)
    return await reports.overview(cluster.client, params.segment("namespace"), period)


async def detail(cluster: Cluster, params: Params) -> Object:
    subject = params.segment("namespace"), params.segment("kind", required=True), params.segment("name")
    return await reports.detail(cluster.client, *subject, _period(cluster, params, _PLOT_STEPS))


def _period(cluster: Cluster, params: Params, steps: int) -> reports.Period:
    return reports.Period(-(params.number("seconds") or 3600)).in_steps(steps, cluster.clock.now())
