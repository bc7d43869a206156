"""One whole cluster in this process: API server over TLS, control loops, scheduler and simulated nodes, in memory."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from kajitori.api.core import SERVICE_ACCOUNT
from kajitori.api.errors import NotFound
from kajitori.api.registry import Registry
from kajitori.apiserver import wiring
from kajitori.apiserver.authn.pki import Pair, issue_person
from kajitori.apiserver.authn.pki_files import Pki, ensure
from kajitori.apiserver.http.tls import KeyPair, ServingTls, TlsSettings
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.server import ApiServer
from kajitori.app.record import MASTERS
from kajitori.app.scratch.faults import Faults
from kajitori.app.scratch.kubelets import SimulatedKubelets
from kajitori.client.events import EventRecorder
from kajitori.client.kubeconfig import ClusterAccess, write_kubeconfig
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.settings import Settings
from kajitori.kit.clock import Clock, SystemClock
from kajitori.scheduler.scheduler import NAME, Scheduler
from kajitori.sim.nodes import SimConfig, SimulatedNodes
from kajitori.storage.memory import MemoryStorage

ADDRESS = "127.0.0.1"


@dataclass(frozen=True, slots=True)
class Keys:
    """The certificates that all clusters of one test run share: a new cluster needs no new ones."""

    pki: Pki
    administrator: Pair

    @classmethod
    def made_in(cls, folder: Path, now_s: float) -> "Keys":
        own = ensure(folder, (ADDRESS, "localhost"), now_s)
        return cls(own, issue_person(own.authority, "kubernetes-admin", (MASTERS,), now_s))

    def access(self, port: int) -> ClusterAccess:
        return ClusterAccess(
            server=f"https://{ADDRESS}:{port}",
            certificate_authority=self.pki.authority.certificate,
            client_certificate=self.administrator.certificate,
            client_key=self.administrator.key,
        )

    def write_kubeconfig(self, path: Path, port: int) -> None:
        write_kubeconfig(path, self.access(port), user="admin")


@dataclass(frozen=True, slots=True)
class ScratchCluster:
    port: int
    client: LocalClient
    server: ApiServer


@asynccontextmanager
async def scratch_cluster(
    keys: Keys, storage: MemoryStorage, *, nodes: int = 1, port: int = 0, clock: Clock | None = None
) -> AsyncIterator[ScratchCluster]:
    """Run a cluster, and yield it when its nodes are registered and the default namespace is ready for pods."""
    clock = clock or SystemClock()
    registry = Registry()
    faults = Faults(clock)
    server = ApiServer(storage, registry, clock, around=faults.around)
    await server.start()
    config = wiring.SecurityConfig(keys.pki, "10.89.0.1", has_ingress=False, simulation=SimulatedKubelets)
    guard = wiring.build(config, server.objects, registry, clock)
    extension = guard.extension
    server.install(replace(extension, path_handlers={**extension.path_handlers, **faults.path_handlers()}))
    await guard.start()
    folder = keys.pki.directory
    pair = KeyPair(folder / "apiserver.crt", folder / "apiserver.key")
    tls = ServingTls(TlsSettings(shown=pair, authorities=(folder / "ca.crt", folder / "front-proxy-ca.crt")))
    client = LocalClient(server)
    loops = ControllerManager(client, clock, settings=Settings(root_ca_pem=keys.pki.authority.certificate.decode()))
    scheduler = Scheduler(client, loops.cache, clock, EventRecorder(client, clock, NAME))
    simulation = SimulatedNodes(SimConfig(nodes=nodes, workers=1, in_test_cluster=True), client, loops.cache, clock)
    parts = [asyncio.ensure_future(part.run()) for part in (loops, scheduler, simulation)]
    try:
        found = await server.serve(ADDRESS, port, tls.front)
        await simulation.ready.wait()
        while not await _has_account(client):
            await clock.sleep(0.005)
        yield ScratchCluster(found, client, server)
    finally:
        for part in parts:
            part.cancel()
        await asyncio.gather(*parts, return_exceptions=True)
        scheduler.close()
        await guard.stop()
        await server.stop()
        await storage.close()


async def _has_account(client: LocalClient) -> bool:
    try:
        await client.get(SERVICE_ACCOUNT, "default", "default")
    except NotFound:
        return False
    return True
