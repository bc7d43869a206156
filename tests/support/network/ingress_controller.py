"""An Ingress controller in virtual time, with a fake Envoy."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from kajitori.api.kinds.core import EVENT
from kajitori.client.cache import Cache
from kajitori.network.ingress.controller import IngressConfig, IngressController
from tests.support.network.fake_envoy import install_fake_envoy
from tests.support.network.ingresses import ingress
from tools.harness.fakes.cluster import ControlPlane


class Bench:
    def __init__(self, plane: ControlPlane, directory: Path) -> None:
        self.plane = plane
        self.directory = directory
        self.start()

    def start(self, **settings: Any) -> None:
        cache = Cache(self.plane.client, self.plane.clock)
        config = IngressConfig(self.directory, status_addresses=("192.0.2.1",), **settings)
        self.controller = IngressController(config, self.plane.client, cache, self.plane.clock)
        self.envoy: Any = self.controller.envoy
        self.tasks = [asyncio.ensure_future(part.run()) for part in (cache, self.controller)]

    async def stop(self) -> None:
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)

    async def add(self, name: str, path: str = "/", **more: Any) -> None:
        document = ingress(name, path, host=f"{name}.test", ingressClassName="kajitori", **more)
        document["metadata"]["namespace"] = "default"
        await self.plane.add({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", **document})

    async def reasons(self, name: str) -> list[str]:
        events = (await self.plane.client.list(EVENT)).items
        return [event["reason"] for event in events if event["involvedObject"]["name"] == name]


@contextlib.asynccontextmanager
async def running_controller(directory: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Bench]:
    install_fake_envoy(monkeypatch)
    async with ControlPlane() as plane:
        spec = {"controller": "kajitori.io/ingress"}
        meta = {"name": "kajitori"}
        await plane.add({"apiVersion": "networking.k8s.io/v1", "kind": "IngressClass", "metadata": meta, "spec": spec})
        made = Bench(plane, directory)
        await plane.virtual.advance(1)
        yield made
        await made.stop()
