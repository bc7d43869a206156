"""Measures the cost of the journal: two API servers, one without it, get the same writes in turns.

    ./run bench journal [--count N] [--rounds N] [--namespaces N] [--together]

The journal is small, so that it evicts during the measurement. Each turn ends with a query of the journal, which makes
the server write all entries; that time counts. Turns of less than a second therefore write more often than a server
does by itself. The loss is the median over the pairs of turns. With --together, both servers take their turns at
the same time, so that a machine whose speed varies affects both alike.
"""

import argparse
import asyncio
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field

import orjson
import uvloop

from tools.benchmarks.apiserver.load import configmap, pod
from tools.benchmarks.apiserver.writes import RUNNING
from tools.harness.connection import Clients, Target, fetch
from tools.harness.measured_cluster import cpu_s, resident_mb, running
from tools.harness.ports import free_port

CONNECTIONS = 32
GOAL_PERCENT = 5.0
_MAPS, _PODS = "/api/v1/namespaces/{namespace}/configmaps", "/api/v1/namespaces/{namespace}/pods"
_LEASES = "/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"
_MERGING = b"Type: application/json", b"Type: application/merge-patch+json"
_QUERY = "/apis/journal.kajitori.io/v1/namespaces/none/changes?detail=none"


@dataclass(slots=True)
class Side:
    """One server, and the seconds of each of its turns, by kind of write."""

    target: Target
    pid: int
    wall_s: defaultdict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    cpu_s: defaultdict[str, float] = field(default_factory=lambda: defaultdict(float))

    async def turn(self, name: str, requests: list[bytes]) -> None:
        clients, left = Clients(self.target, CONNECTIONS), iter(requests)
        began_s, used_s = time.perf_counter(), cpu_s(self.pid)
        await clients.run(lambda: next(left, None))
        await fetch(self.target, "GET", _QUERY)
        self.wall_s[name].append(time.perf_counter() - began_s)
        self.cpu_s[name] += cpu_s(self.pid) - used_s
        if set(clients.statuses) - {200, 201}:
            raise SystemExit(f"bench: {name}: answered with {clients.statuses} (status: how often)")


def writes(target: Target, objects: list[tuple[str, str]]) -> Iterator[tuple[str, list[bytes]]]:
    """`objects` are namespaces and names."""

    def each(method: str, path: str, document: dict[str, object] | None = None) -> list[bytes]:
        requests = []
        for namespace, name in objects:
            body = orjson.dumps({**document, "metadata": {"name": name}}) if document else b""
            request = target.request(method, path.format(namespace=namespace, name=name), body)
            requests.append(request.replace(*_MERGING) if method == "PATCH" else request)
        return requests

    yield "create ConfigMaps", each("POST", _MAPS, configmap(0))
    yield "update ConfigMaps", each("PUT", _MAPS + "/{name}", {**configmap(0), "data": {"k": "y" * 200}})
    yield "create Pods", each("POST", _PODS, pod(0))
    yield "patch the status of Pods", each("PATCH", _PODS + "/{name}/status", {"status": RUNNING})
    yield "delete Pods", each("DELETE", _PODS + "/{name}")
    yield "create Leases", each("POST", _LEASES, {"spec": {"renewTime": "2027-01-01T00:00:00.000000Z"}})
    yield "renew Leases", each("PATCH", _LEASES + "/{name}", {"spec": {"renewTime": "2027-01-01T00:00:10.000000Z"}})


async def measure(without: Side, with_journal: Side, count: int, rounds: int, namespaces: int, together: bool) -> None:
    for side in (without, with_journal):
        for name in (f"team-{number}" for number in range(namespaces)):
            for path, made in (("", name), (f"/{name}/serviceaccounts", "default")):
                await fetch(
                    side.target, "POST", f"/api/v1/namespaces{path}", orjson.dumps({"metadata": {"name": made}})
                )
    for number in range(rounds):
        print(f"round {number + 1} of {rounds}", file=sys.stderr)
        sides = (without, with_journal) if number % 2 else (with_journal, without)
        objects = [(f"team-{index % namespaces}", f"n-{number}-{index}") for index in range(count)]
        for turns in zip(*(writes(side.target, objects) for side in sides), strict=True):
            pair = [side.turn(name, requests) for side, (name, requests) in zip(sides, turns, strict=True)]
            for turn in [asyncio.gather(*pair)] if together else pair:
                await turn


def report(without: Side, with_journal: Side, count: int) -> None:
    print(f"{'':26}{'without the journal':>22}{'with it':>22}{'loss':>9}{'more CPU':>10}")
    for name in without.wall_s:
        columns = "".join(
            f"{count / statistics.median(side.wall_s[name]):10,.0f}/s"
            f"{side.cpu_s[name] / count / len(side.wall_s[name]) * 1e6:7.0f} us"
            for side in (without, with_journal)
        )
        cpu = 100 * (with_journal.cpu_s[name] / without.cpu_s[name] - 1)
        print(f"{name:26}{columns}{_loss(without.wall_s[name], with_journal.wall_s[name]):7.1f} %{cpu:8.1f} %")
    every = ([each_s for turns in side.wall_s.values() for each_s in turns] for side in (without, with_journal))
    loss, cpu = _loss(*every), 100 * (sum(with_journal.cpu_s.values()) / sum(without.cpu_s.values()) - 1)
    verdict = f"goal {GOAL_PERCENT:g} %: {'met' if loss <= GOAL_PERCENT else 'missed'}"
    print(f"{'all writes':70}{loss:7.1f} %{cpu:8.1f} %  {verdict}")


def _loss(without_s: list[float], with_s: list[float]) -> float:
    return statistics.median(100 * (1 - before / after) for before, after in zip(without_s, with_s, strict=True))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=5000, help="writes in a turn")
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--namespaces", type=int, default=1, help="over which the writes are spread")
    parser.add_argument("--together", action="store_true", help="load both servers at the same time")
    options = parser.parse_args()
    with ExitStack() as stack:
        sides = []
        for size in (0, 16):
            flags = ("--nodes=0", "--disable=scheduler,controllers", f"--port={free_port()}", f"--journal-size={size}")
            cluster, _ = stack.enter_context(running(flags))
            sides.append(Side(cluster.target(), cluster.pid_of("apiserver")))
        idle_mb = [resident_mb(side.pid) for side in sides]
        uvloop.run(measure(sides[0], sides[1], options.count, options.rounds, options.namespaces, options.together))
        report(sides[0], sides[1], options.count)
        for when, values in (("idle", idle_mb), ("after the load", [resident_mb(side.pid) for side in sides])):
            print(f"{f'memory, {when}':26}{values[0]:19.1f} MB{values[1]:19.1f} MB")


if __name__ == "__main__":
    main()
