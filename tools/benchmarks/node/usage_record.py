"""The costs of the usage record.

    ./run bench usage-record week                disk and reading time of a generated week
    ./run bench usage-record log                 CPU time to count one line of the access log
    ./run bench usage-record ingress [ROUNDS]    the Ingress's rate with and without the record, in turns
    ./run bench usage-record node ARCHIVE IMAGE  memory and CPU time of a real node, with and without the record

`ingress` needs root and wrk. `node` needs root, and the archive of an image with busybox, such as `busybox:test` of the
end-to-end tests.
"""

import argparse
import asyncio
import json
import random
import re
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import patch
from urllib.parse import parse_qs, urlsplit

import orjson

from kajitori.api.kinds.journal import USAGE
from kajitori.api.objects.usage import series
from kajitori.api.objects.usage.durations import histogram_of
from kajitori.api.objects.usage.query import SAMPLE_S, TIERS, Selection
from kajitori.history.usage.reports import OVERVIEW_STEPS, Period, detail, overview
from kajitori.history.usage.sizing import sizing
from kajitori.kit.system.resources import cores
from kajitori.kubelet.usage.blocks import Block
from kajitori.kubelet.usage.store import Store, _write
from kajitori.network.envoy.process.request_log import RequestCounts
from kajitori.testing.simulated import simulated_cluster
from tools.harness.cluster import eventually
from tools.harness.measured_cluster import cpu_s, resident_mb, spent_s
from tools.harness.named_cluster import NamedCluster, named_cluster

WORKLOADS, REPLICAS = 20, 5
NOW_S = 1_800_000_000
SCRIPT = "httpd -p 80; while sleep 1; do sleep 100000 | nc web 80; done"
LINE = (
    b'192.0.2.1 - - [15/Jan/2027:08:00:00 +0000] "GET /item/%d?page=2 HTTP/1.1" 200 3 "-" "curl/8.0" %dms '
    b"shop.localhost shop/web/80 10.244.0.6:8080 via_upstream Ingress/shop/shop/web/80/shop.localhost//"
)
RANDOM_PATHS = 'request = function() return wrk.format(nil, "/item/" .. math.random(1e9)) end'


def pod_values(rng: random.Random, owner: str, pod: str, step_s: int, paths: int) -> Iterator[tuple[series.Key, Any]]:
    """A pod that serves requests with three outcomes, calls three Services, and resolves names."""
    memory = rng.randrange(10**8, 10**9)
    counts = (rng.randrange(150), rng.randrange(50), float(memory * step_s), memory, 0, 0, 0.1, 1.0, 1 << 28, 1 << 30)
    yield series.Container(owner, pod, "main"), series.ContainerUsage(step_s, rng.random(), rng.random(), *counts)
    kept = series.PATHS_OF_A_SAMPLE if step_s == TIERS[0].step_s else series.PATHS_KEPT
    for status, spread in ((200, 40), (404, 5), (500, 5)):
        durations = histogram_of({int(rng.lognormvariate(3, 1)): rng.randrange(1, 500) for _ in range(spread)})
        worst = {f"/item/{rng.randrange(paths) * 7919:x}": rng.choices(range(1, 999), k=3) for _ in range(2 * kept)}
        key = series.Route("Ingress/shop", "shop.example.com", "/", owner.partition("/")[2], pod, status)
        yield key, series.Requests(sum(durations.values()), durations, worst)
    for peer in ("db", "cache", "queue"):
        yield series.Peer(owner, pod, f"Service/shop/{peer}", 5432), series.Connections(rng.randrange(30))
    yield series.Resolver(owner, pod), series.Lookups(rng.randrange(99), rng.randrange(99), 0, {"0": rng.randrange(99)})


def fill(store: Store, life_s: int, paths: int) -> None:
    """Each tier is written directly, because a week of samples would take an hour."""
    rng = random.Random(1)
    with store._transaction() as db:
        for tier in TIERS:
            for time_s in range(NOW_S - tier.kept_s, NOW_S, tier.step_s):
                node, block = Block(time_s), Block(time_s)
                node.add([(series.Node("node-1"), series.NodeUsage(tier.step_s))])
                for number in range(WORKLOADS * REPLICAS):
                    age_s = time_s + number * life_s // (WORKLOADS * REPLICAS)
                    for generation in range(age_s // life_s, (age_s + tier.step_s - 1) // life_s + 1):
                        name = f"app{number % WORKLOADS}"
                        pod = f"{name}-7d9c5b6f4-{hash((number, generation)) % 16**5:05x}"
                        block.add(pod_values(rng, f"Deployment/{name}", pod, tier.step_s, paths))
                _write(db, tier.step_s, "", time_s, node)
                _write(db, tier.step_s, "default", time_s, block)
        db.execute("UPDATE blocks SET is_rolled_up = 1 WHERE step < ?", (TIERS[-1].step_s,))
    store.maintain(NOW_S)


async def time_readers(store: Store) -> list[float]:
    """Return the CPU times of the commands, with the node's share. A simulated cluster has the workloads."""
    async with simulated_cluster(0, journal=True) as cluster:
        client, period = cluster.client, Period(-7 * 86_400)
        for number in range(WORKLOADS):
            await cluster.apply(json.loads(manifests("app", f"app{number}"))["items"])
        of_server = client.raw

        async def respond(method: str, target: str, *rest: Any) -> tuple[int, dict[str, str], bytes]:
            url = urlsplit(target)
            if USAGE.group not in url.path or not url.path.endswith(USAGE.plural):
                return await of_server(method, target, *rest)
            query = parse_qs(url.query, keep_blank_values=True)
            selection = Selection(
                created_s={"default": 0},
                since_s=NOW_S + int(query["since"][0]),
                until_s=NOW_S,
                step_s=int(query["step"][0]),
                kinds=frozenset(query.get("kind", series.KINDS)),
                owner=query["owner"][0],
                backends=query["backends"][0],
                shows_paths=True,
            ).aligned(NOW_S)
            about = {"since": selection.since_s, "until": selection.until_s, "step": selection.step_s, "now": NOW_S}
            nodes = {"node-1": store.read(selection)}
            return 200, {}, orjson.dumps(about | {"paths": True, "unread": [], "nodes": nodes})

        times_s = []
        with patch.object(client, "raw", respond):
            for read in (
                partial(detail, client, "default", "Deployment", "app7", period.in_steps(60, NOW_S)),
                partial(overview, client, "default", Period().in_steps(OVERVIEW_STEPS, NOW_S)),
                partial(overview, client, "default", period.in_steps(OVERVIEW_STEPS, NOW_S)),
                partial(sizing, client, "default"),
            ):
                began_s = time.process_time()
                await read()
                times_s.append(time.process_time() - began_s)
        return times_s


def week() -> None:
    print("| 100 pods | file | one workload's week | all workloads' hour | their week | `sizing` |")
    print("|---|--:|--:|--:|--:|--:|")
    for name, life_s, paths in (("a pod lives a day", 86_400, 100), ("ten times the churn and paths", 8640, 1000)):
        with tempfile.TemporaryDirectory() as directory:
            store = Store(file := Path(directory, "usage.db"))
            fill(store, life_s, paths)
            times = " | ".join(f"{each:.2f} s" for each in asyncio.run(time_readers(store)))
            store.close()
            print(f"| {name} | {file.stat().st_size / 1e6:.0f} MB | {times} |", flush=True)


def log() -> None:
    rng, count = random.Random(1), 100_000
    for paths in (100, 1000, 10**9):
        lines = [LINE % (rng.randrange(paths), rng.randrange(100)) for _ in range(count)]
        counts, began_s = RequestCounts({}), time.process_time()
        counts.add(lines)
        list(counts.results())
        print(f"{paths:,} paths: {(time.process_time() - began_s) / count * 1e6:.1f} us for each request")


def manifests(image: str, name: str = "web") -> str:
    labels = {"app": name}
    container = {"name": "main", "image": image, "command": ["sh", "-c", SCRIPT]}
    template = {"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]}}
    backend = {"service": {"name": name, "port": {"number": 80}}}
    rule = {"host": "bench.localhost", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}
    # Envoy's cheapest response, so that the record's share is the largest.
    redirect = {"nginx.ingress.kubernetes.io/permanent-redirect": "http://other.localhost/"}
    objects: tuple[tuple[str, str, Any, Any], ...] = (
        ("apps/v1", "Deployment", {}, {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}),
        ("v1", "Service", {}, {"selector": labels, "ports": [{"port": 80}]}),
        ("networking.k8s.io/v1", "Ingress", redirect, {"rules": [rule]}),
    )
    items = [
        {"apiVersion": version, "kind": kind, "metadata": {"name": name, "annotations": notes}, "spec": spec}
        for version, kind, notes, spec in objects
    ]
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items})


def cpu_per_minute_s(pid: int) -> float:
    began_s = spent_s(pid)
    time.sleep(120)
    return (spent_s(pid) - began_s) / 2


def cpu_under_churn_s(cluster: NamedCluster, agent: int) -> float:
    """Replace five of the pods each minute, so that a pod lives for 20 minutes."""
    began_s, began_at_s = spent_s(agent), time.monotonic()
    for pod in cluster.kubectl("get", "pods", "-o", "name").split()[:10]:
        cluster.kubectl("delete", "--wait=false", pod)
        time.sleep(12)
    return (spent_s(agent) - began_s) / (time.monotonic() - began_at_s) * 60


class Load(NamedTuple):
    rate: float
    agent_share: float
    """Of the machine's CPU time. Envoy does the same with and without the record, so only this can slow it."""


def measure_load(cluster: NamedCluster, script: Path) -> Load:
    """Each request has a new path. The first run fills the log that the agent reads during the second, and outlasts
    the last sample of the other cluster."""
    url, agent = f"http://127.0.0.1:{cluster.http_port}/", cluster.component_pid("node-1")
    for seconds in (SAMPLE_S, 2 * SAMPLE_S):
        began_s = cpu_s(agent)
        load = ("wrk", "-t1", "-c64", f"-d{seconds}s", "-s", str(script), "-H", "Host: bench.localhost", url)
        printed = cluster.run(*load).stdout
    rate = float(re.findall(r"Requests/sec: +([\d.]+)", printed)[0])
    return Load(rate, (cpu_s(agent) - began_s) / seconds / cores())


def ingress(rounds: int) -> None:
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        (script := directory / "paths.lua").write_text(RANDOM_PATHS)
        on, off = (stack.enter_context(named_cluster(directory / name)) for name in ("on", "off"))
        for cluster, options in ((on, ()), (off, ("--disable=usage",))):
            cluster.up(*options)
            cluster.kubectl("apply", "-f", "-", stdin=manifests("unused"))
        print("| record | requests per second | the agent's share of all CPU time |\n|---|--:|--:|")
        for number in range(rounds):
            for cluster in (off, on) if number % 2 else (on, off):
                rate, share = measure_load(cluster, script)
                print(f"| {cluster.data_dir.name} | {rate:,.0f} | {share:.1%} |", flush=True)


def node(archive: Path, image: str) -> None:
    print("| record | idle agent | agent with 100 pods | with churn |\n|---|--:|--:|--:|")
    for options in ((), ("--disable=usage",)):
        with tempfile.TemporaryDirectory() as directory, named_cluster(Path(directory, "bench")) as cluster:
            cluster.up(*options)
            agent = cluster.component_pid("node-1")
            idle = f"{cpu_per_minute_s(agent):.2f} s/min, {resident_mb(agent):.1f} MB"
            print(f"| {'off' if options else 'on'} | {idle} | ", end="", flush=True)
            cluster.kajitori("image", "load", str(archive))
            cluster.kubectl("apply", "-f", "-", stdin=manifests(image))
            cluster.kubectl("scale", "deployment/web", "--replicas=100")
            eventually(lambda: len(cluster.ready_pods("app=web", "default")) == 100, "100 pods", 600)
            time.sleep(30)
            print(f"{cpu_per_minute_s(agent):.2f} s/min, {resident_mb(agent):.1f} MB | ", end="", flush=True)
            print(f"{cpu_under_churn_s(cluster, agent):.2f} s/min |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parts = parser.add_subparsers(dest="part", required=True)
    parts.add_parser("week")
    parts.add_parser("log")
    parts.add_parser("ingress").add_argument("rounds", type=int, nargs="?", default=4)
    of_node = parts.add_parser("node")
    of_node.add_argument("archive", type=Path)
    of_node.add_argument("image")
    arguments = parser.parse_args()
    if arguments.part == "week":
        week()
    elif arguments.part == "log":
        log()
    elif arguments.part == "ingress":
        ingress(arguments.rounds)
    else:
        node(arguments.archive, arguments.image)
