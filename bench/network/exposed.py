"""Measures what a change costs Envoy and the node agent while many Services are exposed by Ingresses.

    ./run bench exposed [--counts 100,10000]

Needs root. Envoy runs in a network namespace of its own, and serves nobody.
"""

import argparse
import asyncio
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from bench.lib.cluster import cpu_s, resident_mb
from kajitori.api.meta import Object, ObjectKey
from kajitori.kit.clock import SystemClock
from kajitori.network.envoy.process.directory import fallback_certificate, prepare
from kajitori.network.envoy.process.envoy import Envoy, EnvoyConfig
from kajitori.network.envoy.resources.certificates import self_signed
from kajitori.network.envoy.resources.clusters import assignment
from kajitori.network.envoy.resources.listeners import ListenConfig
from kajitori.network.envoy.resources.model import Lookup
from kajitori.network.envoy.xds.feed import Feed
from kajitori.network.envoy.xds.server import serving
from kajitori.network.ingress.compiler import Compiler

LISTEN = ListenConfig(("127.0.0.1",))
ROUNDS = 5
QUIET_S = 0.5
"""After a change: Envoy clears up behind its answer."""


def service(number: int) -> Object:
    return {"metadata": {"namespace": "d", "name": f"s{number}"}, "spec": {"ports": [{"port": 80, "name": "http"}]}}


def endpoints(number: int, last: int = 1) -> Object:
    address = f"10.{number >> 16}.{number >> 8 & 255}.{last}"
    return {
        "addressType": "IPv4",
        "endpoints": [{"addresses": [address], "conditions": {"ready": True}}],
        "ports": [{"name": "http", "port": 80}],
    }


def ingress(number: int, path: str = "/") -> Object:
    backend = {"service": {"name": f"s{number}", "port": {"name": "http"}}}
    paths = {"paths": [{"path": path, "pathType": "Prefix", "backend": backend}]}
    meta = {"namespace": "d", "name": f"i{number}", "creationTimestamp": "2026-01-01T00:00:00Z"}
    return {"metadata": meta, "spec": {"rules": [{"host": f"h{number}.example.com", "http": paths}]}}


class Exposed:
    def __init__(self, count: int, feed: Feed) -> None:
        self.feed = feed
        numbers = range(count + ROUNDS)
        self.services = {ObjectKey("d", f"s{number}"): service(number) for number in numbers}
        self.slices = {ObjectKey("d", f"s{number}"): [endpoints(number)] for number in numbers}
        self.ingresses = [ingress(number) for number in range(count)]
        self.compiler = Compiler()
        self.compile()

    def compile(self) -> None:
        lookup = Lookup(self.services.get, lambda key: self.slices.get(key, ()), lambda _: None)
        self.resources = self.compiler.compile(self.ingresses, lookup, LISTEN)
        self.feed.write(self.resources)

    def expose(self, turn: int) -> None:
        self.ingresses.append(ingress(len(self.ingresses)))
        self.compile()

    def change_path(self, turn: int) -> None:
        self.ingresses[0] = ingress(0, f"/{turn}")
        self.compile()

    def move_pod(self, turn: int) -> None:
        upstream = self.resources.upstreams["d/s0/80"]
        self.feed.write_endpoints({upstream.name: assignment(upstream, [endpoints(0, turn + 2)])})


async def measure(count: int, directory: Path) -> None:
    clock = SystemClock()
    prepare(directory)
    feed = Feed(clock)
    feed.always(fallback_certificate(directory, lambda: self_signed(clock.now())))
    exposed = Exposed(count, feed)
    envoy = Envoy(EnvoyConfig(directory, LISTEN, concurrency=2), clock)

    async def taken() -> None:
        while feed.pending:  # noqa: ASYNC110
            await asyncio.sleep(0.001)

    async with serving(directory, feed.converse):
        try:
            await envoy.start()
            await taken()
            print(f"| {count:,} | start | {cpu_s(envoy.pid):.2f} s | | |", flush=True)
            for name, change in (
                ("a pod moves", exposed.move_pod),
                ("a path changes", exposed.change_path),
                ("a Service is exposed", exposed.expose),
            ):
                agent_s = envoy_s = 0.0
                waits = []
                for turn in range(ROUNDS):
                    before_s, began_s, since_s = cpu_s(envoy.pid), time.process_time(), time.monotonic()
                    change(turn)
                    agent_s += time.process_time() - began_s
                    await taken()
                    waits.append(time.monotonic() - since_s)
                    await asyncio.sleep(QUIET_S)
                    envoy_s += cpu_s(envoy.pid) - before_s
                figures = f"{envoy_s / ROUNDS * 1e3:.0f} ms | {agent_s / ROUNDS * 1e3:.0f} ms | {min(waits):.2f} s"
                print(f"| {count:,} | {name} | {figures} |", flush=True)
            print(f"| {count:,} | memory | {resident_mb(envoy.pid):.0f} MB | | |", flush=True)
        finally:
            await envoy.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--counts", default="100,10000", help="numbers of exposed Services")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if not arguments.inside:
        own = ("unshare", "--net", sys.executable, "-m", "bench.network.exposed", "--inside", *sys.argv[1:])
        os.execvp(own[0], own)
    subprocess.run(("ip", "link", "set", "lo", "up"), check=True)
    print("| exposed | change | CPU: Envoy | agent | in force within |\n|--:|---|--:|--:|--:|", flush=True)
    for count in map(int, arguments.counts.split(",")):
        with tempfile.TemporaryDirectory() as name:
            asyncio.run(measure(count, Path(name)))


if __name__ == "__main__":
    main()
