"""Runs the simulated nodes of a cluster as one process."""

import asyncio
import json

from kajitori.client.cache import Cache
from kajitori.client.compaction import Compactor
from kajitori.cluster.component_options import ComponentOptions
from kajitori.cluster.credentials.access import client_of
from kajitori.cluster.credentials.identities import SIMULATOR
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.host.readiness import notify_ready
from kajitori.kit.clock import SystemClock
from kajitori.kit.services import run_until
from kajitori.sim.groups import shapes_of
from kajitori.sim.nodes import WORKERS_OF_PROCESS, SimConfig, SimulatedNodes


async def run_simulator(options: ComponentOptions, stopping: asyncio.Event) -> None:
    """Run as many nodes as the record says. Beside real nodes they are tainted, and others are adopted only on
    request."""
    record = require_record(Layout(options.data_dir))
    clock = SystemClock()
    client = client_of(options, SIMULATOR, clock)
    cache = Cache(client, clock, trim=Compactor())
    shapes = shapes_of(json.loads(record.node_groups) if record.node_groups else record.simulated_nodes)
    config = SimConfig(
        nodes=shapes,
        tainted=record.nodes > 0,
        adopts=record.adopt_nodes or not record.nodes,
        workers=WORKERS_OF_PROCESS,
        owns_cache=True,
    )
    nodes = SimulatedNodes(config, client, cache, clock)

    async def notify() -> None:
        await nodes.ready.wait()
        notify_ready()
        await asyncio.Event().wait()

    await run_until(stopping, cache.run(), nodes.run(), notify())
