"""Tests a node agent with random faults: a storm, then calm, in which all pods must recover, then an empty node."""

import random
from collections.abc import Callable
from pathlib import Path

from kajitori.api.errors import StatusError
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, name_of, uid_of
from kajitori.client.interface import PatchType
from kajitori.kubelet.runtime.interface import ContainerRecord, ContainerState
from tools.chaos.node_faults import FaultyClient, FaultyRuntime
from tools.chaos.node_invariants import NodeInvariants
from tools.chaos.report import Report
from tools.harness.fakes.cluster import ControlPlane
from tools.harness.fakes.node import FakeNode, fake_node, pod_object
from tools.harness.fakes.runtime import FakeRuntime

CALM_S, IDLE_S, GONE_S = 700, 200, 200
LOOK_S = 10
PODS_MAX = 8
FAILS = 0.05
"""The share of calls that fail, for each kind of failure."""


class Scenario(FakeNode):
    def __init__(self, plane: ControlPlane, directory: Path, seed: int) -> None:
        super().__init__(plane, directory)
        self.rng = random.Random(seed)
        self.log: list[str] = []
        self._began_s = self.clock.monotonic()
        self.faulty = self.runtime = FaultyRuntime(self.clock, self.rng, self.report)
        self.api = self.agents_client = FaultyClient(self.client, self.rng)
        self.invariants = NodeInvariants(self.faulty)
        self.names = (f"pod-{number}" for number in range(10_000))

    def report(self, text: str) -> None:
        self.log.append(f"{self.clock.monotonic() - self._began_s:8.2f} {text}")

    async def pods(self) -> list[Object]:
        return list((await self.client.list(POD, "default")).items)

    def runs(self) -> list[ContainerRecord]:
        return [record for record in self.faulty.found.values() if record.state is ContainerState.RUNNING]

    def new_pod(self) -> Object:
        rng = self.rng
        policy, grace_s = rng.choice(["Always", "Always", "OnFailure", "Never"]), rng.randint(2, 30)
        mains: list[Object] = [{"name": name, "image": rng.choice(["app:1", "far:1"])} for name in "ab"]
        inits: list[Object] = [{"name": "init", "image": "init:1"}] if rng.random() < 0.3 else []
        if rng.random() < 0.3:
            inits.append({"name": "sidecar", "image": "init:1", "restartPolicy": "Always"})
        if rng.random() < 0.3:
            hook = {"sleep": {"seconds": rng.randint(1, grace_s - 1)}}
            mains[0]["lifecycle"] = {rng.choice(["preStop", "postStart"]): hook}
        if rng.random() < 0.3:
            mains[0]["livenessProbe"] = {"exec": {"command": ["check"]}, "periodSeconds": 5}
        return pod_object(
            next(self.names),
            containers=mains[: rng.randint(1, 2)],
            initContainers=inits,
            restartPolicy=policy,
            terminationGracePeriodSeconds=grace_s,
        )

    # --- events

    async def create_pod(self) -> None:
        if len(await self.pods()) < PODS_MAX:
            pod = await self.client.create(POD, self.new_pod())
            self.report(f"created {name_of(pod)} {uid_of(pod)}, {pod['spec']['restartPolicy']}")

    async def delete_pod(self) -> None:
        if pods := await self.pods():
            name = name_of(self.rng.choice(pods))
            self.report(f"deleting {name}")
            await self.client.delete(POD, name, "default", grace_period_s=self.rng.choice([None, None, 0, 1]))

    async def change_image(self) -> None:
        if pods := await self.pods():
            name = name_of(pod := self.rng.choice(pods))
            containers = [{"name": pod["spec"]["containers"][0]["name"], "image": self.rng.choice(["app:1", "new:1"])}]
            self.report(f"{name} gets {containers}")
            self.invariants.changed[uid_of(pod)] += 1
            patch = {"spec": {"containers": containers}}
            await self.client.patch(POD, name, patch, "default", patch_type=PatchType.STRATEGIC)

    async def end_container(self) -> None:
        if runs := self.runs():
            record = self.rng.choice(runs)
            self.report(f"{record.name} {record.id} ends")
            self.faulty.exit(record.id, self.rng.choice([0, 1, 137]))

    async def lose_container(self) -> None:
        """Remove a container without the agent's knowledge."""
        if runs := self.runs():
            record = self.rng.choice(runs)
            self.report(f"{record.name} {record.id} is removed")
            del self.faulty.found[record.id]

    async def stop_sandbox(self) -> None:
        if self.faulty.boxes:
            await FakeRuntime.stop_sandbox(self.faulty, self.rng.choice(list(self.faulty.boxes)))

    async def restart_runtime(self) -> None:
        self.report("the runtime restarts")
        self.faulty.down = True
        self.faulty.break_off()
        self.clock.call_later(self.rng.uniform(1, 40), self.runtime_back)

    async def lose_api(self) -> None:
        self.report("the API server is away")
        self.api.leave()
        self.clock.call_later(self.rng.uniform(1, 60), self.api_back)

    async def restart_agent(self) -> None:
        self.report("the agent restarts")
        await self.stop()
        self.faulty.disconnect()
        await self.start()

    def runtime_back(self) -> None:
        self.faulty.down = False

    def api_back(self) -> None:
        self.api.away = False

    # --- the sequence

    async def step(self) -> None:
        events: dict[Callable[[], object], int] = {
            self.create_pod: 35,
            self.delete_pod: 15,
            self.change_image: 5,
            self.end_container: 22,
            self.lose_container: 3,
            self.stop_sandbox: 5,
            self.restart_runtime: 7,
            self.lose_api: 7,
            self.restart_agent: 6,
        }
        await self.rng.choices(list(events), list(events.values()))[0]()  # type: ignore[misc]

    async def pass_time(self, seconds: float) -> None:
        await self.advance(seconds)
        for record in self.runs():
            if record.name == "init":
                self.faulty.exit(record.id, 0)
        self.invariants.check(await self.pods())

    async def live(self, deeds: int) -> None:
        self.faulty.chance = self.api.chance = FAILS
        for _ in range(deeds):
            await self.step()
            await self.pass_time(self.rng.uniform(0.1, 15))
        self.report("calm")
        self.faulty.chance = self.api.chance = 0.0
        self.runtime_back()
        self.api_back()
        for _ in range(CALM_S // LOOK_S):
            await self.pass_time(LOOK_S)
        self.invariants.check_calm(await self.pods())
        await self.rest()
        await self.leave()

    async def rest(self) -> None:
        """Check that an idle agent makes no calls and no writes."""
        before = self.faulty.changes, self.api.writes
        await self.pass_time(IDLE_S)
        if (self.faulty.changes, self.api.writes) != before:
            self.faulty.wrong(f"runtime calls and writes {before} became {self.faulty.changes, self.api.writes}")

    async def leave(self) -> None:
        for pod in await self.pods():
            try:
                await self.client.delete(POD, name_of(pod), "default")
            except StatusError:
                continue
        await self.pass_time(GONE_S)
        left = [name_of(pod) for pod in await self.pods()]
        workers = [worker.state.full_name for worker in self.kubelet.workers.values()]
        if left or workers or self.faulty.boxes or self.faulty.found:
            self.faulty.wrong(f"not gone: {left}, {workers}, {[*self.faulty.boxes, *self.faulty.found]}")


async def live_on_node(seed: int, deeds: int) -> Report:
    async with fake_node(lambda plane, directory: Scenario(plane, directory, seed), seed) as scenario:
        assert isinstance(scenario, Scenario)
        await scenario.live(deeds)
        return Report(seed, scenario.faulty.violations, scenario.log)
