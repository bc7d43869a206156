"""Runs the simulator of `kajitori up --simulated-nodes` for another control plane. Arguments: KUBECONFIG NODES."""

import asyncio
import sys
from pathlib import Path

import uvloop

from kajitori.client.cache import Cache
from kajitori.client.compaction import Compactor
from kajitori.client.http import DirectClient
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.client.transport import TransportSettings
from kajitori.kit.clock import SystemClock
from kajitori.kit.gc_pauses import logged_collections
from kajitori.sim.nodes import WORKERS_OF_PROCESS, SimConfig, SimulatedNodes


async def simulate(kubeconfig: Path, nodes: int) -> None:
    clock = SystemClock()
    settings = TransportSettings(connections=64)
    client = DirectClient(read_kubeconfig(kubeconfig), clock, settings=settings)
    cache = Cache(client, clock, trim=Compactor())
    simulated = SimulatedNodes(
        SimConfig(nodes=nodes, workers=WORKERS_OF_PROCESS, owns_cache=True), client, cache, clock
    )
    with logged_collections(asyncio.get_running_loop().call_soon_threadsafe):
        await asyncio.gather(cache.run(), simulated.run())


if __name__ == "__main__":
    uvloop.run(simulate(Path(sys.argv[1]), int(sys.argv[2])))
