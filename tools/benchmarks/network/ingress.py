"""Requests per second through the Ingress, and through nginx with the same two cores.

    ./run bench ingress [--nginx PROGRAM] [--wrk PROGRAM]

Needs root, and Debian's packages nginx and wrk. All runs in a network namespace of its own. nginx also responds behind
both. Both ways in write an access log. An Envoy with the shortest configuration, which writes none, shows what Envoy
itself takes.
"""

import argparse
import asyncio
import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import uvloop

from kajitori.client.cache import Cache
from kajitori.client.http import DirectClient
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.kit.clock import SystemClock
from kajitori.network.envoy.process.program import find_envoy
from kajitori.network.ingress.controller import IngressConfig, IngressController
from kajitori.testing.pool import Cluster, ClusterPool
from tools.benchmarks.controlplane.workloads import end
from tools.harness.measured_cluster import cpu_s

ADDRESS, BEHIND_PORT, NGINX_PORT, BARE_PORT, INGRESS_PORT = "192.0.2.1", 8080, 8081, 8082, 80
SECONDS, CONNECTIONS = 5, 64
HOST = "bench.test"
COMMON = "worker_processes 2;\ndaemon off;\npid {folder}/{name}.pid;\nerror_log {folder}/{name}.log;\n"
HTTP = """events {{ worker_connections 4096; }}
http {{ access_log off; keepalive_requests 1000000; {paths}{servers} }}
"""
TEMPORARY = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
RESPONSES = f"server {{ listen {ADDRESS}:{BEHIND_PORT}; location / {{ return 200 'hello'; }} }}"
PASSES_ON = f"""upstream behind {{ server {ADDRESS}:{BEHIND_PORT}; keepalive {CONNECTIONS}; }}
server {{
  listen {ADDRESS}:{NGINX_PORT};
  access_log access.log combined;
  location / {{ proxy_pass http://behind; proxy_http_version 1.1; proxy_set_header Connection ""; }}
}}"""


def declare(cluster: Cluster) -> None:
    """A Service whose endpoint is the nginx that responds, and an Ingress for it."""
    port = {"name": "http", "port": BEHIND_PORT}
    backend = {"service": {"name": "web", "port": {"name": "http"}}}
    paths = {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}
    objects = {
        "/apis/networking.k8s.io/v1/ingressclasses": {
            "metadata": {"name": "kajitori"},
            "spec": {"controller": "kajitori.io/ingress"},
        },
        "/api/v1/namespaces/default/services": {"metadata": {"name": "web"}, "spec": {"ports": [port]}},
        "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices": {
            "metadata": {"name": "web", "labels": {"kubernetes.io/service-name": "web"}},
            "addressType": "IPv4",
            "endpoints": [{"addresses": [ADDRESS], "conditions": {"ready": True}}],
            "ports": [port],
        },
        "/apis/networking.k8s.io/v1/namespaces/default/ingresses": {
            "metadata": {"name": "web"},
            "spec": {"ingressClassName": "kajitori", "rules": [{"host": HOST, "http": paths}]},
        },
    }
    for path, body in objects.items():
        cluster.client.request("POST", path, body)


@contextmanager
def nginx(program: str, folder: Path, name: str, servers: str) -> Iterator[int]:
    settings = folder / f"{name}.conf"
    paths = "".join(f"{kind}_temp_path {folder}/{name}-{kind};\n" for kind in TEMPORARY)
    settings.write_text(COMMON.format(folder=folder, name=name) + HTTP.format(paths=paths, servers=servers))
    process = subprocess.Popen((program, "-p", str(folder), "-c", str(settings), "-e", str(folder / f"{name}.log")))
    try:
        yield process.pid
    finally:
        process.terminate()
        process.wait()


def bare_configuration() -> dict[str, object]:
    kinds = "type.googleapis.com/envoy.extensions.filters"

    def at(port: int) -> dict[str, object]:
        return {"socket_address": {"address": ADDRESS, "port_value": port}}

    route = {"match": {"prefix": "/"}, "route": {"cluster": "behind"}}
    manager = {
        "@type": f"{kinds}.network.http_connection_manager.v3.HttpConnectionManager",
        "stat_prefix": "bare",
        "route_config": {"virtual_hosts": [{"name": "all", "domains": ["*"], "routes": [route]}]},
        "http_filters": [{"name": "router", "typed_config": {"@type": f"{kinds}.http.router.v3.Router"}}],
    }
    filters = [{"name": "envoy.filters.network.http_connection_manager", "typed_config": manager}]
    assignment = {
        "cluster_name": "behind",
        "endpoints": [{"lb_endpoints": [{"endpoint": {"address": at(BEHIND_PORT)}}]}],
    }
    return {
        "static_resources": {
            "listeners": [{"name": "bare", "address": at(BARE_PORT), "filter_chains": [{"filters": filters}]}],
            "clusters": [{"name": "behind", "type": "STATIC", "load_assignment": assignment}],
        }
    }


@contextmanager
def bare_envoy(folder: Path) -> Iterator[int]:
    settings = folder / "bare.json"
    settings.write_text(json.dumps(bare_configuration()))
    options = ("--concurrency", "2", "--disable-hot-restart", "--log-level", "error")
    process = subprocess.Popen((str(find_envoy()), "-c", str(settings), *options))
    try:
        yield process.pid
    finally:
        process.terminate()
        process.wait()


def family(pid: int) -> Iterator[int]:
    yield pid
    for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
        yield from family(int(child))


async def measure(wrk: str, name: str, port: int, pid: int) -> None:
    url = f"http://{ADDRESS}:{port}/"
    for seconds in (1, SECONDS):  # the first run opens the connections to what is behind
        began_s = sum(map(cpu_s, family(pid)))
        load = (wrk, "-t1", f"-c{CONNECTIONS}", f"-d{seconds}s", "--latency", "-H", f"Host: {HOST}", url)
        process = await asyncio.create_subprocess_exec(*load, stdout=subprocess.PIPE)
        said = (await process.communicate())[0].decode()
        spent_s = sum(map(cpu_s, family(pid))) - began_s
    if "Non-2xx" in said or "Requests/sec" not in said:
        sys.exit(f"bench: {name} does not serve {url}:\n{said}")
    rate = float(re.findall(r"Requests/sec: +([\d.]+)", said)[0])
    late = re.findall(r"99% +(\S+)", said)[0]
    print(f"| {name} | {rate:,.0f} | {spent_s / (rate * SECONDS) * 1e6:.0f} us | {late} |", flush=True)


async def serve_and_measure(kubeconfig: Path, folder: Path, wrk: str, nginx_pid: int, bare_pid: int) -> None:
    clock = SystemClock()
    client = DirectClient(read_kubeconfig(kubeconfig), clock)
    cache = Cache(client, clock)
    controller = IngressController(IngressConfig(folder / "envoy"), client, cache, clock)
    tasks = [asyncio.create_task(part.run()) for part in (cache, controller)]
    try:
        await asyncio.wait([asyncio.create_task(controller.ready.wait()), *tasks], return_when="FIRST_COMPLETED")
        await served()
        print("| proxy | requests per second | CPU per request | p99 latency |\n|---|--:|--:|--:|", flush=True)
        for _ in range(2):
            await measure(wrk, "Ingress", INGRESS_PORT, controller.envoy.pid)
            await measure(wrk, "bare Envoy", BARE_PORT, bare_pid)
            await measure(wrk, "nginx", NGINX_PORT, nginx_pid)
    finally:
        await end(tasks)
        await controller.envoy.stop()


async def served() -> None:
    for _ in range(600):
        reader, writer = await asyncio.open_connection(ADDRESS, INGRESS_PORT)
        writer.write(f"GET / HTTP/1.1\r\nHost: {HOST}\r\n\r\n".encode())
        first = await reader.readline()
        writer.close()
        if b" 200 " in first:
            return
        await asyncio.sleep(0.1)
    sys.exit("bench: the Ingress is not served after a minute")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nginx", default="nginx", metavar="PROGRAM")
    parser.add_argument("--wrk", default="wrk", metavar="PROGRAM")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if not arguments.inside:
        own = ("unshare", "--net", sys.executable, "-m", "tools.benchmarks.network.ingress", "--inside", *sys.argv[1:])
        os.execvp(own[0], own)
    for command in ("link set lo up", f"address add {ADDRESS}/32 dev lo"):
        subprocess.run(("ip", *command.split()), check=True)
    with ClusterPool() as pool, pool.cluster() as cluster, tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o755)
        declare(cluster)
        kubeconfig = folder / "kubeconfig"
        kubeconfig.write_text(cluster.kubeconfig.read_text())
        with (
            nginx(arguments.nginx, folder, "behind", RESPONSES),
            nginx(arguments.nginx, folder, "proxy", PASSES_ON) as pid,
            bare_envoy(folder) as bare_pid,
        ):
            uvloop.run(serve_and_measure(kubeconfig, folder, arguments.wrk, pid, bare_pid))


if __name__ == "__main__":
    main()
