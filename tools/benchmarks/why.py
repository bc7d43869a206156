"""The time of `kajitori why -A`, from the command's start to its exit, in a cluster where every tenth pod is broken."""

import argparse
import json
import statistics
import subprocess
import sys
import time

from tools.harness.measured_cluster import Measurement, running
from tools.harness.ports import free_port

PODS_PER_DEPLOYMENT, PODS_PER_NODE, BROKEN_EVERY = 100, 100, 10
PODS = 10_000
RUNS = 5
READY_WITHIN_S = 900


def _deployment(number: int) -> str:
    sources = [{"secretRef": {"name": "database"}}] if number % BROKEN_EVERY == 0 else []
    labels, containers = {"app": f"app-{number}"}, [{"name": "app", "image": "app:1", "envFrom": sources}]
    template = {"metadata": {"labels": labels}, "spec": {"containers": containers}}
    spec = {"replicas": PODS_PER_DEPLOYMENT, "selector": {"matchLabels": labels}, "template": template}
    service = {"selector": labels, "ports": [{"port": 80}]}
    objects = (("apps/v1", "Deployment", spec), ("v1", "Service", service))
    return "\n".join(
        json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": labels["app"]}, "spec": own})
        for version, kind, own in objects
    )


def time_scan(pods: int) -> float:
    """Returns the median seconds of a scan."""
    numbers = range(pods // PODS_PER_DEPLOYMENT)
    broken = len(numbers[::BROKEN_EVERY]) * PODS_PER_DEPLOYMENT
    flags = ("--nodes=0", f"--simulated-nodes={1 + pods // PODS_PER_NODE}", "--store=memory", f"--port={free_port()}")
    with running(flags) as (cluster, _):
        print(f"creating {pods:,} pods, of which {broken:,} lack one Secret", file=sys.stderr, flush=True)
        cluster.kubectl("create", "-f", "-", stdin="\n".join(map(_deployment, numbers)))
        cluster.wait_for_replicas(pods - broken, READY_WITHIN_S)
        command = (sys.executable, "-m", "kajitori", "why", "-A", "-o", "json", f"--data-dir={cluster.data_dir}")
        times_s: list[float] = []
        for _run in range(10 * RUNS):
            began_s = time.monotonic()
            found = json.loads(subprocess.run(command, capture_output=True, check=False).stdout)["findings"]
            if [(each["root"]["name"], each["pods"]) for each in found] == [("database", broken)]:
                times_s.append(time.monotonic() - began_s)
            elif times_s:  # before the first right result, the kubelets may not have reported on all pods
                break
            if len(times_s) == RUNS:
                return statistics.median(times_s)
        sys.exit(f"the scan did not report the one missing Secret: {found}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pods", type=int, default=PODS, help=f"a multiple of {PODS_PER_DEPLOYMENT}")
    pods = parser.parse_args().pods
    if pods <= 0 or pods % PODS_PER_DEPLOYMENT:
        parser.error(f"--pods must be a positive multiple of {PODS_PER_DEPLOYMENT}")
    print(Measurement("scan, median", time_scan(pods), "s", 5).row())
