"""Runs one scenario in virtual time: its steps, the end of all faults, and the checks of liveness."""

import asyncio
import hashlib
import logging
import random
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from kajitori.api.difference import difference
from kajitori.api.errors import StatusError
from kajitori.api.kinds.apps import DEPLOYMENT
from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE
from kajitori.api.meta import Object, is_deleting, key_of, name_of, namespace_of, status_of
from kajitori.api.objects.pods import is_active, node_name
from kajitori.apiserver.in_process import secured_server
from kajitori.apiserver.local_client import LocalClient
from kajitori.apiserver.server import ApiServer, ApiServerConfig
from kajitori.kit.clock import VirtualClock
from kajitori.sim import behaviour
from kajitori.sim.kubelets import SimulatedKubelets
from kajitori.sim.virtual_cluster import cancel_all, raise_failure
from tools.chaos.controllers import liveness
from tools.chaos.controllers.admission import Admission
from tools.chaos.controllers.devices import published_devices
from tools.chaos.controllers.machines import Machines
from tools.chaos.controllers.monitor import Abort, Monitor
from tools.chaos.controllers.placement import free_nodes
from tools.chaos.controllers.processes import Processes
from tools.chaos.controllers.scenario import NODES, PLAY, RESOURCES, WIDGET, Scenario, Step
from tools.chaos.controllers.steps import Steps
from tools.chaos.controllers.vendors import CsiDriver, FinalizerOwner
from tools.chaos.controllers.world import KINDS, World, Write

RECOVERY_S = 130.0
"""After the faults, this covers a late watch and the longest back-off of a work queue."""
QUIET_S = 620.0
"""Longer than the timers that run out by themselves: a forced detach, a progress deadline, a Job's back-off."""
SETTLING_MAX_S = 6000.0
SERVED_S = 1.5
"""Beside any fault in another namespace, the bystander is scaled within this time."""
_DAY_S = 86400.0
_BYSTANDER = "bystander"
_BUSY_PODS = 'pods: [{image: "app:busy", cpu: 500m}]'

log = logging.getLogger("chaos")


@asynccontextmanager
async def started_simulation() -> AsyncIterator[Simulation]:
    """Start the empty cluster with which every scenario begins."""
    clock, rng = VirtualClock(), random.Random("start")  # no seed may repeat the uids of the start
    config = ApiServerConfig(bookmark_s=_DAY_S, watch_timeout_s=_DAY_S)
    options = {"simulation": SimulatedKubelets, "has_dns": False, "has_ingress": False}
    with TemporaryDirectory() as keys:
        async with secured_server(Path(keys), clock, None, rng, config, None, **options) as secured:
            await LocalClient(secured.server).create(RESOURCES["CustomResourceDefinition"], _widgets())
            await clock.advance(1.0)
            simulation = Simulation(secured.server, clock, rng)
            try:
                await simulation.start()
                yield simulation
            finally:
                await simulation.stop()


class Simulation:
    """A cluster that can run one scenario. `rng` is the source of all its randomness."""

    def __init__(self, server: ApiServer, clock: VirtualClock, rng: random.Random) -> None:
        self._rng = rng
        self._clock = clock
        self._client = LocalClient(server)
        self._world = world = World(server.objects, clock)
        self._machines = Machines(world, server.objects, clock)
        self._driver = CsiDriver(world, server.objects, clock)
        self._finalizers = FinalizerOwner(world, server.objects, clock)
        self._monitor = Monitor(world, self._machines)
        self._processes = Processes(server, clock, rng, self._monitor.check_response)
        self._admission = admission = Admission(world, clock)
        # Like a webhook, it runs before the quota is charged.
        server.backend.admission = [admission, *server.backend.admission]
        server.backend.tracks_fields = False
        self._steps = Steps(self._client, clock, world, self._machines, self._processes, admission, self._wait)
        self._has_probed = False
        self._peers: list[asyncio.Task[None]] = []

    @property
    def _tasks(self) -> list[asyncio.Task[None]]:
        return [*self._peers, *self._processes.tasks]

    async def run(self, scenario: Scenario, abort: Abort) -> str:
        """Run the scenario, and return a digest of all its writes."""
        self._rng.seed(scenario.seed)
        self._monitor.abort = abort
        logging.getLogger().addHandler(self._monitor)
        if log.isEnabledFor(logging.INFO):
            self._world.listeners.insert(0, lambda write: log.info("%7.1f   %s", write.at_s, _describe(write)))
        for step in scenario.steps:
            await self._take(step)
        await self._recover()
        await self._wait_for_quiet()
        self._check_converged(KINDS)
        await self._check_fresh_controllers()
        return hashlib.sha256(repr([(each.at_s, str(each)) for each in self._world.writes]).encode()).hexdigest()[:8]

    async def _advance(self, seconds: float) -> None:
        await self._clock.advance(seconds)
        raise_failure(self._tasks)
        for kind, checks in liveness.TIMELY_CHECKS.items():
            for obj in self._world.everywhere(kind):
                for check in () if is_deleting(obj) else checks:
                    self._monitor.expect_none(check, f"{kind} {key_of(obj)}", check(self._world, obj))

    async def _wait(self, seconds: float) -> None:
        """Let the time of a step pass. The bystander is checked in the first long wait, and under a slow webhook."""
        is_due = self._world.now_s < self._admission.delayed_until_s or (seconds >= 45 and not self._has_probed)
        if is_due and seconds >= 3 * SERVED_S and not self._processes.is_disturbed:
            self._has_probed = True
            await self._advance(SERVED_S)
            for replicas in (0, 1):
                await self._check_bystander_scales(replicas)
            seconds -= 3 * SERVED_S
        await self._advance(seconds)

    async def _check_bystander_scales(self, replicas: int) -> None:
        world = self._world
        await self._client.patch(DEPLOYMENT, _BYSTANDER, {"spec": {"replicas": replicas}}, _BYSTANDER)
        await self._advance(SERVED_S)
        pods = [pod for pod in world.everywhere("Pod") if namespace_of(pod) == _BYSTANDER and is_active(pod)]
        served = sum(not any(free_nodes(world, pod)) for pod in pods)
        if served != replicas:
            self._monitor.fail("a bystander works during the faults", f"{served} pods are placed instead of {replicas}")

    async def start(self) -> None:
        for name in (PLAY, _BYSTANDER):
            await self._client.create(NAMESPACE, {"metadata": {"name": name}})
        rules = {"metadata": {"name": behaviour.NAME}, "data": {behaviour.KEY: _BUSY_PODS}}
        await self._client.create(CONFIG_MAP, rules, behaviour.NAMESPACE)
        for name in NODES:
            await self._machines.recover(name)
        for obj in published_devices():
            await self._steps.create(obj)
        await self._processes.restart()
        programs = (self._machines.run, self._machines.renew_leases, self._driver.run)
        self._peers += [asyncio.ensure_future(program()) for program in programs]
        await self._client.create(DEPLOYMENT, _bystander(), _BYSTANDER)
        await self._advance(2.0)

    async def stop(self) -> None:
        logging.getLogger().removeHandler(self._monitor)
        await cancel_all(self._tasks)

    async def _take(self, step: Step) -> None:
        log.info("%7.1f %s", self._world.now_s, step)
        arguments = dict(step)
        try:
            await getattr(self._steps, arguments.pop("do"))(**arguments)
        except StatusError as error:
            log.info("%7.1f skipped: %s", self._world.now_s, error)

    async def _recover(self) -> None:
        """End the faults, let every deadline pass, and check that a bystander is served."""
        await self._take({"do": "end_faults"})
        self._peers.append(asyncio.ensure_future(self._finalizers.run()))
        self._clock.step_wall_clock(_DAY_S)
        await self._client.patch(DEPLOYMENT, _BYSTANDER, {"spec": {"replicas": 2}}, _BYSTANDER)
        await self._advance(RECOVERY_S)
        status = status_of(self._world.get("Deployment", _BYSTANDER, _BYSTANDER) or {})
        if status.get("availableReplicas") != 2:
            self._monitor.fail("a bystander works", f"its Deployment has the status {status}")
        # These two never come to rest, so they are checked now, and then stopped.
        self._check_converged(("CronJob", "HorizontalPodAutoscaler"))
        for name in map(name_of, self._world.in_play("CronJob")):
            await self._take({"do": "patch", "kind": "CronJob", "target": name, "patch": {"spec": {"suspend": True}}})
        for name in map(name_of, self._world.in_play("HorizontalPodAutoscaler")):
            await self._take({"do": "delete", "kind": "HorizontalPodAutoscaler", "target": name})

    async def _wait_for_quiet(self) -> None:
        world, began_s = self._world, self._world.now_s
        await self._advance(1.0)
        while (left_s := self._last_change().at_s + QUIET_S - world.now_s) > 0:
            if world.now_s > began_s + SETTLING_MAX_S:
                self._monitor.fail("the cluster becomes quiet", _describe(self._last_change()))
            await self._advance(left_s + 1.0)

    def _last_change(self) -> Write:
        return next(filter(_is_change, reversed(self._world.writes)))

    def _check_converged(self, kinds: Iterable[str]) -> None:
        for kind in kinds:
            for obj in self._world.in_play(kind):
                for check in liveness.checks_for(obj):
                    self._monitor.expect_none(check, f"{kind} {key_of(obj)}", check(self._world, obj))

    async def _check_fresh_controllers(self) -> None:
        """A change that only new controllers make is one that the running ones have missed."""
        count = len(self._world.writes)
        await self._take({"do": "restart"})
        await self._advance(2.0)
        for write in filter(_is_change, self._world.writes[count:]):
            self._monitor.fail(f"fresh controllers change no {write.kind}", _describe(write))


def _is_change(write: Write) -> bool:
    """Whether a write is more than the report of a failed attempt to schedule a pod, which is repeated for ever."""
    if write.kind != "Pod" or write.old is None or node_name(write.obj) or not is_active(write.obj):
        return True
    return write.is_removal or write.obj["status"] == write.old["status"]


def _widgets() -> Object:
    version = {
        "name": WIDGET.version,
        "served": True,
        "storage": True,
        "schema": {"openAPIV3Schema": {"type": "object"}},
    }
    names = {"kind": WIDGET.kind, "plural": WIDGET.plural}
    spec = {"group": WIDGET.group, "names": names, "scope": "Namespaced", "versions": [version]}
    return {"metadata": {"name": WIDGET.qualified_name}, "spec": spec}


def _bystander() -> Object:
    labels = {"app": _BYSTANDER}
    # Users' classes may be the default one, and must not let their pods preempt this one.
    spec = {"priorityClassName": "system-cluster-critical", "containers": [{"name": "a", "image": "app:1"}]}
    template = {"metadata": {"labels": labels}, "spec": spec}
    return {"metadata": {"name": _BYSTANDER}, "spec": {"selector": {"matchLabels": labels}, "template": template}}


def _describe(write: Write) -> str:
    if write.old is None or write.is_removal:
        return str(write)
    return f"{write}: {difference(write.old, write.obj)}"
