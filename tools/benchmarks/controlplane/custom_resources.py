"""Measures many CRDs and large custom objects with client-go, on our control plane and on upstream's, in turns.

    ./run bench custom-resources --client-go PROGRAM [--upstream FOLDER] [--crds N] [--objects N] [--rounds N]

PROGRAM is `dynamic-bench` of tools/go/. FOLDER has upstream's etcd, kube-apiserver and kube-controller-manager. The
CRDs and the objects each get a new control plane. CPU time and memory are those of all its processes.
"""

import argparse
import asyncio
import os
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable, Iterable
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from statistics import median
from typing import NamedTuple

import orjson
import uvloop

from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.client.http import DirectClient
from kajitori.client.interface import Client
from kajitori.kit.clock import SystemClock
from tools.benchmarks.lib import custom_kinds
from tools.benchmarks.lib.custom_kinds import APPLICATION, wait_for_garbage_collector, wait_until_served
from tools.harness import control_planes
from tools.harness.control_planes import ControlPlane
from tools.harness.measured_cluster import proportional_mb, spent_s

PROGRAMS = ("etcd", "kube-apiserver", "kube-controller-manager")
REPEATED_LISTS = 3
_WAITING_AT_ONCE = 16
_NEW_CRD_S = 6.0
"""For five seconds after a CRD is established, upstream delays every create by two."""


class Figure(NamedTuple):
    name: str
    value: float
    unit: str


class Side:
    """One control plane, with the clients that load it."""

    def __init__(self, plane: ControlPlane, program: Path) -> None:
        self._plane = plane
        self._program = program

    def cpu_s(self) -> float:
        return sum(map(spent_s, self._plane.pids.values()))

    def memory_mb(self) -> float:
        return sum(map(proportional_mb, self._plane.pids.values()))

    def run_client_go(self, verb: str, kind: Resource, count: int, objects: Iterable[Object] = ()) -> float:
        """Write the objects, or list them, and return the seconds. Exits unless `count` objects were handled."""
        access = self._plane.target.access
        namespace = custom_kinds.NAMESPACE if kind.namespaced else ""
        result = subprocess.run(
            [self._program.resolve(), access.server, verb, f"{kind.api_version}/{kind.plural}", namespace],
            input=b"\n".join(map(orjson.dumps, objects)),
            env=os.environ | {"KAJITORI_BENCH_TOKEN": access.token or ""},
            stdout=subprocess.PIPE,
            check=False,
        )
        if result.returncode:
            sys.exit(f"bench: {self._program.name} failed (its own message stands above)")
        handled, seconds = result.stdout.split()
        if int(handled) != count:
            sys.exit(f"bench: {verb} handled {int(handled)} {kind.plural} instead of {count}")
        return float(seconds)

    def wait(self, condition: Callable[[Client, Resource], Awaitable[None]], kinds: Iterable[Resource]) -> float:
        """Wait for a condition of each kind, and return the seconds."""

        remaining = iter(kinds)

        async def wait_in_turn(client: Client) -> None:
            for kind in remaining:
                await condition(client, kind)

        async def wait_for_each() -> None:
            client = DirectClient(self._plane.target.access, SystemClock())
            try:
                await asyncio.gather(*(wait_in_turn(client) for _ in range(_WAITING_AT_ONCE)))
            finally:
                await client.close()

        began_s = time.perf_counter()
        try:
            uvloop.run(wait_for_each())
        except TimeoutError:
            sys.exit(f"bench: a new kind was not ready after {custom_kinds.WAIT_MAX_S:g} s: is the machine too busy?")
        return time.perf_counter() - began_s


def install_crds(side: Side, count: int) -> list[Figure]:
    """Upstream's garbage collector looks for new kinds every 30 s, so only CPU time and memory include that wait."""
    kinds = [custom_kinds.provider_kind(number) for number in range(count)]
    before_s = side.cpu_s()
    took_s = side.run_client_go(
        "create", CUSTOM_RESOURCE_DEFINITION, count, map(custom_kinds.provider_crd, range(count))
    )
    took_s += side.wait(wait_until_served, kinds)
    side.wait(wait_for_garbage_collector, kinds[-1:])
    return [
        Figure(f"install {count:,} CRDs, until every kind has been listed", took_s, "s"),
        Figure("CPU time, until the garbage collector watches them", side.cpu_s() - before_s, "s"),
        Figure("memory with these CRDs", side.memory_mb(), "MB"),
    ]


def use_large_objects(side: Side, count: int) -> list[Figure]:
    side.run_client_go("create", CUSTOM_RESOURCE_DEFINITION, 1, [custom_kinds.application_crd()])
    side.wait(wait_until_served, [APPLICATION])
    time.sleep(_NEW_CRD_S)
    figures = []
    for verb, revision in (("create", 1), ("apply", 2)):
        objects = (custom_kinds.application(number, revision) for number in range(count))
        took_s = side.run_client_go(verb, APPLICATION, count, objects)
        figures.append(Figure(f"{verb} an object of 110 kB", took_s / count * 1e3, "ms"))
    first_s, *repeated_s = (side.run_client_go("list", APPLICATION, count) for _ in range(1 + REPEATED_LISTS))
    return [
        *figures,
        Figure(f"list {count:,} of them, first time", first_s * 1e3, "ms"),
        Figure(f"list {count:,} of them again", median(repeated_s) * 1e3, "ms"),
        Figure("memory with these objects", side.memory_mb(), "MB"),
    ]


def _row(sides: Iterable[Iterable[Figure]]) -> str:
    """The table's line for one measurement, from its figures by side and round. Ours come first."""
    by_side = [list(rounds) for rounds in sides]
    name, _, unit = by_side[0][0]
    medians = [median(figure.value for figure in rounds) for rounds in by_side]
    cells = [name, *(f"{value:,.{int(value < 100)}f} {unit}" for value in medians)]
    if len(by_side) == 2:
        ratios = [theirs.value / ours.value for ours, theirs in zip(*by_side, strict=True)]
        cells.append(f"{median(ratios):.2f} ({min(ratios):.2f}\N{EN DASH}{max(ratios):.2f})")
    return f"| {' | '.join(cells)} |"


def _parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--client-go", type=Path, metavar="PROGRAM", required=True)
    parser.add_argument("--upstream", type=Path, metavar="FOLDER")
    parser.add_argument("--crds", type=int, default=1000, help="the number of CRDs (default 1000)")
    parser.add_argument("--objects", type=int, default=100, help="the number of large objects (default 100)")
    parser.add_argument("--rounds", type=int, default=3, help="measurements on each side (default 3)")
    options = parser.parse_args()
    needed = [options.client_go, *(options.upstream / name for name in PROGRAMS if options.upstream)]
    if missing := [str(path) for path in needed if not path.is_file()]:
        parser.error(f"these programs do not exist: {', '.join(missing)}")
    if min(options.crds, options.objects, options.rounds) < 1:
        parser.error("--crds, --objects and --rounds must be at least 1")
    return options


def main() -> None:
    options = _parse_options()
    starts: dict[str, Callable[[], AbstractContextManager[ControlPlane]]] = {
        "Kajitori": partial(control_planes.own, schedules=False)
    }
    if options.upstream:
        starts["upstream"] = partial(control_planes.upstream, options.upstream, schedules=False)
    titles = [*starts, "ratio"] if options.upstream else [*starts]
    lines = [f"| measurement | {' | '.join(titles)} |", f"|---|{'--:|' * len(titles)}"]
    for workload, count in ((install_crds, options.crds), (use_large_objects, options.objects)):
        measured: dict[str, list[list[Figure]]] = {name: [] for name in starts}
        for number in range(1, options.rounds + 1):
            for name, start in starts.items():
                with start() as plane:
                    measured[name].append(figures := workload(Side(plane, options.client_go), count))
                shown = "; ".join(f"{each.name}: {each.value:,.1f} {each.unit}" for each in figures)
                print(f"{name}, round {number} of {options.rounds}: {shown}", file=sys.stderr, flush=True)
        by_side = (zip(*rounds, strict=True) for rounds in measured.values())
        lines += map(_row, zip(*by_side, strict=True))
    print("\n".join(lines))
