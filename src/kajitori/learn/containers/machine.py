"""The machine of a container. Unlike a terminal, it has an image, limits and ports."""

import errno
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from kajitori.kit.translations import Message
from kajitori.kubelet.runtime.interface import Resources
from kajitori.learn.containers.engines import Engines
from kajitori.learn.containers.images import Image
from kajitori.learn.containers.network import PodNetwork
from kajitori.learn.shell.call import KILL, Call, Failure, Machine
from kajitori.learn.traffic.responses import Listener

PROCESS_BYTES = 300 << 10


@dataclass(slots=True, kw_only=True)
class ContainerMachine(Machine):
    network: PodNetwork
    engines: Engines
    image: Image
    resources: Resources
    node_cores: float
    node_memory_bytes: int
    allocated_bytes: int = 0
    is_out_of_memory: bool = False
    _throttled_until_s: float = 0.0

    @property
    def cores_max(self) -> float:
        quota, period = self.resources.cpu_quota, self.resources.cpu_period
        return quota / period if quota > 0 and period else self.node_cores

    @property
    def memory_bytes(self) -> int:
        return self.allocated_bytes + PROCESS_BYTES * len(self.processes)

    @property
    def free_bytes(self) -> int:
        return (self.resources.memory_limit_bytes or self.node_memory_bytes) - self.memory_bytes

    def kill_for_memory(self) -> Failure:
        """Kills all processes, as with cgroup v2. The caller raises the result."""
        self.is_out_of_memory = True
        for process in self.processes.values():
            process.signal(KILL)
        return Failure("", 128 + KILL)

    @contextmanager
    def allocating(self, size_bytes: int) -> Iterator[None]:
        if size_bytes > self.free_bytes:
            raise self.kill_for_memory()
        self.allocated_bytes += size_bytes
        try:
            yield
        finally:
            self.allocated_bytes -= size_bytes

    async def compute(self, cpu_s: float) -> None:
        """Work for a request. It first waits until the CPU limit allows it."""
        wait_s = max(0.0, self._throttled_until_s - self.clock.monotonic())
        self._throttled_until_s = self.clock.monotonic() + wait_s + cpu_s / self.cores_max
        await self.pace.sleep(wait_s + cpu_s)
        self.pace.spend(cpu_s)

    @contextmanager
    def listening(self, port: int, listener: Listener) -> Iterator[None]:
        """The containers of a pod share their ports. Raises OSError."""
        if port in self.network.listeners:
            raise OSError(errno.EADDRINUSE, "Address already in use", "bind")
        self.network.listeners[port] = listener
        try:
            yield
        finally:
            del self.network.listeners[port]


def machine_of(call: Call) -> ContainerMachine:
    assert isinstance(call.machine, ContainerMachine)
    return call.machine


def not_simulated(call: Call, what: str) -> Failure:
    call.machine.report_gap(what)
    return Failure(Message(t"{what}: not simulated in the playground"), 2)
