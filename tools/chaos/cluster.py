"""The simulation's scheduler and kubelets: they bind, start, break and finish pods, and stop reporting now and then."""

import asyncio
import random
from collections.abc import Callable

from kajitori.api.errors import StatusError
from kajitori.api.kinds.coordination import LEASE
from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import Object, is_deleting, name_of, namespace_of, uid_of
from kajitori.api.objects.node_fit import taints_of, untolerated
from kajitori.api.objects.pods import is_ready, is_terminal, phase
from kajitori.api.resource import Resource
from kajitori.api.times import micro_timestamp, timestamp
from kajitori.controllers.daemonset.placement import node_of
from kajitori.kit.clock import VirtualClock
from kajitori.sim.node import LEASE_NAMESPACE, new_lease, new_node, node_name, node_status
from kajitori.testing.cluster import ControlPlane

NODES = 4
SPINNING_AFTER = 100_000


class ExactClock(VirtualClock):
    """Virtual time that settles exactly."""

    async def settle(self) -> None:
        """Run until no task has anything to do. This is exact; the general clock gives each task a hundred turns."""
        waiting = asyncio.get_running_loop()._ready  # type: ignore[attr-defined]
        for _ in range(SPINNING_AFTER):
            await asyncio.sleep(0)
            if not waiting:
                return
        raise RuntimeError(f"after {SPINNING_AFTER} turns a task is still running: {waiting[0]}")


class Cluster:
    """`trouble` is the amount of random faults, from 0 to 1. `broke` is called with every pod that stops serving."""

    def __init__(self, plane: ControlPlane, clock: ExactClock, rng: random.Random, trouble: float) -> None:
        self.plane = plane
        self.clock = clock
        self.rng = rng
        self.trouble = trouble
        self.silent: set[str] = set()
        self.broke: Callable[[Object], None] = lambda pod: None
        self.ended: Callable[[Object], None] = lambda pod: None

    async def start(self) -> None:
        for number in range(1, NODES + 1):
            node = await self.plane.client.create(NODE, new_node(number, tainted=False))
            await self.plane.client.create(LEASE, new_lease(node, self.clock.now()), LEASE_NAMESPACE)
            await self.report(number)

    async def report(self, number: int) -> None:
        """Report a node's healthy status, as its kubelet does."""
        status, name = node_status(number, self.clock.now()), node_name(number)
        await self._update(NODE, name, "", lambda node: {**node, "status": {**node["status"], **status}})

    async def run(self) -> None:
        """Update all pods again and again, until cancelled."""
        while True:
            await self.clock.sleep(self.rng.uniform(0.3, 1.5))
            for pod in self.pods():
                await self._step(pod)

    async def beat(self) -> None:
        """Renew the leases of the nodes that are not silent, until cancelled."""
        while True:
            for number in range(1, NODES + 1):
                name = node_name(number)
                if name in self.silent:
                    continue
                await self._renew(name)
                node = self.plane.server.objects.cached(NODE, name)
                if node is not None and not is_ready(node):
                    await self.report(number)
            await self.clock.sleep(10.0)

    async def _renew(self, name: str) -> None:
        now = micro_timestamp(self.clock.now())
        await self._update(LEASE, name, LEASE_NAMESPACE, lambda o: {**o, "spec": {**o["spec"], "renewTime": now}})

    def pods(self) -> list[Object]:
        return list(self.plane.server.objects.cached_list(POD))

    async def _update(self, resource: Resource, name: str, namespace: str, change: Callable[[Object], Object]) -> None:
        try:
            await self.plane.server.objects.update(resource, name, namespace, change)
        except StatusError:
            return  # gone in the meantime

    async def _step(self, pod: Object) -> None:
        node = pod["spec"].get("nodeName")
        if node in self.silent:
            return
        if is_deleting(pod):
            if self.rng.random() < 0.5:
                await self._remove(pod)
        elif not node:
            await self._bind(pod)
        elif phase(pod) == "Pending":
            if self.rng.random() < 0.6:
                await self._set(pod, "Running", ready=True)
        elif phase(pod) == "Running":
            await self._live(pod)

    async def _remove(self, pod: Object) -> None:
        if not is_terminal(pod) and pod["spec"].get("nodeName"):
            self.ended(pod)
            await self._set(pod, "Failed", ready=False, exit_code=137)
        try:
            await self.plane.client.delete(POD, name_of(pod), namespace_of(pod), grace_period_s=0, uid=uid_of(pod))
        except StatusError:
            return

    def _fits(self, pod: Object, name: str) -> bool:
        node = self.plane.server.objects.cached(NODE, name)
        if node is None or name in self.silent or node_of(pod) not in ("", name):
            return False
        return not untolerated(pod["spec"], taints_of(node), ("NoSchedule", "NoExecute"))

    async def _bind(self, pod: Object) -> None:
        fit = [name for name in map(node_name, range(1, NODES + 1)) if self._fits(pod, name)]
        if fit:
            binding = {
                "apiVersion": "v1",
                "kind": "Binding",
                "metadata": {"name": name_of(pod)},
                "target": {"name": self.rng.choice(fit)},
            }
            try:
                await self.plane.client.create(
                    POD, binding, namespace_of(pod), name=name_of(pod), subresource="binding"
                )
            except StatusError:
                return

    async def _live(self, pod: Object) -> None:
        finishes = pod["spec"].get("restartPolicy") != "Always"
        if finishes and self.rng.random() < 0.3:
            fails = self.rng.random() < 0.4 * self.trouble
            self.ended(pod)
            await self._set(pod, "Failed" if fails else "Succeeded", ready=False, exit_code=int(fails))
        elif not is_ready(pod):
            if self.rng.random() < 0.5:
                await self._set(pod, "Running", ready=True)
        elif self.rng.random() < 0.01 * self.trouble:
            self.broke(pod)
            fails = self.rng.random() < 0.3
            if fails:
                self.ended(pod)
            await self._set(pod, "Failed" if fails else "Running", ready=False, exit_code=1)

    async def _set(self, pod: Object, to: str, *, ready: bool, exit_code: int = 0) -> None:
        now = timestamp(self.clock.now())
        condition = {"type": "Ready", "status": str(ready), "lastProbeTime": None, "lastTransitionTime": now}
        ended = {"terminated": {"exitCode": exit_code, "finishedAt": now, "startedAt": now}}
        state = {"running": {"startedAt": now}} if to == "Running" else ended
        address = f"10.244.0.{int(uid_of(pod)[:2], 16) % 250 + 1}"

        def change(found: Object) -> Object:
            if uid_of(found) != uid_of(pod) or is_terminal(found):
                return found
            old = found["status"].get("conditions") or ()
            status = {
                "phase": to,
                "conditions": [*(c for c in old if c["type"] != "Ready"), condition],
                "podIP": address,
                "podIPs": [{"ip": address}],
                "containerStatuses": [
                    {
                        "name": c["name"],
                        "restartCount": 0,
                        "ready": ready,
                        "image": c["image"],
                        "imageID": "",
                        "state": state,
                    }
                    for c in found["spec"]["containers"]
                ],
            }
            return {**found, "status": {**found["status"], **status}}

        await self._update(POD, name_of(pod), namespace_of(pod), change)
