"""A test cluster with real nodes: `@pytest.mark.cluster(containers=True, images=[...])`."""

import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any, NoReturn

from kajitori.app.test_cluster.containers import container_cluster, load_image
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.kit.errors import CommandError
from kajitori.testing.handle import Cluster
from kajitori.testing.observed import POLL_S


class ContainerCluster(Cluster):
    """A `Cluster` whose pods run. Its API server is the ordinary one, without faults and the record of requests."""

    def __init__(self, layout: Layout) -> None:
        super().__init__(layout.kubeconfig)
        self._layout = layout
        record = require_record(layout)
        self.http_port, self.https_port = record.http_port, record.https_port
        """The ports of the Ingress on 127.0.0.1."""

    def load_image(self, image: str | Path) -> None:
        """Load an archive, or build and load an `image.toml` or `TAG=DIRECTORY`. Raises RuntimeError."""
        with _as_runtime_error():
            load_image(self._layout, image)

    def host_port(self, service: str, port: int, namespace: str = "default", within_s: float = 20.0) -> int:
        """Wait until a port of a NodePort or LoadBalancer Service is forwarded. Returns the port on 127.0.0.1."""
        ports = self.get("service", service, namespace)["spec"]["ports"]
        names = {f"NodePort {namespace}/{service}:{each.get('nodePort')}" for each in ports if each["port"] == port}
        deadline_s = time.monotonic() + within_s
        while time.monotonic() < deadline_s:
            for forward in self._layout.sandbox.forwards():
                if forward.name in names:
                    return forward.host_port
            time.sleep(POLL_S)
        raise AssertionError(f"port {port} of Service {namespace}/{service} is not forwarded: it needs a node port")

    def _only_simulated(self, *_arguments: Any, **_options: Any) -> NoReturn:
        raise AssertionError("faults and the record of requests need a cluster without containers=True")

    inject_faults = requests = clear_requests = restart_server = fail_node = recover_node = _only_simulated


@contextmanager
def cluster_with_containers(nodes: object, flags: Sequence[str], images: Sequence[str | Path]) -> Iterator[Cluster]:
    with ExitStack() as stack:
        with _as_runtime_error():
            layout = stack.enter_context(container_cluster(nodes, flags, images))
        yield stack.enter_context(closing(ContainerCluster(layout)))


@contextmanager
def _as_runtime_error() -> Iterator[None]:
    try:
        yield
    except CommandError as error:
        raise RuntimeError(str(error)) from None
