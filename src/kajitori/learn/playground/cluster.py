"""The playground's control plane and nodes, in real time. Only its own process reaches it, so it has no keys."""

import asyncio
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import override

from kajitori.api.kinds.core import NODE, SERVICE_ACCOUNT
from kajitori.api.kinds.journal import CONTROLLER_MANAGER, SCHEDULER, SIMULATOR
from kajitori.api.kinds.networking import INGRESS, INGRESS_CLASS
from kajitori.api.meta import Object, ObjectKey, key_of
from kajitori.api.objects import components as stoppable
from kajitori.api.objects.ingresses import class_names, class_of
from kajitori.api.registry import Registry
from kajitori.apiserver import wiring
from kajitori.apiserver.journal.config import JournalConfig
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.server import ApiServer, ApiServerConfig
from kajitori.apiserver.serviceaccounts.legacy_tokens import LegacyTokens
from kajitori.apiserver.serviceaccounts.token_requests import TokenRequests
from kajitori.client.events import EventRecorder
from kajitori.controllers.catalogue import chosen
from kajitori.controllers.context import Context
from kajitori.controllers.controller import Controller, Source, mapped, own
from kajitori.controllers.load_balancers import machines
from kajitori.controllers.names import Choice
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.settings import Settings
from kajitori.kit.clock import Clock
from kajitori.learn.containers import images
from kajitori.learn.containers.engines import Engines
from kajitori.learn.containers.network import Fabric
from kajitori.learn.containers.nodes import ContainerNodes
from kajitori.learn.containers.subresources import PlaygroundKubelets, PlaygroundProxies
from kajitori.learn.containers.tokens import ApiListener, HmacIssuer
from kajitori.learn.course.scoring import LearnerScore
from kajitori.learn.playground.control_plane import ControlPlane
from kajitori.learn.playground.etcdctl import etcdctl
from kajitori.learn.playground.lessons import NODES
from kajitori.learn.playground.store import SavedStorage
from kajitori.learn.shell.engine import Engine, NodeEngine
from kajitori.network.ingress.status import has_status, wanted_status
from kajitori.scheduler.decide import Profile
from kajitori.scheduler.scheduler import NAME, Scheduler
from kajitori.sim.groups import shapes_of
from kajitori.sim.nodes import SimConfig, SimulatedNodes
from kajitori.storage.interface import FIRST, Storage

JOURNAL_BYTES = 4 << 20
_NO_CA = "The playground has no TLS, and so no CA.\n"
"""The content of `kube-root-ca.crt`, which every pod mounts."""


@dataclass(frozen=True, slots=True)
class Playground:
    """A running cluster. `components` end only if they fail."""

    server: ApiServer
    scoring: LearnerScore
    components: list[asyncio.Task[None]]
    nodes: ContainerNodes
    fabric: Fabric


@asynccontextmanager
async def running(
    storage: Storage,
    journal: Path | None,
    clock: Clock,
    engine: Engine | None = None,
    table: images.Registry | None = None,
    engines: Engines | None = None,
) -> AsyncIterator[Playground]:
    """Yields when the nodes are registered and the default namespace is ready for pods.

    In virtual time, `journal` must be None, and executors must work inline: that time waits for no thread.
    """
    is_new = await storage.revision() == FIRST
    registry = Registry()
    config = ApiServerConfig(journal=JournalConfig(journal, JOURNAL_BYTES, store="memory", has_write_ahead_log=False))
    server = ApiServer(storage, registry, clock, config)
    await server.start()
    manager, binder, kubelets = (LocalClient(server, component=n) for n in (CONTROLLER_MANAGER, SCHEDULER, SIMULATOR))
    controllers = *chosen(Choice()), IngressAddresses
    control_plane = ControlPlane(server.objects, kubelets, clock)
    lead = partial(control_plane.run_unless_stopped, stoppable.CONTROLLER_MANAGER)
    loops = ControllerManager(manager, clock, controllers, lead=lead, settings=Settings(root_ca_pem=_NO_CA))
    mirrors = control_plane.mirror(loops.cache)
    listener = ApiListener(server, clock)
    fabric = Fabric(server.objects, kubelets, clock, listener)
    volumes = storage.volumes if isinstance(storage, SavedStorage) else dict[str, str]()
    containers = ContainerNodes(
        fabric,
        kubelets,
        loops.cache,
        clock,
        engine or NodeEngine(),
        engines or Engines(clock),
        table or images.Registry(),
        volumes,
    )
    containers.programs = {**containers.programs, "etcdctl": etcdctl(storage)}
    simulation = partial(PlaygroundKubelets, containers, mirrors)
    security = wiring.SecurityConfig(None, "10.89.0.1", simulation=simulation, components=control_plane.checks())
    guard = wiring.build(security, server.objects, registry, clock)
    tokens = TokenRequests(server.objects, HmacIssuer(), security.audiences, clock, guard.access.authorizer)
    guard.access.authenticator.use([listener.tokens])
    guard.handlers = {
        **guard.handlers,
        **tokens.handlers(),
        **PlaygroundProxies(fabric).handlers(),
    }
    server.install(guard.extension)
    await guard.start()
    scoring = LearnerScore()

    async def schedule() -> None:
        profile = Profile().with_plugins(scoring)
        events = EventRecorder(binder, clock, NAME)
        with closing(Scheduler(binder, loops.cache, clock, events, profile=profile)) as scheduler:
            await scheduler.run()

    simulated = SimConfig(nodes=shapes_of(NODES), workers=1, in_test_cluster=True, neighbour=containers)
    nodes = SimulatedNodes(simulated, kubelets, loops.cache, clock)
    secrets = LegacyTokens(server.objects, HmacIssuer(), _NO_CA.encode)
    components = [asyncio.create_task(each.run()) for each in (loops, nodes, containers, secrets)]
    components.append(asyncio.create_task(control_plane.run_unless_stopped(stoppable.SCHEDULER, schedule)))
    components.append(asyncio.create_task(control_plane.run(mirrors)))

    def has_account() -> bool:
        """A saved cluster may have lost it while its controller manager is stopped."""
        is_stopped = control_plane.is_stopped(stoppable.CONTROLLER_MANAGER)
        return is_stopped or bool(server.objects.cached(SERVICE_ACCOUNT, "default", "default"))

    try:
        while not (nodes.ready.is_set() and has_account()):
            for each in components:
                if each.done():
                    each.result()
            await clock.sleep(0.02)
        if is_new:
            await control_plane.show_in_new_cluster()
        yield Playground(server, scoring, components, containers, fabric)
    finally:
        for each in components:
            each.cancel()
        await asyncio.gather(*components, return_exceptions=True)
        await guard.stop()
        await server.stop()


class IngressAddresses(Controller):
    """Gives Ingresses an address, as the Ingress controller of a real node does. Every simulated node serves them."""

    name = "ingress-addresses"

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.ingresses, self.classes, self.nodes = map(context.informer, (INGRESS, INGRESS_CLASS, NODE))

    @override
    def sources(self) -> Iterable[Source]:
        return own(INGRESS), mapped(INGRESS_CLASS, self._all_keys), mapped(NODE, self._all_keys)

    def _all_keys(self, _changed: Object) -> list[ObjectKey]:
        return [key_of(each) for each in self.ingresses.list()]

    @override
    async def reconcile(self, key: ObjectKey) -> None:
        ingress = self.ingresses.get(key)
        if ingress is None or class_of(ingress) not in class_names(self.classes.list()):
            return
        wanted = wanted_status(each.address for each in machines(self.nodes.list())[:1])
        if not has_status(ingress, wanted):
            await self.writes.update_status(INGRESS, ingress, {"loadBalancer": {"ingress": wanted}})
