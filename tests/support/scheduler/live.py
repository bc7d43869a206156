"""A scheduler with an API server in this process, on virtual time, and the documents for such tests."""

import asyncio
from contextlib import asynccontextmanager

from kajitori.api.kinds import core
from kajitori.apiserver.extension import Extension
from kajitori.apiserver.pods.bindings import Bindings
from kajitori.client.cache import Cache
from kajitori.client.events import EventRecorder
from kajitori.scheduler.scheduler import NAME, Scheduler
from tools.harness.fakes.cluster import ControlPlane


def node(name, cpu="4", **spec):
    room = {"cpu": cpu, "memory": "8Gi", "pods": "110"}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
        "spec": spec,
        "status": {"allocatable": room, "capacity": room},
    }


def pod(name, cpu="1", **spec):
    container = {"name": "c", "image": "i:1", "resources": {"requests": {"cpu": cpu}}}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"containers": [container], **spec},
    }


class Running:
    def __init__(self, plane, client=None, **settings):
        self._settings = settings
        self.plane = plane
        self.clock = plane.virtual
        self._client = client or plane.client
        self._tasks = []

    async def start(self):
        cache = self._cache = Cache(self._client, self.clock)
        recorder = EventRecorder(self._client, self.clock, NAME)
        self.scheduler = Scheduler(self._client, cache, self.clock, recorder, **self._settings)
        self._tasks = [asyncio.ensure_future(cache.run()), asyncio.ensure_future(self.scheduler.run())]
        await self.clock.advance(0.1)

    async def take_over(self):
        """Start a new scheduler on the same cache, as after a change of leader."""
        self._tasks[1].cancel()
        await asyncio.gather(self._tasks[1], return_exceptions=True)
        self.scheduler.close()
        recorder = EventRecorder(self._client, self.clock, NAME)
        self.scheduler = Scheduler(self._client, self._cache, self.clock, recorder, **self._settings)
        self._tasks[1] = asyncio.ensure_future(self.scheduler.run())

    async def stop(self):
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def add(self, *objects):
        for obj in objects:
            await self.plane.add(obj)
        await self.clock.advance(0.1)

    async def get(self, name):
        return await self.plane.client.get(core.POD, name, "default")

    async def node_of(self, name):
        return (await self.get(name))["spec"].get("nodeName", "")

    async def placed(self):
        pods = (await self.plane.client.list(core.POD)).items
        return {p["metadata"]["name"]: p["spec"].get("nodeName", "") for p in pods}

    async def events(self, reason):
        events = (await self.plane.client.list(core.EVENT)).items
        return [e for e in events if e["reason"] == reason]


@asynccontextmanager
async def running(*objects, client=None, **settings):
    async with ControlPlane() as plane:
        plane.server.install(Extension(handlers=Bindings(plane.server.objects, plane.clock).handlers()))
        for obj in objects:
            await plane.add(obj)
        cluster = Running(plane, client and client(plane), **settings)
        await cluster.start()
        try:
            yield cluster
        finally:
            await cluster.stop()


STORAGE_CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "late"},
    "provisioner": "example.com/disk",
    "volumeBindingMode": "WaitForFirstConsumer",
}


def claim(name="data", **spec):
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "storageClassName": "late",
            "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": "1Gi"}},
            **spec,
        },
    }


BOUND = {"pv.kubernetes.io/bind-completed": "yes"}
BINDING = {"metadata": {"annotations": BOUND}, "spec": {"volumeName": "pv"}}


def volume(name, at):
    expression = {"key": "kubernetes.io/hostname", "operator": "In", "values": [at]}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": name},
        "spec": {
            "storageClassName": "late",
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": "1Gi"},
            "hostPath": {"path": "/v"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [expression]}]}},
        },
        "status": {"phase": "Available"},
    }


def with_claim(name, claim_name="data"):
    return pod(name, volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": claim_name}}])
