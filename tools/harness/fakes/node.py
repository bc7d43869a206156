"""A node agent with a fake container runtime and a real API server in memory, on virtual time.

async with fake_node() as node:
    await node.create(pod_object())
    node.runtime.exit(node.runtime.running("main").id, 1)
    await node.advance(10)
"""

import asyncio
import contextlib
import random
import tempfile
from collections.abc import AsyncGenerator, Callable, Sequence
from pathlib import Path
from typing import Any

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import EVENT, POD
from kajitori.api.meta import Object
from kajitori.client.cache import Cache
from kajitori.client.interface import Client
from kajitori.kit import threads
from kajitori.kit.mounts import unmount_under
from kajitori.kit.system.support import HAS_CONTAINERS
from kajitori.kit.threads import InlineExecutor
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.images.puller import Copy
from kajitori.kubelet.kubelet import Kubelet
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from tools.harness.fakes.cluster import ControlPlane
from tools.harness.fakes.runtime import FakeRuntime

NODE_NAME = "node-a"


def pod_object(name: str = "web", *, containers: Sequence[Object] | None = None, **spec: Any) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "nodeName": NODE_NAME,
            "automountServiceAccountToken": False,
            "containers": containers or [{"name": "main", "image": "app:1"}],
            **spec,
        },
    }


class FakeNode:
    kubelet: Kubelet
    """The agent that was started last."""

    def __init__(self, plane: ControlPlane, directory: Path) -> None:
        self.plane, self.client, self.clock = plane, plane.client, plane.virtual
        self.runtime = FakeRuntime(self.clock)
        self.agents_client: Client = self.client
        """The client by which the agent uses the API server."""
        containerd = ContainerdConfig(root=directory / "c", state=directory / "s", cni_conf_dir=directory / "n")
        self.config = KubeletConfig(
            node_name=NODE_NAME,
            node_ips=("192.0.2.1",),
            root_dir=directory,
            containerd=containerd,
            resolv_conf=directory / "resolv.conf",
            cgroup_root=directory / "cgroup",
            system_logs=directory / "log",
            credential_providers=directory / "credential-providers.yaml",
        )
        self.copy_image: Copy | None = None
        """Copies images from other nodes, from the next `start` on."""
        self._jitter = random.Random(0)
        self._tasks: list[asyncio.Task[None]] = []

    async def start(self) -> None:
        cache = Cache(self.agents_client, self.clock, self._jitter)
        self.kubelet = Kubelet(
            self.config, self.agents_client, cache, self.clock, self.runtime, copy_image=self.copy_image
        )
        self._tasks = [asyncio.create_task(cache.run()), asyncio.create_task(self.kubelet.run())]
        await self.advance(1.5)

    async def stop(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def advance(self, seconds: float) -> None:
        await self.clock.advance(seconds)
        for task in self._tasks:
            if task.done():
                task.result()

    async def settle(self) -> None:
        """Wait until all tasks wait for time to pass, and the runtime's list is up to date."""
        await self.clock.advance(0.3)

    async def create(self, pod: Object) -> Object:
        created = await self.client.create(POD, pod)
        await self.settle()
        return created

    async def pod(self, name: str = "web") -> Object:
        return await self.client.get(POD, name, "default")

    async def container(self, name: str = "web", index: int = 0) -> Object:
        status: Object = (await self.pod(name))["status"]["containerStatuses"][index]
        return status

    async def exists(self, name: str = "web") -> bool:
        try:
            await self.pod(name)
        except NotFound:
            return False
        return True

    async def reasons(self) -> list[str]:
        """The reasons of all events, the oldest first, except the Normal ones about the Node itself."""
        context = self.kubelet._context
        assert context is not None
        await context.events.flush()
        events = (await self.client.list(EVENT, "default")).items
        events = [each for each in events if (each["involvedObject"].get("kind"), each["type"]) != ("Node", "Normal")]
        return [event["reason"] for event in sorted(events, key=lambda e: e["metadata"]["creationTimestamp"])]


@contextlib.asynccontextmanager
async def fake_node(
    kind: Callable[[ControlPlane, Path], FakeNode] = FakeNode, seed: int = 0
) -> AsyncGenerator[FakeNode]:
    asyncio.get_running_loop().set_default_executor(InlineExecutor())
    threads.EXECUTOR.set(InlineExecutor())
    with tempfile.TemporaryDirectory() as directory:
        async with ControlPlane(seed=seed) as plane:
            node = kind(plane, Path(directory))
            await node.start()
            try:
                yield node
            finally:
                await node.stop()
                if HAS_CONTAINERS:  # or deleting the directory would reach into the volumes
                    unmount_under(Path(directory))
