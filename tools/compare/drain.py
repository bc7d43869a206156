"""Drains the same node in a cluster with upstream's control plane and in its copy (`kajitori up --from`).

The original's nodes are simulated too. Exits with 1 if a pod of the copy moves by itself, or if the results differ.
"""

import argparse
import asyncio
import json
import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from unittest import mock

from kajitori.client.cache import Cache
from kajitori.client.http import DirectClient
from kajitori.client.kubeconfig import read_kubeconfig
from kajitori.kit.clock import SystemClock
from kajitori.kit.services import run_until
from kajitori.sim.nodes import SimConfig, SimulatedNodes
from tools.harness.cluster import eventually
from tools.harness.control_planes import PROGRAMS, upstream
from tools.harness.measured_cluster import running
from tools.harness.ports import free_port

MANIFESTS = Path(__file__).with_suffix(".yaml")
PODS = 8
AT_REST_S = 15
DRAIN = ("drain", "a-1", "--ignore-daemonsets", "--timeout=40s")


@contextmanager
def _simulator(kubeconfig: Path) -> Iterator[None]:
    loop, stopping = asyncio.new_event_loop(), asyncio.Event()

    async def simulate() -> None:
        clock = SystemClock()
        client = DirectClient(read_kubeconfig(kubeconfig), clock)
        cache = Cache(client, clock)
        await run_until(stopping, cache.run(), SimulatedNodes(SimConfig(nodes=0), client, cache, clock).run())
        await client.close()

    thread = threading.Thread(target=loop.run_until_complete, args=(simulate(),))
    thread.start()
    try:
        yield
    finally:
        loop.call_soon_threadsafe(stopping.set)
        thread.join()
        loop.close()


def _kubectl(kubeconfig: Path, *arguments: str, check: bool = True) -> subprocess.CompletedProcess[str]:
    command = (str(Path(sys.executable).with_name("kubectl")), f"--kubeconfig={kubeconfig}", *arguments)
    return subprocess.run(command, capture_output=True, text=True, check=check)


def _pods(kubeconfig: Path) -> list[Any]:
    return list(json.loads(_kubectl(kubeconfig, "get", "pods", "-o", "json").stdout)["items"])


def _places(kubeconfig: Path) -> set[tuple[str, str]]:
    return {(pod["metadata"]["uid"], pod["spec"].get("nodeName")) for pod in _pods(kubeconfig)}


def _drain(kubeconfig: Path) -> list[str]:
    """The result, without the random parts of names. The blocked pod makes the drain last until its timeout."""
    done = _kubectl(kubeconfig, *DRAIN, check=False)
    evicted = re.findall(r"^pod/([a-z]+)\S* evicted", done.stdout, re.MULTILINE)
    pods = (
        f"{pod['metadata']['labels']['app']}: {pod['status']['phase']} on {pod['spec'].get('nodeName', 'no node')}"
        for pod in _pods(kubeconfig)
    )
    return [f"exit code {done.returncode}", f"evicted: {', '.join(sorted(evicted))}", *sorted(pods)]


def main(argv: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="./run compare drain", description=__doc__)
    parser.add_argument("programs", type=Path, metavar="FOLDER", help=f"with upstream's {', '.join(PROGRAMS)}")
    with upstream(parser.parse_args(argv).programs, schedules=True) as plane, _simulator(original := plane.kubeconfig):
        _kubectl(original, "create", "-f", str(MANIFESTS))
        eventually(lambda: [pod["status"]["phase"] for pod in _pods(original)] == ["Running"] * PODS, "pods run", 180)
        _kubectl(original, "uncordon", "a-2", "b-1")
        options = ("--from=bench", f"--port={free_port()}")
        with mock.patch.dict(os.environ, KUBECONFIG=str(original)), running(options) as (cluster, _):
            copy = cluster.data_dir / "kubeconfig"
            time.sleep(AT_REST_S)
            is_at_rest = _places(copy) == _places(original)
            results = {"copy": _drain(copy), "original": _drain(original)}
    print(f"after {AT_REST_S} s, the copy has {'the same' if is_at_rest else 'OTHER'} pods on each node")
    for name, lines in results.items():
        print(f"{name}:", *lines, sep="\n  ")
    agrees = results["copy"] == results["original"]
    print("the results agree" if agrees else "the results DIFFER")
    return int(not (is_at_rest and agrees))
