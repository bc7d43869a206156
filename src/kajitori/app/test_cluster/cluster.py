"""One whole cluster in this process: API server over TLS, controllers, scheduler and simulated nodes, in memory."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import SERVICE_ACCOUNT
from kajitori.api.kinds.journal import CONTROLLER_MANAGER, SCHEDULER, SIMULATOR
from kajitori.api.registry import Registry, built_in
from kajitori.apiserver import wiring
from kajitori.apiserver.audit.settings import build_auditor
from kajitori.apiserver.authn.pki import Pair, issue_person
from kajitori.apiserver.authn.pki_files import Pki, ensure
from kajitori.apiserver.http.protocol import Application
from kajitori.apiserver.http.tls import KeyPair, ServingTls, TlsSettings
from kajitori.apiserver.journal.config import JournalConfig
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.requests.types import Handler
from kajitori.apiserver.server import ApiServer
from kajitori.app.settings.apiserver import read_settings
from kajitori.app.test_cluster.faults import Faults
from kajitori.app.test_cluster.requests import UNDISTURBED_KUBECONFIG
from kajitori.client.events import EventRecorder
from kajitori.client.kubeconfig import ClusterAccess, write_kubeconfig
from kajitori.clone.settings import CONTROLLERS
from kajitori.cluster.datadir.record import MASTERS
from kajitori.configuration.section import BadConfiguration
from kajitori.controllers.catalogue import chosen
from kajitori.controllers.names import Choice
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.settings import Settings
from kajitori.kit.clock import Clock, SystemClock
from kajitori.kit.errors import CommandError
from kajitori.scheduler.configuration.document import configuration_of
from kajitori.scheduler.scheduler import NAME, Scheduler
from kajitori.sim.groups import Nodes, shapes_of
from kajitori.sim.kubelets import SimulatedKubelets
from kajitori.sim.nodes import SimConfig, SimulatedNodes
from kajitori.storage.interface import Storage
from kajitori.upstream.features import active

ADDRESS = "127.0.0.1"
START_LIMIT_S, _POLL_S = 300.0, 0.005


@dataclass(frozen=True, slots=True)
class Keys:
    """The certificates that all clusters of one test run share: a new cluster needs no new ones."""

    pki: Pki
    administrator: Pair
    undisturbed: Pair
    """The same user with another certificate, whose requests meet no faults."""

    @classmethod
    def made_in(cls, folder: Path, now_s: float) -> Keys:
        own = ensure(folder, (ADDRESS, "localhost"), now_s)
        return cls(own, *(issue_person(own.ca, "kubernetes-admin", (MASTERS,), now_s) for _ in range(2)))

    def access(self, port: int, pair: Pair) -> ClusterAccess:
        return ClusterAccess(
            server=f"https://{ADDRESS}:{port}",
            certificate_authority=self.pki.ca.certificate,
            client_certificate=pair.certificate,
            client_key=pair.key,
        )

    def write_kubeconfig(self, path: Path, port: int) -> None:
        write_kubeconfig(path, self.access(port, self.administrator))
        write_kubeconfig(path.with_name(UNDISTURBED_KUBECONFIG), self.access(port, self.undisturbed))


@dataclass(frozen=True, slots=True)
class ScratchCluster:
    port: int
    client: LocalClient
    server: ApiServer


@asynccontextmanager
async def scratch_cluster(
    keys: Keys,
    storage: Storage,
    *,
    nodes: Nodes = 1,
    port: int = 0,
    clock: Clock | None = None,
    apiserver: Sequence[str] = (),
    is_copy: bool = False,
    paths: Mapping[str, Handler] | None = None,
    around: Callable[[Application], Application] = lambda application: application,
) -> AsyncIterator[ScratchCluster]:
    """Run a cluster, and yield it when its nodes are registered and the default namespace is ready for pods.

    `apiserver` has the flags that `server_flags` has checked; the process uses their features already. With `is_copy`,
    `storage` holds the copy of a cluster, which has its own DNS Service and StorageClasses. `paths` are
    served besides the usual ones, and `around` may intercept requests. Raises CommandError.
    """
    clock = clock or SystemClock()
    settings = read_settings(apiserver)
    if not set(built_in()) <= set(settings.versions.resources):
        raise CommandError("--runtime-config: a test cluster's controllers need all default API versions; use envtest")
    registry = Registry(settings.versions.resources)
    faults = Faults(clock, ssl.PEM_cert_to_DER_cert(keys.undisturbed.certificate.decode()))
    server = ApiServer(
        storage,
        registry,
        clock,
        replace(settings.server, journal=JournalConfig()),
        around=lambda inner: faults.around(around(inner)),
    )
    config = wiring.SecurityConfig(keys.pki, "10.89.0.1", has_ingress=False, simulation=SimulatedKubelets)
    config = replace(config, has_dns=not is_copy, has_volumes=not is_copy)
    await server.start()
    try:
        auditor = build_auditor(settings.audit, clock) if settings.audit else None
        guard = wiring.build(replace(settings.applied(config), auditor=auditor), server.objects, registry, clock)
    except BadConfiguration as error:
        await server.stop()
        raise CommandError(str(error)) from error
    extension = guard.extension
    handlers = {**extension.path_handlers, **faults.path_handlers(), **(paths or {})}
    server.install(replace(extension, path_handlers=handlers))
    await guard.start()
    folder = keys.pki.directory
    pair = KeyPair(folder / "apiserver.crt", folder / "apiserver.key")
    tls = ServingTls(TlsSettings(shown=pair, cas=(folder / "ca.crt", folder / "front-proxy-ca.crt")))
    client = LocalClient(server)
    manager, binder, kubelets = (LocalClient(server, component=n) for n in (CONTROLLER_MANAGER, SCHEDULER, SIMULATOR))
    controllers = chosen(Choice(CONTROLLERS) if is_copy else Choice())
    loops = ControllerManager(
        manager, clock, controllers, settings=Settings(root_ca_pem=keys.pki.ca.certificate.decode())
    )
    profiles = configuration_of({}, active().enabled_gates()).profiles
    scheduler = Scheduler(binder, loops.cache, clock, EventRecorder(client, clock, NAME), profiles=profiles)
    simulated = SimConfig(nodes=shapes_of(nodes), workers=1, in_test_cluster=True)
    simulation = SimulatedNodes(simulated, kubelets, loops.cache, clock)
    components = [asyncio.ensure_future(component.run()) for component in (loops, scheduler, simulation)]
    try:
        found = await server.serve(ADDRESS, port, tls.front)
        await _await_start(simulation, client, components, clock)
        yield ScratchCluster(found, client, server)
    finally:
        for component in components:
            component.cancel()
        await asyncio.gather(*components, return_exceptions=True)
        scheduler.close()
        await guard.stop()
        await server.stop()
        await storage.close()


async def _await_start(
    simulation: SimulatedNodes, client: LocalClient, components: Sequence[asyncio.Future[None]], clock: Clock
) -> None:
    """Raises the exception of a component that fails meanwhile, and CommandError after the limit."""
    deadline_s = clock.monotonic() + START_LIMIT_S
    while not (simulation.ready.is_set() and await _has_account(client)):
        for component in components:
            if component.done():
                component.result()
        if clock.monotonic() > deadline_s:
            missing = "the default ServiceAccount" if simulation.ready.is_set() else "the simulated nodes"
            raise CommandError(f"the test cluster gave up after {START_LIMIT_S:.0f} s of waiting for {missing}")
        await clock.sleep(_POLL_S)


async def _has_account(client: LocalClient) -> bool:
    try:
        await client.get(SERVICE_ACCOUNT, "default", "default")
    except NotFound:
        return False
    return True
