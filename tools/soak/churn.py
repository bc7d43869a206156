"""The steps on the real cluster: its start, a round, and the clock step."""

import http.client
import os
import re
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from tools.harness.cluster import LIMIT_S, RESPONSE_S, TIMEOUT, eventually
from tools.harness.named_cluster import NamedCluster
from tools.soak.manifests import CLUSTER_SCOPED, RESIDENT, ROUND_SELECTOR, round_manifests, widget_manifest

STEP_S = 8 * 3600
_IMAGE = 'name = "soak:1"\n[files]\n"busybox" = "/busybox"\n[config]\ncommand = ["/busybox", "true"]\n'
_SHIFTED_CLOCK = "import os, time\nreal = time.time\ntime.time = lambda: real() + os.stat({!r}).st_size\n"
"""Adds the size of a file to the wall clock of the cluster's Python processes. The machine's clock stays as it is."""


class Churn:
    def __init__(self, cluster: NamedCluster, directory: Path) -> None:
        self._cluster = cluster
        self._directory = directory
        self._offset = directory / "offset"

    def start_cluster(self, busybox: str) -> None:
        cluster, directory = self._cluster, self._directory
        self._offset.touch()
        (directory / "sitecustomize.py").write_text(_SHIFTED_CLOCK.format(str(self._offset)))
        cluster.environment |= {"PYTHONPATH": str(directory), "KUBECACHEDIR": str(directory / "cache")}
        # A file in its place disables kubectl's HTTP cache, which never revalidates a response from the future.
        (directory / "cache").mkdir()
        (directory / "cache/http").touch()
        cluster.up("--nodes", "1", "--simulated-nodes", "3")
        shutil.copy(busybox, directory / "busybox")
        (directory / "image.toml").write_text(_IMAGE)
        cluster.kajitori("image", "build", str(directory / "image.toml"), "--load")
        self._create(RESIDENT.read_text())
        cluster.kubectl("wait", "--for=condition=Ready", "pod/resident", TIMEOUT)

    def run_round(self, name: str) -> None:
        cluster = self._cluster
        try:
            self._create(round_manifests(name))
            cluster.kubectl("rollout", "status", "-n", name, f"deployment/{name}", TIMEOUT)
            self._create(widget_manifest(name))
            eventually(lambda: _fetch(cluster.http_port, f"{name}.localhost") == name, "the Ingress responds")
            cluster.kubectl("wait", "--for=condition=Complete", "-n", name, f"job/{name}", TIMEOUT)
            self._interrupt_streams(name)
        finally:
            cluster.kubectl("delete", ",".join(CLUSTER_SCOPED), "-l", ROUND_SELECTOR, TIMEOUT)

    def step_clock(self) -> float:
        """Returns the seconds until a projected token was renewed and a CronJob has run."""
        kubectl = self._cluster.kubectl
        readers: dict[str, Callable[[], str]] = {
            "the token is renewed": lambda: kubectl("exec", "resident", "--", "/busybox", "cat", "/token/token"),
            "the CronJob runs": lambda: kubectl("get", "cronjob/resident", "-o=jsonpath={.status.lastScheduleTime}"),
        }
        before = {what: read() for what, read in readers.items()}
        os.truncate(self._offset, STEP_S)
        began_s = time.monotonic()
        eventually(lambda: all(read() != before[what] for what, read in readers.items()), " and ".join(readers))
        return time.monotonic() - began_s

    def _create(self, manifests: str) -> None:
        self._cluster.kubectl("create", "--validate=false", "-f", "-", stdin=manifests)

    def _interrupt_streams(self, name: str) -> None:
        with (
            self._stream("logs", "--follow", "resident"),
            self._stream("get", "--watch", "-n", name, f"widgets.{name}.example.com"),
            self._stream("exec", "-i", "resident", "--", "/busybox", "sh", "-c", "echo open; read -t 30 line"),
            self._stream("port-forward", "--address=127.0.0.1", "resident", ":8080") as line,
        ):
            _fetch(int(re.findall(r":(\d+)", line)[0]), "localhost")

    @contextmanager
    def _stream(self, *arguments: str) -> Iterator[str]:
        """Yields kubectl's first line, and kills it afterwards."""
        command, pipe = (*self._cluster.kubectl_command, *arguments), subprocess.PIPE
        with subprocess.Popen(command, env=self._cluster.environment, stdin=pipe, stdout=pipe, text=True) as process:
            limit = threading.Timer(LIMIT_S, process.kill)
            limit.start()
            try:
                line = process.stdout.readline() if process.stdout else ""
                assert line, f"kubectl {arguments[0]} printed nothing"
                yield line
            finally:
                limit.cancel()
                process.kill()


def _fetch(port: int, host: str) -> str:
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=RESPONSE_S)) as connection:
        connection.request("GET", "/", headers={"Host": host})
        return connection.getresponse().read().decode()
