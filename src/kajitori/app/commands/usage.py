"""`kajitori usage` and `kajitori sizing`: they query the usage record as the user of a kubeconfig."""

import time
from collections.abc import Awaitable, Callable

from kajitori.api.meta import Object
from kajitori.app.commands.options import WhyOptions
from kajitori.app.commands.why import query_cluster
from kajitori.client.interface import Client
from kajitori.history.kinds import find_kind
from kajitori.history.reading import NoJournal
from kajitori.history.usage.reading import NoRecord
from kajitori.history.usage.reports import OVERVIEW_STEPS, WORKLOADS, Period, detail, overview
from kajitori.history.usage.sizing import sizing
from kajitori.kit.errors import CommandError

_PLOT_WIDTH = 60


def usage_of(options: WhyOptions, kind: str, name: str, period: Period, *, all_namespaces: bool) -> Object:
    """Return the report of one object or, without a name, of all workloads. Raises CommandError."""

    async def read(client: Client, namespace: str) -> Object:
        if not name:
            stepped = period.in_steps(OVERVIEW_STEPS, time.time())
            return await overview(client, "" if all_namespaces else namespace, stepped)
        found = await find_kind(client, kind, namespace)
        return await detail(client, namespace, found.kind, name, period.in_steps(_PLOT_WIDTH, time.time()))

    return _query(options, read)


def sizing_of(options: WhyOptions, kind: str, name: str, data_min_s: float, *, all_namespaces: bool) -> Object:
    """Raises CommandError."""

    async def read(client: Client, namespace: str) -> Object:
        owner = ""
        if name:
            found = (await find_kind(client, kind, namespace)).kind
            if not any(found == each.kind for each in WORKLOADS):
                raise CommandError(f"a {found} cannot be sized: name a Deployment, StatefulSet, DaemonSet or CronJob")
            owner = f"{found}/{name}"
        return await sizing(client, "" if all_namespaces else namespace, owner, data_min_s)

    return _query(options, read)


def _query(options: WhyOptions, request: Callable[[Client, str], Awaitable[Object]]) -> Object:
    try:
        return query_cluster(options, request)
    except (NoRecord, NoJournal, LookupError) as error:
        raise CommandError(str(error)) from error
