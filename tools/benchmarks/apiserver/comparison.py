"""One table of the API server's throughput, latency and CPU time per request, beside upstream's if it is given."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path

import uvloop

from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.host.processes import workers_of
from tools.benchmarks.apiserver.load import Load, Rate
from tools.harness import control_planes
from tools.harness.connection import Target
from tools.harness.measured_cluster import running
from tools.harness.ports import free_port

_NAME_WIDTH, _CELLS_WIDTH = 34, 38
Server = tuple[Target, Sequence[int]]
"""An address, and the IDs of the processes behind it."""


def measure_api(upstream: Path | None, connections: int, seconds: float) -> None:
    """No server has controllers. Kajitori keeps its default audit log and journal; upstream has neither."""
    with ExitStack() as stack:
        servers: dict[str, Server] = {}
        if upstream is not None:
            plane = stack.enter_context(control_planes.upstream(upstream, schedules=False, controls=False, admits=True))
            servers["upstream"] = plane.target, list(plane.pids.values())
        for name, count in (("one process", 1), ("two processes", 2)):
            options = ("--nodes=0", f"--port={free_port()}", "--disable=scheduler,controllers")
            cluster, _ = stack.enter_context(running((*options, f"--apiserver-processes={count}")))
            components = ["apiserver", *workers_of(ClusterRecord(apiserver_processes=count))]
            servers[name] = cluster.target(), [cluster.pid_of(each) for each in components]
        show(servers, connections, seconds)


def show(servers: Mapping[str, Server], connections: int, seconds: float) -> None:
    """Ratios are to the first server."""
    loads = [Load(target, pids, connections, seconds) for target, pids in servers.values()]
    titles = "".join(f"{name:>14}{'p99':>11}{'CPU':>13}" for name in servers)
    print(f"{'workload':{_NAME_WIDTH}}{titles}{'   ratio' * (len(loads) - 1)}", flush=True)
    uvloop.run(_print_rates(loads))
    sizes_mb = [size_mb for load in loads if (size_mb := load.memory_mb()) is not None]
    if sizes_mb:
        cells = "".join(f"{size_mb:9,.0f} MB".ljust(_CELLS_WIDTH) for size_mb in sizes_mb)
        print(f"{'memory afterwards':{_NAME_WIDTH}}{cells}".rstrip())


async def _print_rates(loads: list[Load]) -> None:
    """The servers take turns after each workload, so that a change in the machine's speed affects both alike."""
    first, *others = (load.all() for load in loads)
    async for rate in first:
        print("".join(_cells([rate, *[await anext(other) for other in others]])), flush=True)


def _cells(rates: list[Rate]) -> Iterator[str]:
    yield f"{rates[0].name:{_NAME_WIDTH}}"
    for rate in rates:
        cpu = f"{rate.server_us:10,.0f} us" if rate.server_us is not None else ""
        yield f"{rate.value:9,.{int(rate.value < 100)}f} {rate.unit:4}{rate.p99_ms:8.1f} ms{cpu}".ljust(_CELLS_WIDTH)
    for rate in rates[1:]:
        yield f"{rate.value / rates[0].value:8.2f}"
