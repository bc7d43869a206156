"""Counts the memory and the CPU time of an engine's worker towards its container."""

from collections.abc import AsyncIterator, Callable
from contextlib import ExitStack, asynccontextmanager

from kajitori.api.meta import Object
from kajitori.kit.translations import Message
from kajitori.learn.containers.engines import EngineFailure, Worker
from kajitori.learn.containers.machine import ContainerMachine

MEMORY_BYTES_MAX = 256 << 20
"""For one process, whatever its container's limit."""


class EngineProcess:
    def __init__(self, machine: ContainerMachine, worker: Worker, allocation: ExitStack) -> None:
        self._machine, self._worker, self._allocation = machine, worker, allocation
        self.memory_max = max(1 << 20, min(MEMORY_BYTES_MAX, machine.free_bytes))

    @property
    def language(self) -> str:
        return self._machine.language()

    async def exchange(self, message: Object, on_reply: Callable[[Object], None] = lambda reply: None) -> Object:
        """Raises Failure."""

        def account(reply: Object) -> None:
            on_reply(reply)
            self._machine.pace.spend(reply.get("cpuMs", 0) / 1000)
            if reply.get("isOutOfMemory"):
                if self.memory_max == MEMORY_BYTES_MAX:
                    self._machine.report_gap(
                        Message(t"a process with more than {MEMORY_BYTES_MAX >> 20} MiB of memory")
                    )
                raise self._machine.kill_for_memory()
            if "memory" in reply:
                self._allocation.close()
                self._allocation.enter_context(self._machine.allocating(reply["memory"]))

        return await self._worker.exchange(message | {"memoryMax": self.memory_max}, account)


@asynccontextmanager
async def start_process(machine: ContainerMachine, name: str, idle_bytes: int) -> AsyncIterator[EngineProcess]:
    """`idle_bytes` is what the real program needs by itself. Raises Failure."""
    try:
        with machine.allocating(idle_bytes), ExitStack() as allocation:
            async with machine.engines.start(name) as worker:
                yield EngineProcess(machine, worker, allocation)
    except EngineFailure as failure:
        machine.report_gap(failure.text)
        raise
