"""Measures an edit of one line in a small and a large image: what build and load cost, and when the new pod responds.

The peer is kind's way: buildah, `podman save` and `ctr import`, into the same node. It needs buildah and podman.
"""

import argparse
import os
import random
import resource
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from kajitori.cluster.datadir.layout import Layout
from kajitori.kit.process_identity import read_running
from kajitori.kubelet.runtime.ctr import ctr_command
from tools.harness.measured_cluster import Cluster, Measurement, running

MB = 1_000_000
SMALL_MB, LARGE_MB = 5, 500
FILES = 2000
DOCKERFILE = 'FROM scratch\nCOPY root /\nCOPY index.html /www/\nENTRYPOINT ["/busybox", "httpd", "-f", "-h", "/www"]\n'
IMAGE_TOML = """[files]
"root" = "/"
"index.html" = "/www/"
[config]
entrypoint = ["/busybox", "httpd", "-f", "-h", "/www"]
"""
Load = Callable[[str], object]
"""Builds the project under this name, and loads it."""


class Round(NamedTuple):
    loaded_s: float
    responded_s: float
    written_mb: float


def _write_project(directory: Path, size_mb: int) -> Path:
    """Busybox, and dependencies that do not compress."""
    (directory / "root/deps").mkdir(parents=True)
    shutil.copy(shutil.which("busybox") or sys.exit("bench: install busybox-static"), directory / "root/busybox")
    content = random.Random(size_mb)
    for number in range(FILES * size_mb // LARGE_MB):
        (directory / "root/deps" / str(number)).write_bytes(content.randbytes(LARGE_MB * MB // FILES))
    (directory / "Dockerfile").write_text(DOCKERFILE)
    (directory / "image.toml").write_text(IMAGE_TOML)
    return directory


class Bench:
    def __init__(self, cluster: Cluster, scratch: Path, rounds: int) -> None:
        self._cluster, self._scratch, self._rounds = cluster, scratch, rounds
        self._socket = Layout(cluster.data_dir).node("node-1").containerd_socket
        self._storage = (f"--root={scratch / 'storage'}", f"--runroot={scratch / 'run'}")
        self._edits = 0

    def with_kajitori(self, project: Path, source: Path) -> Round:
        return self._measure(
            project, lambda name: self._cluster.kajitori("image", "build", str(source), "-t", name, "--load")
        )

    def with_peer(self, project: Path) -> Round:
        archive = self._scratch / "peer.tar"

        def load(name: str) -> None:
            self._save(project, name, archive)
            self._cluster.run(*ctr_command(self._socket, ("images", "import", str(archive))))

        return self._measure(project, load)

    def load_twice(self, project: Path) -> list[float]:
        """The seconds of the first and the second load of an archive of `podman save`."""
        (project / "root/new").write_bytes(os.urandom(16))
        self._save(project, "docker.io/library/saved:1", archive := self._scratch / "saved.tar")
        os.sync()
        times_s = []
        for _ in range(2):
            began_s = time.perf_counter()
            self._cluster.kajitori("image", "load", str(archive))
            times_s.append(time.perf_counter() - began_s)
        return times_s

    def _save(self, project: Path, name: str, archive: Path) -> None:
        archive.unlink(missing_ok=True)
        self._cluster.run("buildah", *self._storage, "build", "--layers", "-t", name, str(project))
        self._cluster.run("podman", *self._storage, "save", "-o", str(archive), name)

    def _measure(self, project: Path, load: Load) -> Round:
        """The medians, without the first build."""
        _, *rounds = (self._edit(project, load) for _ in range(self._rounds + 1))
        return Round(*map(statistics.median, zip(*rounds, strict=True)))

    def _edit(self, project: Path, load: Load) -> Round:
        self._edits += 1
        pod, text = f"edit-{self._edits}", f"edit {self._edits}\n"
        os.sync()
        written_mb, began_s = self._read_written_mb(), time.perf_counter()
        (project / "index.html").write_text(text)
        load(f"docker.io/library/loop:{self._edits}")
        loaded_s, written_mb = time.perf_counter() - began_s, self._read_written_mb() - written_mb

        self._kubectl("run", pod, f"--image=loop:{self._edits}")
        self._kubectl("wait", "--for=condition=Ready", f"pod/{pod}")
        if text not in self._kubectl("get", "--raw", f"/api/v1/namespaces/default/pods/{pod}:80/proxy/"):
            sys.exit(f"bench: pod {pod} does not serve the edited file")
        responded_s = time.perf_counter() - began_s
        self._kubectl("delete", "pod", pod, "--grace-period=1")
        return Round(loaded_s, responded_s, written_mb)

    def _kubectl(self, *arguments: str) -> str:
        return self._cluster.run("kubectl", f"--kubeconfig={Layout(self._cluster.data_dir).kubeconfig}", *arguments)

    def _read_written_mb(self) -> float:
        """What the commands and containerd have written so far, also to files that they have deleted again."""
        containerd = read_running(self._socket.with_name("containerd.pid"))
        assert containerd is not None
        fields = dict(line.split(": ") for line in Path(f"/proc/{containerd.pid}/io").read_text().splitlines())
        return (int(fields["write_bytes"]) + 512 * resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock) / MB


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="edits to measure (default 3)")
    rounds = parser.parse_args().rounds
    with tempfile.TemporaryDirectory() as directory:
        scratch = Path(directory)
        os.environ |= {"XDG_CACHE_HOME": str(scratch / "cache"), "KAJITORI_BUILDER": "buildah"}
        small, large = (_write_project(scratch / str(size_mb), size_mb) for size_mb in (SMALL_MB, LARGE_MB))
        with running(("--disable", "ingress,dns")) as (cluster, _):
            bench = Bench(cluster, scratch, rounds)
            peer = bench.with_peer(large)
            print(
                f"kind's way, {LARGE_MB} MB: loaded after {peer.loaded_s:.2f} s, "
                f"response after {peer.responded_s:.2f} s, {peer.written_mb:.0f} MB written"
            )
            for kind, file in (("Dockerfile", ""), ("image.toml", "image.toml")):
                of_small, of_large = (bench.with_kajitori(project, project / file) for project in (small, large))
                print(f"{kind}, {SMALL_MB} MB: loaded after {of_small.loaded_s:.2f} s")
                print(Measurement(f"{kind}, {LARGE_MB} MB: written", of_large.written_mb, "MB", 5.0).row())
                print(
                    Measurement(f"{kind}, {LARGE_MB} MB: loaded", of_large.loaded_s, "s", 2 * of_small.loaded_s).row()
                )
                print(
                    Measurement(
                        f"{kind}, {LARGE_MB} MB: response", of_large.responded_s, "s", peer.responded_s / 2
                    ).row()
                )
            first_s, second_s = bench.load_twice(large)
            print(Measurement(f"an archive again, after {first_s:.2f} s at first", second_s, "s", first_s / 10).row())
