"""A seeded chaos run of one kubelet and the attach-detach controller with an unreliable CSI driver, on virtual time."""

import asyncio
import random
from contextlib import suppress
from typing import Any

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import NODE, POD
from kajitori.api.kinds.storage import CSI_DRIVER, VOLUME_ATTACHMENT
from kajitori.api.meta import is_deleting, name_of
from kajitori.api.objects.csi import VolumeId, attached_names, names_in_use
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.volumes.attach_detach import AttachDetachController
from kajitori.kubelet.csi.checkpoints import CHECKPOINTS
from kajitori.kubelet.runtime.interface import ContainerState
from tools.chaos.report import Report
from tools.harness.fakes.csi import DATA, DRIVER, TIMEOUT, Fault, MockDriver, attach_all, bound_claim, using
from tools.harness.fakes.node import NODE_NAME, FakeNode, fake_node, pod_object

CLAIMS = ("a", "b", "c")
HEALTHY = "healthy.example.com"
FAULT_RATE = 0.3
FAULTS = (
    Fault("InvalidArgument"),
    Fault("Aborted"),
    Fault("Unavailable", takes_effect=True),
    Fault(TIMEOUT),
    Fault(TIMEOUT, takes_effect=True),
)
RECOVERY_S = 300.0


class _Run:
    def __init__(self, node: FakeNode, seed: int) -> None:
        self.node, self.client, self.rng = node, node.client, random.Random(seed)
        self.driver, self.healthy = MockDriver(node), MockDriver(node, HEALTHY)
        self.is_registered = True
        self.broken: list[str] = []
        self.log: list[str] = []
        self._pods = 0

    async def prepare(self) -> None:
        modes = {"volumeLifecycleModes": ["Persistent", "Ephemeral"]}
        for name, attaches in ((DRIVER, True), (HEALTHY, False)):
            spec = {**modes, "attachRequired": attaches}
            await self.client.create(CSI_DRIVER, {"metadata": {"name": name}, "spec": spec})
        for name in CLAIMS:
            await bound_claim(self.client, name)
        await bound_claim(self.client, "healthy", {"driver": HEALTHY})
        await self.driver.register()
        await self.healthy.register()
        self.driver.fault = self._fault

    def _fault(self, _method: str, _request: Any) -> Fault | None:
        return self.rng.choice(FAULTS) if self.rng.random() < FAULT_RATE else None

    async def step(self) -> None:
        steps = (self.create, self.create, self.delete, self.delete, self.restart, self.toggle_driver, self.bystander)
        chosen = self.rng.choice(steps)
        self.log.append(chosen.__name__)
        await chosen()
        if self.rng.random() < 0.7:
            await attach_all(self.client)
        await self.node.advance(self.rng.choice((0, 0.1, 2, 40)))
        await self.check()

    async def create(self) -> None:
        self._pods += 1
        spec = using(*self.rng.sample(CLAIMS, self.rng.randint(1, 2)))
        if self.rng.random() < 0.3:
            spec["volumes"][0] = {"name": spec["volumes"][0]["name"], "csi": {"driver": DRIVER}}
        await self.node.create(pod_object(f"pod-{self._pods}", terminationGracePeriodSeconds=1, **spec))

    async def delete(self) -> None:
        if pods := (await self.client.list(POD)).items:
            grace_s = self.rng.choice((0, 1))
            with suppress(NotFound):
                await self.client.delete(POD, name_of(self.rng.choice(pods)), "default", grace_period_s=grace_s)

    async def restart(self) -> None:
        await self.node.stop()
        await self.delete()
        await self.node.start()
        await self.healthy.register()
        if self.is_registered:
            await self.driver.register()

    async def toggle_driver(self) -> None:
        await (self.driver.deregister() if self.is_registered else self.driver.register())
        self.is_registered = not self.is_registered

    async def bystander(self) -> None:
        """A pod with a volume of another driver starts and ends at once, whatever the unreliable one does."""
        await self.node.create(pod_object("bystander", terminationGracePeriodSeconds=1, **using("healthy")))
        await self.node.advance(1)
        self._require((await self.node.pod("bystander"))["status"]["phase"] == "Running", "a bystander does not start")
        await self.client.delete(POD, "bystander", "default")
        await self.node.advance(5)
        self._require(not await self.node.exists("bystander"), "a bystander does not end")

    async def check(self) -> None:
        attachments = {name_of(each) for each in (await self.client.list(VOLUME_ATTACHMENT)).items}
        for handle in self.driver.staged:
            self._require(VolumeId(DRIVER, handle).attachment_name(NODE_NAME) in attachments, f"{handle} was detached")
        for path in self.driver.published:
            self._require((path / DATA).exists(), f"the data at {path} was deleted")
        for pod in (await self.client.list(POD)).items:
            records = await self.node.runtime.containers(pod["metadata"]["uid"])
            if any(record.state is ContainerState.RUNNING for record in records):
                published = [path for path in self.driver.published if pod["metadata"]["uid"] in path.parts]
                self._require(len(published) == len(pod["spec"]["volumes"]), f"{name_of(pod)} runs without a volume")

    async def recover(self) -> None:
        """Once the driver works, all pods run; once they are deleted, nothing is left."""
        self.driver.fault = lambda _method, _request: None
        if not self.is_registered:
            await self.toggle_driver()
        for _ in range(2):
            await attach_all(self.client)
            await self.node.advance(RECOVERY_S / 2)
        for pod in (await self.client.list(POD)).items:
            self._require(pod["status"]["phase"] == "Running" and not is_deleting(pod), f"{name_of(pod)} is stuck")
        await self.check()
        await self.client.delete_collection(POD, "default")
        await self.node.advance(10)
        node = await self.client.get(NODE, NODE_NAME)
        left = {
            "pods": (await self.client.list(POD)).items,
            "staged volumes": self.driver.staged,
            "published volumes": self.driver.published,
            "attachments": (await self.client.list(VOLUME_ATTACHMENT)).items,
            "volumes in the Node's status": [*names_in_use(node), *attached_names(node)],
            "checkpoints": list((self.node.config.root_dir / CHECKPOINTS).glob("*")),
        }
        self.broken += [f"{name} are left" for name, found in left.items() if found]
        self.broken += self.driver.violations + self.healthy.violations

    def _require(self, holds: bool, violation: str) -> None:
        if not holds:
            self.broken.append(f"step {len(self.log)}: {violation}")


async def run_csi(seed: int, steps: int) -> Report:
    async with fake_node(seed=seed) as node:
        controller = asyncio.create_task(ControllerManager(node.client, node.clock, [AttachDetachController]).run())
        run = _Run(node, seed)
        try:
            await run.prepare()
            for _ in range(steps):
                await run.step()
            await run.recover()
        finally:
            controller.cancel()
            await asyncio.gather(controller, return_exceptions=True)
    return Report(seed, run.broken, run.log)
