"""Temporary clusters for tests that need an API server. Each is forked from a prepared process.

with ClusterPool() as pool:
    with pool.cluster(nodes=2) as cluster:
        cluster.apply(Path("app.yaml"))
        cluster.until("deployment", "web", "Available")

`fixtures.py` provides this as pytest fixtures.
"""

import json
import shutil
import subprocess
import tempfile
import threading
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from functools import cached_property
from pathlib import Path
from typing import Any, Self

from kajitori.app.flags.features import feature_flags
from kajitori.app.test_cluster.environment import CACHE
from kajitori.app.test_cluster.server_flags import for_test_cluster
from kajitori.cluster.host.linux_features import require_linux
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.errors import CommandError
from kajitori.kit.interpreter import module_command
from kajitori.kit.system import signals
from kajitori.sim.groups import Nodes, checked_nodes
from kajitori.testing.handle import CHAOS_RULES, Cluster
from kajitori.testing.waiting import Condition

__all__ = ["CHAOS_RULES", "Cluster", "ClusterPool", "Condition"]

_ENDS_WITHIN_S = 30.0
_RESPONDS_WITHIN_S = 900.0


class ClusterPool:
    """Creates clusters by forking one process. Only the first cluster waits for that process to start."""

    def __init__(self) -> None:
        self._folder = Path(tempfile.mkdtemp(prefix="kajitori-"))
        self._turn = threading.Lock()
        self._count = 0

    @cached_property
    def _process(self) -> subprocess.Popen[bytes]:
        with (self._folder / "fork-server.err").open("wb") as errors:
            return subprocess.Popen(
                module_command("kajitori.app.test_cluster", str(self._folder)),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
            )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Stop all clusters."""
        if self._count:
            self._stop_process()
        shutil.rmtree(self._folder, ignore_errors=True)

    def _stop_process(self) -> None:
        process = self._process
        assert process.stdin is not None and process.stdout is not None
        with suppress(BrokenPipeError, ValueError), process.stdin:
            process.stdin.write(b"\n")  # closing is not enough: a forked child of the test may hold the pipe open
        try:
            process.wait(_ENDS_WITHIN_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
        process.stdout.close()

    @contextmanager
    def cluster(
        self,
        nodes: Nodes = 1,
        apiserver: Sequence[str] = (),
        *,
        containers: bool = False,
        images: Sequence[str | Path] = (),
        mounts: Sequence[str] = (),
        kubernetes_version: str | None = None,
        feature_gates: str = "",
    ) -> Iterator[Cluster]:
        """A new cluster, removed afterwards. `nodes` is a number, a list of node groups, or the path of a file with
        them. `apiserver` has flags such as `--enable-admission-plugins=NAME`. With `containers`, the nodes are real,
        and have the `images` (see `ContainerCluster.load_image`) and the `mounts`, each as `HOST:NODE`.
        `kubernetes_version` and `feature_gates` are written as for the options of those names."""
        if mounts and not containers:
            raise ValueError("mounts needs containers=True: simulated nodes have no files")
        if images and not containers:
            raise ValueError("images needs containers=True: simulated nodes run no images")
        if not isinstance(nodes, int | str | Path | list | tuple) or (isinstance(nodes, int) and nodes < 0):
            raise ValueError(f"nodes={nodes!r}: must be a whole number, 0 or more, or node groups")
        try:
            nodes = checked_nodes(nodes)
            given = [apiserver] if isinstance(apiserver, str) else apiserver
            flags = for_test_cluster([*feature_flags(kubernetes_version, [feature_gates]), *given])
        except (BadConfiguration, CommandError) as error:
            raise ValueError(str(error)) from None
        if containers:
            require_linux("containers=True")
            from kajitori.testing.containers import cluster_with_containers

            flags += tuple(f"--mount={each}" for each in ([mounts] if isinstance(mounts, str) else mounts))
            with cluster_with_containers(nodes, flags, [images] if isinstance(images, str | Path) else images) as real:
                yield real
            return
        response = self._ask(nodes=nodes, apiserver=flags)
        kubeconfig = Path(response["kubeconfig"])
        try:
            with closing(Cluster(kubeconfig, response["pid"])) as found:
                yield found
        finally:
            _end(response["pid"])
            # The kubeconfig stays until the pool ends: without it, a client that outlives its test would fall back
            # to a mounted service account.
            shutil.rmtree(kubeconfig.parent / CACHE, ignore_errors=True)

    def _ask(self, **request: Any) -> dict[str, Any]:
        with self._turn:
            process = self._process
            assert process.stdin is not None
            self._count += 1
            process.stdin.write(json.dumps({"id": self._count, **request}).encode() + b"\n")
            process.stdin.flush()
            response = self._respond()
            while response.get("id", self._count) != self._count:  # nobody waits any more: a timeout ended that test
                _end(response.get("pid"))
                response = self._respond()
        if why := response.get("error"):
            errors = (self._folder / "fork-server.err").read_text("utf-8", "replace").strip().splitlines()
            raise RuntimeError(f"cannot create a cluster: {'; '.join([why, *errors[-1:]])}")
        return response

    def _respond(self) -> dict[str, Any]:
        assert self._process.stdout is not None
        # A fork that is killed never responds. The pipe ends with the fork server, whose forks end with it.
        limit = threading.Timer(_RESPONDS_WITHIN_S, self._process.kill)
        limit.start()
        try:
            line = self._process.stdout.readline()
        finally:
            limit.cancel()
            limit.join()
        why = f"its process exited, or did not respond within {_RESPONDS_WITHIN_S:.0f} s"
        found: dict[str, Any] = json.loads(line) if line else {"error": why}
        return found


def _end(pid: int | None) -> None:
    """End a cluster, unless it has ended with its pool."""
    if pid is not None:
        with suppress(ProcessLookupError):
            signals.send(pid, signals.SIGTERM)
