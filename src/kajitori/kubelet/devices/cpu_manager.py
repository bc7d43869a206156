"""The static CPU manager policy: a container of a Guaranteed pod that requests whole CPUs gets them exclusively."""

import logging
from collections.abc import Callable, Iterable

from kajitori.api.meta import Object, uid_of
from kajitori.api.objects.pods import GUARANTEED, containers_in_start_order, qos_class
from kajitori.api.values.quantity import milli
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.devices.checkpoint import Checkpoint
from kajitori.kubelet.devices.cpu_topology import Topology, format_cpus, take_cpus
from kajitori.kubelet.devices.edits import DeviceProblem
from kajitori.kubelet.runtime.interface import ContainerRecord, Resources, Runtime, RuntimeFailure

logger = logging.getLogger(__name__)

Running = Callable[[], Iterable[tuple[str, ContainerRecord]]]
"""Lists the running containers, each with the UID of its pod."""


def exclusive_counts(pod: Object) -> dict[str, int]:
    """The number of exclusive CPUs by container name. Pods with pod-level resources get none."""
    if qos_class(pod) != GUARANTEED or pod["spec"].get("resources"):
        return {}
    containers = (container for container, _ in containers_in_start_order(pod["spec"]))
    asked = {each["name"]: milli(each["resources"].get("requests", {}).get("cpu", 0)) for each in containers}
    return {name: amount // 1000 for name, amount in asked.items() if amount and not amount % 1000}


class CpuManager:
    """All other containers share the remaining CPUs, which include the reserved ones. The checkpoint has the CPUs by
    pod UID and container."""

    def __init__(
        self, config: KubeletConfig, topology: Topology, checkpoint: Checkpoint, runtime: Runtime, running: Running
    ) -> None:
        self._topology, self._checkpoint, self._runtime, self._running = topology, checkpoint, runtime, running
        amount = sum(milli(each.get("cpu", 0)) for each in (config.system_reserved, config.kube_reserved))
        reserved = config.reserved_cpus or take_cpus(topology, topology, min(len(topology), -(-amount // 1000)))
        self.allocatable = topology.keys() - reserved
        self._applied: dict[str, str] = {}
        """The cpuset of each running container, by its ID."""

    def pods(self) -> Iterable[str]:
        return self._checkpoint.entries

    def exclusive(self, pod_uid: str, container: str) -> list[int]:
        """Empty also for CPUs that the machine no longer offers."""
        cpus: list[int] = self._checkpoint.entries.get(pod_uid, {}).get(container, [])
        return cpus if self.allocatable.issuperset(cpus) else []

    def cpuset(self, pod_uid: str, container: str) -> str:
        return format_cpus(self.exclusive(pod_uid, container) or self._topology.keys() - self._assigned())

    def _assigned(self, but: str = "") -> set[int]:
        pods = (containers for uid, containers in self._checkpoint.entries.items() if uid != but)
        return self.allocatable & {cpu for containers in pods for cpus in containers.values() for cpu in cpus}

    async def allocate(self, pod: Object) -> None:
        """Later containers reuse the CPUs of init containers. Raises DeviceProblem."""
        uid, counts = uid_of(pod), exclusive_counts(pod)
        if all(self.exclusive(uid, name) for name in counts):
            return
        free, reusable, assigned = self.allocatable - self._assigned(but=uid), set[int](), {}
        for container, ends_first in containers_in_start_order(pod["spec"]):
            if not (count := counts.get(container["name"], 0)):
                continue
            if count > len(free | reusable):
                numbers = f"requested={count}, available={len(free | reusable)}"
                raise DeviceProblem(f"not enough cpus available to satisfy request: {numbers}")
            cpus = take_cpus(self._topology, reusable, min(count, len(reusable)))
            cpus |= take_cpus(self._topology, free, count - len(cpus))
            free, reusable = free - cpus, reusable | cpus if ends_first else reusable - cpus
            assigned[container["name"]] = sorted(cpus)
        self._checkpoint.put(uid, assigned)
        await self.reconcile()

    async def release(self, pod_uid: str) -> None:
        if pod_uid in self._checkpoint.entries:
            self._checkpoint.put(pod_uid, None)
            await self.reconcile()

    async def reconcile(self) -> None:
        """Move running containers to the CPUs that are theirs now."""
        running = list(self._running())
        self._applied = {record.id: self._applied.get(record.id, "") for _, record in running}
        for pod_uid, record in running:
            cpuset = self.cpuset(pod_uid, record.name)
            if self._applied.get(record.id) != cpuset:
                try:
                    await self._runtime.update_resources(record.id, Resources(cpuset=cpuset))
                    self._applied[record.id] = cpuset
                except RuntimeFailure as error:
                    logger.info("cannot set the CPUs of container %s: %s", record.id, error)
