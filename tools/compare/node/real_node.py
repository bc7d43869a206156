"""python -m tools.compare.node.real_node FOLDER [PROGRAMS]: runs trials with real containers, on an isolated machine.

It reads one case per line, and prints `case => outcome` for each. With PROGRAMS, the kubelet is upstream's.
"""

import asyncio
import os
import signal
import sys
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import Object, condition_is, name_of
from kajitori.client.http import DirectClient
from kajitori.client.interface import Client
from kajitori.kit.clock import SystemClock
from kajitori.kubelet.runtime.cri_runtime import CriRuntime
from tools.compare.node.cases import OUTAGES, Case, parse_case
from tools.compare.node.manifests import pod_of
from tools.compare.node.trial import Subject, run_trial
from tools.harness.kubelets import RunningKubelet, ctr, own_kubelet, upstream_kubelet

PODS_AT_ONCE = 40
PROBE_PORT = 8099
WAIT_MAX_S = 300
OVERTAKEN_S = 3


class RealNode:
    def __init__(self, kubelet: RunningKubelet, folder: Path) -> None:
        self.client: Client = DirectClient(kubelet.access, SystemClock())
        self.name = ""
        self.folder = folder
        self.subjects: dict[str, Subject] = {}
        self._kubelet = kubelet
        self._runtime = CriRuntime(str(kubelet.containerd_socket))

    async def wait_until_ready(self) -> None:
        async with asyncio.timeout(WAIT_MAX_S):
            while not self.name:
                await asyncio.sleep(1)
                ready = [node for node in (await self.client.list(NODE)).items if condition_is(node, "Ready")]
                self.name = name_of(ready[0]) if ready else ""

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def probe_handler(self, pod: str, container: str) -> Object:
        return {"httpGet": {"host": "127.0.0.1", "port": PROBE_PORT, "path": f"/{pod}/{container}"}}

    async def respond_to_probe(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError, EOFError):
            _, pod, container = (await reader.readuntil(b"\r\n\r\n")).split()[1].decode().split("/")
            passes = pod not in self.subjects or await self._passes_probe(self.subjects[pod], container)
            writer.write(b"HTTP/1.1 %d \r\nContent-Length: 0\r\n\r\n" % (200 if passes else 500))
        writer.close()

    async def _passes_probe(self, subject: Subject, container: str) -> bool:
        """The journal says which run is probed, and a probe may overtake the first line of a new run. So it fails only
        if it would also fail a moment later."""
        if subject.passes_probe(container):
            return True
        await asyncio.sleep(OVERTAKEN_S)
        return subject.passes_probe(container)

    def exit(self, subject: Subject, container: str, code: str) -> None:
        with suppress(OSError):  # without a reader, the container does not run
            pipe = os.open(subject.folder / f"{container}.pipe", os.O_WRONLY | os.O_NONBLOCK)
            os.write(pipe, f"{code}\n".encode())
            os.close(pipe)

    async def kill_sandbox(self, subject: Subject) -> None:
        for sandbox in await self._runtime.sandboxes(subject.uid):
            if sandbox.ready:
                await asyncio.to_thread(ctr, self._kubelet.containerd_socket, "tasks", "kill", "-s", "KILL", sandbox.id)

    @asynccontextmanager
    async def outage(self, kind: str) -> AsyncIterator[None]:
        kubelet = self._kubelet
        begin, end = {
            "agent-down": (kubelet.stop_agent, kubelet.start_agent),
            "containerd-down": (kubelet.stop_containerd, kubelet.start_containerd),
            "api-silent": (
                lambda: os.kill(kubelet.api_server_pid, signal.SIGSTOP),
                lambda: os.kill(kubelet.api_server_pid, signal.SIGCONT),
            ),
        }[kind]
        await asyncio.to_thread(begin)
        yield
        await asyncio.sleep(2)
        await asyncio.to_thread(end)
        await self._wait_until_pods_start()

    async def _wait_until_pods_start(self) -> None:
        """A component that is still starting changes nothing, which would look like rest."""
        canary = pod_of(parse_case("Always; main a; exit"), "canary", self.name, self.folder, lambda _: {})
        del canary["metadata"]["finalizers"]
        os.mkfifo(pipe := self.folder / "a.pipe")
        await self.client.create(POD, canary)
        async with asyncio.timeout(WAIT_MAX_S):
            while not condition_is(await self.client.get(POD, "canary", "default"), "Ready"):  # noqa: ASYNC110
                await asyncio.sleep(1)
        await self.client.delete(POD, "canary", "default", grace_period_s=1)
        pipe.unlink()

    async def remove_pods(self) -> None:
        for name in self.subjects:
            await self.client.patch(POD, name, {"metadata": {"finalizers": None}}, "default")
            with suppress(NotFound):
                await self.client.delete(POD, name, "default", grace_period_s=1)
        async with asyncio.timeout(WAIT_MAX_S):
            while (await self.client.list(POD, "default")).items:
                for subject in self.subjects.values():
                    for container in subject.case.containers:
                        self.exit(subject, container.name, "0")
                await asyncio.sleep(2)
        self.subjects.clear()


def _batches(cases: Sequence[Case]) -> Iterator[list[Case]]:
    """An outage strikes all pods of the node, so its cases run apart from the others."""
    groups = [[case for case in cases if case.disturbance not in OUTAGES]]
    groups += [[case for case in cases if case.disturbance == outage] for outage in OUTAGES]
    for group in groups:
        for first in range(0, len(group), PODS_AT_ONCE):
            yield group[first : first + PODS_AT_ONCE]


async def _run(kubelet: RunningKubelet, folder: Path, cases: Sequence[Case]) -> None:
    node = RealNode(kubelet, folder)
    async with await asyncio.start_server(node.respond_to_probe, "127.0.0.1", PROBE_PORT):
        await node.wait_until_ready()
        for number, batch in enumerate(_batches(cases)):
            for case, outcome in zip(batch, await run_trial(node, batch, f"batch-{number}"), strict=True):
                print(f"{case} => {outcome}", flush=True)
            await node.remove_pods()


def _main(folder: Path, programs: Path | None = None) -> None:
    cases = [parse_case(line) for line in sys.stdin]
    with upstream_kubelet(programs, folder) if programs else own_kubelet(folder) as kubelet:
        asyncio.run(_run(kubelet, folder, cases))


if __name__ == "__main__":
    _main(*map(Path, sys.argv[1:]))
