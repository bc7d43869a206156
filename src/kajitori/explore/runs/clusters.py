"""What a run needs from its caller: a way to start clusters."""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import Protocol

from kajitori.apiserver.authn.pki import Pair
from kajitori.apiserver.http.protocol import Application
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.server import ApiServer
from kajitori.client.kubeconfig import ClusterAccess
from kajitori.kit.clock import Clock
from kajitori.storage.interface import Storage

ADDRESS = "127.0.0.1"
"""Where the operator listens."""


class Cluster(Protocol):
    @property
    def port(self) -> int: ...

    @property
    def client(self) -> LocalClient: ...

    @property
    def server(self) -> ApiServer: ...


class Template(Protocol):
    """What the clusters of all runs share."""

    @property
    def ca(self) -> Pair: ...

    @property
    def operator(self) -> Pair:
        """The client certificate that identifies the operator."""

    def copy_storage(self) -> Storage:
        """The objects with which a run begins."""

    def start_cluster(
        self, storage: Storage, clock: Clock, around: Callable[[Application], Application]
    ) -> AbstractAsyncContextManager[Cluster]:
        """`around` intercepts the requests that arrive at the cluster's port."""

    def prepare_test(self, cluster: Cluster, folder: Path) -> dict[str, str]:
        """Write an administrator's kubeconfig, and return the environment of the setup and the test."""

    def operator_access(self, cluster: Cluster) -> ClusterAccess: ...

    def environment_for(self, kubeconfig: Path) -> dict[str, str]:
        """The environment in which a program finds no other cluster."""
