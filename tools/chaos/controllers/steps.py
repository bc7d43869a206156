"""The steps of a scenario: what users do, and what goes wrong.

A `target` is a name, or the position among the existing objects of its kind, from the oldest. Positions wrap around,
so a step keeps a meaning when a reduction removes others. A step without a target, or one that is rejected, is skipped.
"""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object, name_of, namespace_of, owner_reference, uid_of
from kajitori.api.objects.node_fit import taints_of
from kajitori.api.objects.pods import node_name
from kajitori.client.interface import Client
from kajitori.kit.clock import VirtualClock
from tools.chaos.controllers.admission import Admission
from tools.chaos.controllers.machines import Machines
from tools.chaos.controllers.processes import Processes
from tools.chaos.controllers.scenario import NODES, PLAY, RESOURCES, namespace_for
from tools.chaos.controllers.world import USER, World
from tools.harness.fakes.faults import NONE, Faults

Target = str | int
_LAGGING_STALENESS_S = 120.0
"""The delays of requests, retries and watches add up."""
_ELECTION_S = 2.0


@dataclass(frozen=True, slots=True)
class Steps:
    client: Client
    clock: VirtualClock
    world: World
    machines: Machines
    processes: Processes
    admission: Admission
    advance: Callable[[float], Awaitable[None]]

    def _find(self, kind: str, target: Target) -> Object:
        if isinstance(target, str):
            found = self.world.get(kind, target)
        else:
            # The built-in classes are the administrator's.
            present = [obj for obj in self.world.in_play(kind) if "Class" not in kind or name_of(obj) in ("a", "b")]
            found = present[target % len(present)] if present else None
        if found is None:
            raise NotFound(f"there is no {kind} {target}")
        return found

    def _find_node(self, name: Target) -> str:
        """A number stands for the node of that pod."""
        return name if isinstance(name, str) else node_name(self._find("Pod", name)) or NODES[0]

    # Users

    async def create(self, obj: Object) -> None:
        resource = RESOURCES[obj["kind"]]
        await self.client.create(resource, {"apiVersion": resource.api_version, **obj}, namespace_for(obj["kind"]))

    async def patch(self, kind: str, target: Target, patch: Object) -> None:
        obj = self._find(kind, target)
        if "metadata" in patch or "claimRef" in (patch.get("spec") or ()):
            self.world.tampered.add(uid_of(obj))
        await self.client.patch(RESOURCES[kind], name_of(obj), patch, namespace_of(obj))

    async def delete(self, kind: str, target: Target, propagation: str = "", grace_s: int | None = None) -> None:
        obj = self._find(kind, target)
        self.world.deleters[uid_of(obj)].add(USER)
        resource = RESOURCES[kind]
        await self.client.delete(
            resource, name_of(obj), namespace_of(obj), propagation=propagation, grace_period_s=grace_s
        )

    async def add_finalizer(self, kind: str, target: Target) -> None:
        obj = self._find(kind, target)
        finalizers = sorted({*(obj["metadata"].get("finalizers") or ()), "example.com/a"})
        metadata = {"finalizers": finalizers, "resourceVersion": obj["metadata"]["resourceVersion"]}
        await self.client.patch(RESOURCES[kind], name_of(obj), {"metadata": metadata}, namespace_of(obj))

    async def remove_finalizers(self, kind: str, target: Target) -> None:
        await self.patch(kind, target, {"metadata": {"finalizers": None}})

    async def add_owner(self, kind: str, target: Target, owner: Object) -> None:
        owners = self._find(kind, target)["metadata"].get("ownerReferences") or ()
        added = owner_reference(self._find(**owner), controller=False) | {"blockOwnerDeletion": True}
        if all(each["uid"] != added["uid"] for each in owners):
            await self.patch(kind, target, {"metadata": {"ownerReferences": [*owners, added]}})

    async def evict(self, target: Target) -> None:
        name = name_of(self._find("Pod", target))
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        await self.client.create(POD, eviction, PLAY, name=name, subresource="eviction")

    async def delete_node(self, name: Target) -> None:
        await self.delete("Node", self._find_node(name))

    async def taint(self, name: Target, taint: Object) -> None:
        name = self._find_node(name)
        await self.patch("Node", name, {"spec": {"taints": [*taints_of(self._find("Node", name)), taint]}})

    async def cordon(self, name: Target) -> None:
        await self.patch("Node", self._find_node(name), {"spec": {"unschedulable": True}})

    async def tolerate(self, target: Target, toleration: Object) -> None:
        tolerations = [*self._find("Pod", target)["spec"]["tolerations"], toleration]
        await self.patch("Pod", target, {"spec": {"tolerations": tolerations}})

    # Pods and machines

    async def fail_pod(self, target: Target) -> None:
        self.machines.failing.add(uid_of(self._find("Pod", target)))
        self.machines.wake()

    async def hang_deleted_pods(self) -> None:
        """Keep deleted pods Terminating, as a hanging mount or a long grace period does."""
        self.machines.can_stop_pods = False

    async def make_unready(self, target: Target) -> None:
        self.machines.unready.add(uid_of(self._find("Pod", target)))
        self.machines.wake()

    async def lose_node(self, name: Target) -> None:
        self.machines.lost.add(self._find_node(name))

    async def recover_node(self, name: Target) -> None:
        """Bring the machine back, and remove the taints and the cordon that users have set."""
        name = self._find_node(name)
        await self.machines.recover(name)
        node = self.world.get("Node", name) or {"spec": {}}
        if (taints := taints_of(node)) or node["spec"].get("unschedulable"):
            kept = [each for each in taints if each["key"].endswith(("/not-ready", "/unreachable"))]
            await self.patch("Node", name, {"spec": {"taints": kept or None, "unschedulable": None}})

    # The control plane

    async def reject(self, kind: str, operation: str, seconds: float) -> None:
        self.admission.rejected_until_s[kind, operation] = self.world.now_s + seconds
        self._disturb_admission(seconds)
        if operation == "UPDATE":
            # Controllers read each other's status, which now cannot be written.
            self.world.staleness_s = max(self.world.staleness_s, seconds + _LAGGING_STALENESS_S)

    async def delay_admission(self, delay_s: float, seconds: float) -> None:
        """Give the scenario's namespace a webhook that is slow or, from its timeout on, silent."""
        self.admission.delay_s, self.admission.delayed_until_s = delay_s, self.world.now_s + seconds
        self._disturb_admission(seconds)
        self.world.staleness_s = max(self.world.staleness_s, seconds + _LAGGING_STALENESS_S)

    def _disturb_admission(self, seconds: float) -> None:
        world = self.world
        world.admission_disturbed_until_s = max(world.admission_disturbed_until_s, world.now_s + seconds)

    async def make_api_unreliable(self) -> None:
        self.world.staleness_s = max(self.world.staleness_s, _LAGGING_STALENESS_S)
        self.processes.faulty.faults = Faults()

    async def delay_watch(self, kind: str, seconds: float) -> None:
        self.world.staleness_s = max(self.world.staleness_s, _LAGGING_STALENESS_S)
        until_s, plural = self.processes.observed.delayed_until_s, RESOURCES[kind].plural
        # An event that is already held back keeps its longer delay.
        until_s[plural] = max(until_s.get(plural, 0.0), self.clock.monotonic() + seconds)

    async def restart(self, after_turns: int = 0) -> None:
        await _take_turns(after_turns)
        self.world.restarted_s = self.world.now_s
        await self.processes.restart()

    async def change_leader(self, after_turns: int = 0) -> None:
        await _take_turns(after_turns)
        self.world.restarted_s = self.world.now_s
        self.world.staleness_s = max(self.world.staleness_s, 2 * _ELECTION_S)
        self.processes.resign()
        await self.advance(_ELECTION_S)
        self.processes.elect()

    # Time

    async def wait(self, seconds: float) -> None:
        await self.advance(seconds)

    async def step_clock(self, seconds: float) -> None:
        self.clock.step_wall_clock(seconds)

    async def end_faults(self) -> None:
        self.processes.faulty.faults = NONE
        self.admission.rejected_until_s.clear()
        self.admission.delayed_until_s = 0.0
        self.world.admission_disturbed_until_s = min(self.world.admission_disturbed_until_s, self.world.now_s)
        self.machines.unready.clear()
        self.machines.can_stop_pods = True
        self.machines.is_image_broken = False
        await self.advance(0)
        for name in NODES:
            await self.recover_node(name)


async def _take_turns(count: int) -> None:
    """Let the event loop run a little, so that the controllers are in the middle of their reaction to the last step."""
    for _ in range(count):
        await asyncio.sleep(0)
