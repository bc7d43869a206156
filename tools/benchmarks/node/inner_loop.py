"""Measures the time from a changed source file until its new pod is Ready: Dockerfile build, load and rollout."""

import argparse
import shutil
import statistics
import tempfile
import time
from pathlib import Path

from tools.harness.cluster import ROOT
from tools.harness.measured_cluster import Cluster, Measurement, running


def _round(cluster: Cluster, source: Path, number: int) -> tuple[float, float]:
    """The seconds until the image is loaded, and until the pod is Ready."""
    image, began = f"loop:{number}", time.perf_counter()
    with (source / "server.py").open("a") as file:
        file.write(f"# {time.time_ns()}\n")
    cluster.run("kajitori", "image", "build", str(source), "-t", image, "--build-arg=BASE=hello:1", "--load")
    loaded = time.perf_counter()
    cluster.kubectl("run", f"loop-{number}", f"--image={image}")
    cluster.kubectl("wait", "--for=condition=Ready", f"pod/loop-{number}")
    return loaded - began, time.perf_counter() - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="changes to measure (default 5)")
    rounds = parser.parse_args().rounds
    with tempfile.TemporaryDirectory() as directory, running(()) as (cluster, _):
        source = shutil.copytree(ROOT / "examples" / "hello", Path(directory) / "hello")
        cluster.run("kajitori", "image", "build", str(source / "image.toml"), "--load")
        _, *times = (_round(cluster, source, number) for number in range(rounds + 1))
    for index, name in enumerate(("changed file -> image loaded (median)", "changed file -> pod Ready (median)")):
        print(Measurement(name, statistics.median(pair[index] for pair in times), "s", 5.0).row())
