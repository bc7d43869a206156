"""Measures `kajitori kind create cluster`, which returns when all nodes are Ready."""

import os
import statistics
import subprocess
import tempfile
import time

from kajitori.kit.interpreter import module_command
from tools.harness.measured_cluster import Measurement

_CONFIG = b"{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4, nodes: [{}, {role: worker}, {role: worker}]}"


def measure_kind(rounds: int) -> Measurement:
    seconds, kind = [], module_command("kajitori", "kind", "--quiet")
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        environment = os.environ | {
            "KAJITORI_CLUSTERS_DIR": f"{directory}/clusters",
            "KUBECONFIG": f"{directory}/config",
        }
        for _ in range(rounds):
            began_s = time.perf_counter()
            try:
                subprocess.run((*kind, "create", "cluster", "--config=-"), input=_CONFIG, env=environment, check=True)
                seconds.append(time.perf_counter() - began_s)
            finally:
                subprocess.run((*kind, "delete", "cluster"), env=environment, check=True)
    return Measurement("kind: 3 nodes Ready (median)", statistics.median(seconds), "s", 6.0)
