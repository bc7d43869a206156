"""Clusters for tests: how long a test waits for one, and how much memory each takes.

    ./run bench test-clusters [--clusters 1000] [--upstream FOLDER]

FOLDER is what KUBEBUILDER_ASSETS names: the start of upstream's etcd and kube-apiserver is measured in the same run.
"""

import argparse
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from kajitori.testing.pool import ClusterPool
from tools.harness.ports import free_port

_CONFIG_MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}
_FURTHER_TESTS = 20


def _row(what: str, figure: str) -> None:
    print(f"{what:62} {figure:>12}", flush=True)


def _tests(pool: ClusterPool, count: int) -> None:
    for _ in range(count):
        with pool.cluster() as cluster:
            cluster.apply(_CONFIG_MAP)


def _memory_mb(pid: int) -> float:
    """The process's own memory, and its share of what it has in common with others."""
    lines = Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("Pss:")) / 1024


def time_first_and_further() -> tuple[float, float]:
    """Returns the seconds until the first cluster of a test run is ready, and those of each further test."""
    began = time.monotonic()
    with ClusterPool() as pool, pool.cluster():
        first_s = time.monotonic() - began
        began = time.monotonic()
        _tests(pool, _FURTHER_TESTS)
        return first_s, (time.monotonic() - began) / _FURTHER_TESTS


def _measure(clusters: int) -> None:
    began = time.monotonic()
    subprocess.run((Path(sys.executable).parent / "kajitori", "test", "--", "true"), check=True)
    _row("kajitori test -- true", f"{time.monotonic() - began:.2f} s")
    first_s, further_s = time_first_and_further()
    _row("the first cluster of a test run", f"{first_s:.2f} s")
    _row(f"a cluster for each of {_FURTHER_TESTS} tests, one after the other", f"{further_s:.3f} s")
    with ClusterPool() as pool, pool.cluster(), pool.cluster() as one, pool.cluster(), pool.cluster():
        _row("memory of one of five clusters", f"{_memory_mb(one.pid):.0f} MB")
    began = time.monotonic()
    with ClusterPool() as one, ClusterPool() as other, ThreadPoolExecutor(2) as workers:
        list(workers.map(lambda pool: _tests(pool, clusters // 2), (one, other)))
    _row(f"{clusters} tests with a cluster each, two in parallel", f"{time.monotonic() - began:.0f} s")


# --- envtest


def _wait(url: str, program: subprocess.Popen[bytes]) -> None:
    context = ssl._create_unverified_context() if url.startswith("https") else None
    while program.poll() is None:
        try:
            urllib.request.urlopen(url, context=context, timeout=5).close()
            return
        except OSError:
            time.sleep(0.02)
    sys.exit(f"{program.args!r} ended with {program.returncode}")


def time_envtest_start(assets: Path) -> float:
    """The time until both programs respond, started as envtest starts them."""
    with tempfile.TemporaryDirectory() as folder:
        key, certificate = Path(folder) / "sa.key", Path(folder) / "sa.crt"
        request = ("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=x", "-days", "1")
        subprocess.run((*request, "-keyout", key, "-out", certificate), check=True, capture_output=True)
        etcd, port = f"http://127.0.0.1:{free_port()}", free_port()
        own = (
            f"--listen-client-urls={etcd}",
            f"--advertise-client-urls={etcd}",
            "--listen-peer-urls=http://localhost:0",
        )
        server = (
            *(f"--etcd-servers={etcd}", f"--cert-dir={folder}", f"--secure-port={port}", "--bind-address=127.0.0.1"),
            "--advertise-address=192.0.2.1",  # of a machine without a default route upstream's would ask for one
            *("--authorization-mode=RBAC", "--service-cluster-ip-range=10.0.0.0/24", "--allow-privileged=true"),
            *("--disable-admission-plugins=ServiceAccount", "--service-account-issuer=https://127.0.0.1/"),
            *(f"--service-account-key-file={certificate}", f"--service-account-signing-key-file={key}"),
        )
        began, quiet = time.monotonic(), subprocess.DEVNULL
        programs = [subprocess.Popen((assets / "etcd", f"--data-dir={folder}/etcd", *own), stdout=quiet, stderr=quiet)]
        try:
            _wait(f"{etcd}/health", programs[-1])
            programs.append(subprocess.Popen((assets / "kube-apiserver", *server), stdout=quiet, stderr=quiet))
            _wait(f"https://127.0.0.1:{port}/healthz", programs[-1])
            return time.monotonic() - began
        finally:
            for program in programs:
                program.kill()  # upstream's server would wait for its etcd
                program.wait()


def write_own_assets() -> Path:
    """Returns the folder with Kajitori's programs for envtest."""
    command = (Path(sys.executable).parent / "kajitori", "envtest")
    return Path(subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip())


def _compare(upstream: Path) -> None:
    for name, assets in (("Kajitori's", write_own_assets()), ("upstream's", upstream)) * 2:
        _row(f"envtest with {name} programs", f"{time_envtest_start(assets):.2f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--clusters", type=int, default=1000, help="how many tests the last figure is for")
    parser.add_argument("--upstream", type=Path, metavar="FOLDER", help="a folder with etcd and kube-apiserver")
    arguments = parser.parse_args()
    _measure(arguments.clusters)
    if arguments.upstream:
        _compare(arguments.upstream)


if __name__ == "__main__":
    main()
