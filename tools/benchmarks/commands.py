"""The times of commands from their start to their exit, for a small class and a ten times larger one.

Each learner has a namespace with ten healthy Deployments, on simulated nodes.
"""

import argparse
import json
import time
from collections.abc import Iterator
from pathlib import Path

from tools.harness.measured_cluster import Cluster, running
from tools.harness.ports import free_port

WORKLOADS_PER_LEARNER = 10
READY_WITHIN_S = 120


def _deployment(namespace: str, number: int) -> str:
    labels = {"app": f"app-{number}"}
    container = {"name": "app", "image": "app:1", "resources": {"limits": {"cpu": "10m", "memory": "16Mi"}}}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    metadata = {"name": labels["app"], "namespace": namespace}
    return json.dumps({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec})


def _time(cluster: Cluster, *arguments: str) -> float:
    began_s = time.monotonic()
    cluster.kajitori(*arguments)
    return time.monotonic() - began_s


def _install_workloads(cluster: Cluster, namespaces: list[str]) -> None:
    documents = [_deployment(each, number) for each in namespaces for number in range(WORKLOADS_PER_LEARNER)]
    cluster.kubectl("create", "-f", "-", stdin="\n".join(documents))
    cluster.wait_for_replicas(len(documents), READY_WITHIN_S)


def _measure(learners: int) -> Iterator[tuple[str, float]]:
    """A command that fails, or a scan with a finding, ends the benchmark."""
    with running(("--nodes=0", f"--simulated-nodes={learners // 2 + 1}", f"--port={free_port()}")) as (cluster, _):
        names, folder = [f"learner-{number}" for number in range(learners)], cluster.data_dir.parent
        Path(folder, "class.csv").write_text("\n".join(["name", *names]))
        files = (f"--class-list={folder}/class.csv", f"--output-dir={folder}", "--server=https://127.0.0.1")
        yield "user add --class-list", _time(cluster, "user", "add", *files)
        yield "user list", _time(cluster, "user", "list")
        _install_workloads(cluster, names)
        yield "why -A", _time(cluster, "why", "-A")
        yield "backups now", _time(cluster, "backups", "now")
        yield "backups list", _time(cluster, "backups", "list")
        yield "notify list", _time(cluster, "notify", "list")
        yield "user revoke", _time(cluster, "user", "revoke", *names)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--learners", type=int, default=20, help="in the small class (default 20)")
    learners = parser.parse_args().learners
    small, large = dict(_measure(learners)), dict(_measure(10 * learners))
    print(f"| command | {learners} learners | {10 * learners} learners |\n|---|--:|--:|")
    for command, took_s in small.items():
        print(f"| `{command}` | {took_s:.1f} s | {large[command]:.1f} s |")
