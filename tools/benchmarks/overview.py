"""Prints the main metrics: latency on one node, API server throughput, and the cost of the controllers.

Each metric is shown beside its goal. A missed goal is not an error: tests check behaviour, this reports speed.
"""

import argparse
import os
import sys
from pathlib import Path

from tools.benchmarks.apiserver import client_go, comparison, flat_cost
from tools.benchmarks.apiserver.failover import measure_failover
from tools.benchmarks.apiserver.servers import measure_servers
from tools.benchmarks.controlplane import workloads
from tools.benchmarks.network.links import measure_links
from tools.benchmarks.node import full
from tools.benchmarks.node.kind import measure_kind
from tools.benchmarks.node.latency import measure_idle, measure_pods, measure_start
from tools.benchmarks.node.rootless import measure_rootless
from tools.harness.connection import Target
from tools.harness.measured_cluster import running

PARTS = ("node", "links", "api", "loops", "failover", "servers")
_TIMED_PODS = 10


def _measure_node(arguments: argparse.Namespace) -> None:
    for figure in (*measure_start(arguments.rounds), measure_kind(arguments.rounds)):
        print(figure.row(), flush=True)
    with running(()) as (cluster, _):
        for figure in measure_pods(cluster, arguments.pods):
            print(figure.row(), flush=True)
        cluster.kubectl("delete", "pods", "--all")
        print(f"leaving the cluster idle for {arguments.idle:.0f} s", flush=True)
        for figure in measure_idle(cluster, arguments.idle):
            print(figure.row(), flush=True)


def _measure_full_node(arguments: argparse.Namespace) -> None:
    if os.geteuid() != 0:
        sys.exit("bench: machines need root")
    if arguments.upstream and not (arguments.upstream / "kubelet").is_file():
        sys.exit(f"bench: --upstream {arguments.upstream}: there is no kubelet in this folder")
    full.show(arguments.pods, arguments.upstream)


def main() -> None:  # noqa: C901
    parser = argparse.ArgumentParser(prog="./run bench", description=__doc__)
    parser.add_argument("--server", help="measure this API server instead of one of our own")
    token = os.environ.get("KAJITORI_BENCH_TOKEN")
    parser.add_argument(
        "--token", default=token, help="bearer token of an administrator there; KAJITORI_BENCH_TOKEN hides it from ps"
    )
    parser.add_argument("--pid", type=int, help="the pid of its process if it runs here: shows CPU and memory")
    parser.add_argument("--only", choices=PARTS, help="the same as `./run bench NAME`")
    parser.add_argument(
        "--upstream",
        type=Path,
        metavar="FOLDER",
        help="with `api` or `servers`: measure its kube-apiserver beside ours; with `node`: its kubelet, as --full",
    )
    parser.add_argument(
        "--client-go",
        type=Path,
        metavar="PROGRAM",
        help="with `api` or `servers`: measure with client-go-bench of tools/go/ instead",
    )
    parser.add_argument("--full", action="store_true", help="with `node`: measure only a node full of probed pods")
    parser.add_argument("--rootless", action="store_true", help="with `node`: measure clusters of an ordinary user")
    parser.add_argument("--rounds", type=int, default=3, help="starts, failures or loads to measure (default 3)")
    parser.add_argument(
        "--pods",
        type=int,
        help=f"pods to time (default {_TIMED_PODS}; {full.PODS} with --full; {client_go.PODS} with --client-go)",
    )
    parser.add_argument("--idle", type=float, default=180.0, help="idle seconds before memory is read (default 180)")
    parser.add_argument("--connections", type=int, default=32, help="clients at a time (default 32)")
    parser.add_argument("--seconds", type=float, default=5.0, help="how long each kind of load lasts (default 5)")
    arguments = parser.parse_args()
    is_full_node = arguments.only == "node" and (arguments.full or arguments.upstream)
    if arguments.client_go:
        arguments.pods = arguments.pods or client_go.PODS
        if arguments.pods < 0 or arguments.pods % 100:
            parser.error("with --client-go, --pods must be a positive multiple of 100")
        if any(getattr(arguments, name) != parser.get_default(name) for name in ("connections", "seconds")):
            parser.error("--client-go runs fixed workloads: remove --connections and --seconds")
    arguments.pods = arguments.pods or (full.PODS if is_full_node else _TIMED_PODS)
    if arguments.server:
        if not arguments.token:
            parser.error("--server needs --token: a bearer token of an administrator of that cluster")
        server = Target(arguments.server, arguments.token), [arguments.pid] if arguments.pid else []
        comparison.show({"throughput": server}, arguments.connections, arguments.seconds)
        return
    if arguments.upstream and not (arguments.upstream / "kube-apiserver").is_file():
        parser.error(f"--upstream {arguments.upstream}: there is no kube-apiserver in this folder")
    if arguments.client_go and not arguments.client_go.is_file():
        parser.error(f"--client-go {arguments.client_go} does not exist: build it as tools/go/go.mod says")
    parts = (arguments.only,) if arguments.only else ("node", "links", "api", "loops")
    if is_full_node:
        _measure_full_node(arguments)
    elif "node" in parts:
        (measure_rootless if arguments.rootless or os.geteuid() else _measure_node)(arguments)
    if "links" in parts:
        if os.geteuid() != 0:
            sys.exit("bench: network namespaces need root; `./run bench api` and `./run bench loops` do not")
        for figure in measure_links(arguments.rounds):
            print(figure.row(), flush=True)
    if "failover" in parts:  # only when asked for: four machines take minutes to start
        if os.geteuid() != 0:
            sys.exit("bench: machines need root")
        for figure in measure_failover(arguments.rounds):
            print(figure.row(), flush=True)
    if "servers" in parts:
        if os.geteuid() != 0:
            sys.exit("bench: machines need root")
        load = {name: getattr(arguments, name) for name in ("rounds", "connections", "seconds", "pods")}
        for line in measure_servers(arguments.upstream, arguments.client_go, load):
            print(line, flush=True)
    if "api" in parts and arguments.client_go:
        client_go.show(arguments.client_go, arguments.upstream, arguments.rounds, arguments.pods)
    elif "api" in parts:
        comparison.measure_api(arguments.upstream, arguments.connections, arguments.seconds)
        flat_cost.show(flat_cost.SHORT_SIZES)
    if "loops" in parts:
        workloads.show(workloads.NAMES)
