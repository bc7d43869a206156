"""A simulated day: an hour of faults, then calm, after which every object must be as requested, and deletable."""

import asyncio
import random
from collections.abc import Callable
from dataclasses import dataclass

from kajitori.api.kinds.apps import CONTROLLER_REVISION, DAEMON_SET, DEPLOYMENT, STATEFUL_SET
from kajitori.api.kinds.batch import JOB
from kajitori.api.kinds.core import NAMESPACE, POD
from kajitori.api.meta import Object, condition_is, controller_of, is_deleting, labels_of, name_of, uid_of
from kajitori.api.objects.pods import is_active, is_ready
from kajitori.apiserver.admission.namespaces import NamespaceLifecycle
from kajitori.apiserver.extension import ADMIN
from kajitori.apiserver.local_client import ServerWire
from kajitori.client.verbs import WireClient
from kajitori.controllers.replicas import replicas_of
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.settings import Settings
from kajitori.testing.cluster import ControlPlane
from kajitori.testing.faults import NONE, Faults, FaultyWire
from tools.chaos.cluster import NODES, Cluster, ExactClock
from tools.chaos.invariants import Invariants
from tools.chaos.users import PLAY, WORKLOADS, Users

CALM_S = 900.0
IDLE_S = 600.0
IDLE_WRITES_MAX = 10


@dataclass(frozen=True, slots=True)
class Report:
    seed: int
    broken: list[str]
    log: list[str]


class Day:
    def __init__(self, plane: ControlPlane, clock: ExactClock, seed: int) -> None:
        self.rng = random.Random(seed)
        self.clock = clock
        self.plane = plane
        self.invariants = Invariants(plane)
        # Every other day has no random faults, so that no workload may be short of pods either.
        self.gentle = seed % 2 == 0
        self.cluster = Cluster(plane, clock, random.Random(seed + 1), 0.0 if self.gentle else 1.0)
        self.cluster.broke, self.cluster.ended = self.invariants.broke, self.invariants.ended
        self.users = Users(plane, random.Random(seed + 2))
        self.users.disturbed, self.users.evicted = self.invariants.disturb, self.invariants.evicted
        self.wire = FaultyWire(
            ServerWire(plane.server, ADMIN, "faults"), clock, random.Random(seed + 3), Faults(), self.invariants.asked
        )
        self.actors: list[asyncio.Task[None]] = []
        self.loops: asyncio.Task[None] | None = None

    async def pass_time(self, seconds: float) -> None:
        """Let time pass, and check the invariants throughout."""
        end_s = self.clock.monotonic() + seconds
        while self.clock.monotonic() < end_s:
            await self.clock.advance(min(1.0, end_s - self.clock.monotonic()))
            self.invariants.check()
            for actor in self.actors:
                if actor.done():
                    actor.result()

    async def restart(self) -> None:
        """Stop the controllers at any point of their work, and start new ones."""
        await self.stop()
        manager = ControllerManager(
            WireClient(self.wire),
            self.clock,
            rng=random.Random(self.rng.random()),
            settings=Settings(root_ca_pem="PEM"),
        )
        self.loops = asyncio.ensure_future(manager.run())

    async def stop(self) -> None:
        if self.loops is not None:
            for _ in range(self.rng.randint(0, 50)):
                await asyncio.sleep(0)
            self.loops.cancel()
            await asyncio.gather(self.loops, return_exceptions=True)

    async def live(self, deeds: int) -> None:
        await self.cluster.start()
        self.actors = [asyncio.ensure_future(self.cluster.run()), asyncio.ensure_future(self.cluster.beat())]
        try:
            await self.restart()
            await self.pass_time(5)
            await self.users.start()
            for _ in range(deeds):
                await self.pass_time(self.rng.choice([0.5, 2, 10, 60, 200]))
                await self._mishap()
                await self.users.act()
            await self._calm()
            await self._leave()
        finally:
            await self.stop()
            for actor in self.actors:
                actor.cancel()
            await asyncio.gather(*self.actors, return_exceptions=True)

    async def _mishap(self) -> None:
        dice = self.rng.random()
        if dice < 0.1:
            self.users.log.append("restart")
            await self.restart()
        elif dice < 0.15 and not self.gentle:
            node = f"simulated-{self.rng.randint(1, NODES)}"
            self.users.log.append(f"silence or return {node}")
            self.cluster.silent ^= {node}
            for name in WORKLOADS:
                self.invariants.disturb(name)
        elif dice < 0.18:
            step_s = self.rng.choice([-3600, -30, 30, 3600])
            self.clock.step_wall_clock(step_s)
            self.users.log.append(f"clock {step_s:+}")
            for name in WORKLOADS:
                self.invariants.disturb(name)

    async def _calm(self) -> None:
        """Stop all faults. All workloads must then reach their wanted state, after which nothing may be written."""
        self.wire.faults, self.cluster.silent, self.cluster.trouble = NONE, set(), 0.0
        await self.pass_time(5)  # the last changes are noticed
        await self.users.tidy()
        await self.pass_time(CALM_S / 2)  # deletions finish
        await self.users.remake()
        await self.users.settle()
        await self.pass_time(CALM_S / 2)
        for wrong in self._unsettled():
            self.invariants._break(f"in the end {wrong}")
        writes = 0

        def count(method: str, target: str) -> None:
            nonlocal writes
            if method not in ("GET", "WATCH") and "/leases/" not in target and "/events" not in target:
                writes += 1
                if writes == IDLE_WRITES_MAX:
                    self.invariants._break(f"with nothing to do {method} {target} was written")

        self.wire._asked = lambda asked: count(asked.method, asked.target)
        await self.pass_time(IDLE_S)
        self.wire._asked = self.invariants.asked

    def _unsettled(self) -> list[str]:
        objects, found = self.plane.server.objects, []
        pods = [p for p in objects.cached_list(POD, PLAY) if is_active(p)]

        def serving(name: str) -> int:
            return sum(is_ready(p) and labels_of(p).get("app") == name for p in pods)

        wanted: dict[str, Callable[[Object], int]] = {
            "web": replicas_of,
            "db": replicas_of,
            "agent": lambda _: NODES,
        }
        for resource, name in ((DEPLOYMENT, "web"), (STATEFUL_SET, "db"), (DAEMON_SET, "agent")):
            owner = objects.cached(resource, name, PLAY)
            if owner is None:
                found.append(f"{name} is missing")
                continue
            image = owner["spec"]["template"]["spec"]["containers"][0]["image"]
            if serving(name) != wanted[name](owner):
                found.append(f"{name} has {serving(name)} pods that serve, {wanted[name](owner)} are wanted")
            old = {
                name_of(p)
                for p in pods
                if labels_of(p).get("app") == name and p["spec"]["containers"][0]["image"] != image
            }
            if old:
                found.append(f"{name} has pods of another template than {image}: {sorted(old)}")
            revisions = [r for r in objects.cached_list(CONTROLLER_REVISION, PLAY) if labels_of(r).get("app") == name]
            if any((controller_of(r) or {}).get("uid") != uid_of(owner) for r in revisions):
                found.append(f"{name} has revisions that belong to nobody")
        job = objects.cached(JOB, "work", PLAY)
        if (
            job is not None
            and not is_deleting(job)
            and not condition_is(job, "Complete")
            and not condition_is(job, "Failed")
        ):
            found.append(f"the job has not ended: {job['spec']} {job['status']}")
        return found

    async def _leave(self) -> None:
        """Delete everything; nothing may be left that cannot be deleted."""
        for name in WORKLOADS:
            self.invariants.disturb(name)
        await self.users.leave()
        await self.pass_time(300)
        namespace = self.plane.server.objects.cached(NAMESPACE, PLAY)
        if namespace is not None:
            why = [c["message"] for c in namespace["status"].get("conditions") or () if c["status"] == "True"]
            self.invariants._break(f"the namespace is still there: {why}")


async def live(seed: int, deeds: int) -> Report:
    """Simulate a day with this number of changes by users, a minute apart on average."""
    clock = ExactClock()
    async with ControlPlane(clock, seed=seed) as plane:
        plane.server.backend.admission = [NamespaceLifecycle(plane.server.objects)]
        day = Day(plane, clock, seed)
        await day.live(deeds)
        return Report(seed, day.invariants.broken, day.users.log)
