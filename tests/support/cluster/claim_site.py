"""A data directory whose API server, controllers and kubelet run in virtual time, with a fake container runtime.

The real `backup`, `restore` and the volumes' steps of `up` and `down` work on it. The objects are in memory while it
runs, and are written to its SQLite file for a backup and at a stop. It also runs with the source of earlier releases.
"""

import asyncio
import io
import json
import shlex
import tempfile
from contextlib import ExitStack, redirect_stderr, suppress
from dataclasses import fields, replace
from itertools import count
from pathlib import Path
from unittest.mock import patch

from kajitori.api.errors import AlreadyExists
from kajitori.api.kinds.apps import STATEFUL_SET
from kajitori.api.kinds.core import EVENT, POD
from kajitori.app.commands.status import _data_status
from kajitori.app.components.datastore import open_sqlite
from kajitori.cli.commands.backup import restore
from kajitori.cluster.backup import restore_claim
from kajitori.cluster.backup.save import back_up
from kajitori.cluster.datadir.record import write_record
from kajitori.cluster.datadir.volume_use import end_use
from kajitori.cluster.nodes.configurations import kubelet_config
from kajitori.controllers.discovery import DiscoveryController
from kajitori.controllers.garbage.collector import GarbageCollector
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.statefulset.controller import StatefulSetController
from kajitori.controllers.volumes.claims import ClaimBinder
from kajitori.controllers.volumes.local_path import LocalPathProvisioner
from kajitori.controllers.volumes.protection import ClaimProtection, VolumeProtection
from kajitori.controllers.volumes.volumes import VolumeController
from kajitori.kit import threads
from kajitori.kubelet.runtime.interface import ContainerState
from kajitori.storage.copying import read_records
from kajitori.storage.interface import Delete, Put
from kajitori.storage.memory import MemoryStorage
from tests.support.cluster.used_directory import used_directory
from tests.support.cluster.volumes import RECORD, start
from tools.harness.fakes.cluster import ControlPlane
from tools.harness.fakes.node import FakeNode

NODE, NAMESPACE = "node-1", "default"
SETTLE_S = 40
"""Longer than the kubelet's longest pause between two mounts."""
_LOOPS = [
    DiscoveryController,
    GarbageCollector,
    StatefulSetController,
    ClaimBinder,
    VolumeController,
    ClaimProtection,
    VolumeProtection,
    LocalPathProvisioner,
]
_ROOT = "/registry/"


class _UsedPlane(ControlPlane):
    async def add(self, obj):
        with suppress(AlreadyExists):
            return await super().add(obj)


class Site:
    """Use it as a context manager."""

    def __init__(self, root):
        self.layout, self.node = used_directory(root), None
        write_record(self.layout, RECORD)
        self.said = ""
        """The output of the last restore."""
        self._seeds, self._stack = count(), ExitStack()

    def __enter__(self):
        self._stack.enter_context(patch.object(restore_claim, "ask", lambda _, question: self.ask(question)))
        self._stack.enter_context(patch.object(restore_claim, "SystemClock", lambda: self.node.clock))
        self._stack.enter_context(patch.object(restore_claim, "require_running"))
        self._stack.enter_context(patch("kajitori.app.commands.sandboxed.enter_new"))  # an ordinary user would get one
        return self

    def __exit__(self, *_):
        if self.node:
            self._end_processes()
        self._stack.close()

    def up(self):
        start(self.layout)
        self._runner = asyncio.Runner()
        self._runner.run(self._start())
        self.wait()

    async def _start(self):
        asyncio.get_running_loop().set_default_executor(threads.InlineExecutor())
        threads.EXECUTOR.set(threads.InlineExecutor())
        storage = MemoryStorage()
        for record in read_records(self.layout.store, _ROOT) if self.layout.store.exists() else ():
            await storage.commit(Put(record.key, record.value))
        plane = await _UsedPlane(storage=storage, seed=next(self._seeds)).__aenter__()
        self._controllers = asyncio.create_task(ControllerManager(plane.client, plane.virtual, _LOOPS).run())
        self.node = FakeNode(plane, Path(self._stack.enter_context(tempfile.TemporaryDirectory())))
        real = kubelet_config(self.layout, RECORD, NODE)
        of_volumes = {each.name: getattr(real, each.name) for each in fields(real) if "volume" in each.name}
        self.node.config = replace(self.node.config, node_name=NODE, annotations=real.annotations, **of_volumes)
        await self.node.start()

    def down(self):
        self._save()
        self._end_processes()
        end_use(self.layout)

    def _end_processes(self):
        async def end():
            self._controllers.cancel()
            await self.node.stop()
            await self.node.plane.__aexit__(None, None, None)

        self._runner.run(end())
        self._runner.close()
        self.node = None

    def _save(self):
        records = self._runner.run(self.node.plane.storage.scan(_ROOT)).records
        wanted = {each.key: each.value for each in records if "/events/" not in each.key}

        async def write():
            store = await open_sqlite(self.layout, RECORD)
            stored = {each.key: each.value for each in (await store.scan(_ROOT)).records}
            changes = [Put(key, value) for key, value in wanted.items() if stored.get(key) != value]
            await asyncio.gather(*map(store.commit, (*changes, *map(Delete, stored.keys() - wanted.keys()))))
            await store.close()

        asyncio.run(write())

    def back_up(self, archive, **options):
        self._save()
        back_up(self.layout.root, archive, **options)

    def restore(self, *words):
        if "--data-dir" not in words:
            words = (*words, "--data-dir", self.layout.root)
        with redirect_stderr(io.StringIO()) as output:
            restore.main(list(map(str, words)), standalone_mode=False)
        self.said = output.getvalue()

    def status(self):
        return _data_status(self.layout, RECORD)

    def ask(self, question):
        """Run a function of the client, while time passes."""

        async def respond():
            task = asyncio.ensure_future(question(self.node.client))
            await self.node.clock.settle()
            while not task.done():
                await self.node.advance(1)
            return task.result()

        return self._runner.run(respond())

    def wait(self, seconds=5):
        self._runner.run(self.node.advance(seconds))

    def list(self, resource):
        return self.ask(lambda client: client.list(resource)).items

    def type(self, line):
        """Run one of the commands that a message has printed."""
        words = shlex.split(line)
        if words[:2] == ["kajitori", "restore"]:
            self.restore(*words[2:])
        elif words[:4] == ["kubectl", "-n", NAMESPACE, "patch"] and words[4].startswith("statefulset/"):
            self.patch_set(words[4].partition("/")[2], json.loads(words[6])["spec"])
        else:
            assert words[:5] == ["kubectl", "-n", NAMESPACE, "wait", "--for=delete"], f"cannot type: {line}"
            self.wait()

    def patch_set(self, name, spec):
        self.ask(lambda client: client.patch(STATEFUL_SET, name, {"spec": spec}, NAMESPACE))
        self.wait()

    def mounts(self):
        """Return the directory at /data of each pod whose container runs."""
        runtime, found = self.node.runtime, {}
        for key, container in runtime.found.items():
            if container.state is ContainerState.RUNNING:
                (mount,) = (each for each in runtime.configs[key].mounts if each.container_path == "/data")
                found[runtime.boxes[container.sandbox_id].name] = Path(mount.host_path)
        return found

    def failed_mount(self, pod_name):
        """Return the message of a pod's last FailedMount event; empty without one."""
        self.ask(lambda _: self.node.reasons())
        uid = self.ask(lambda client: client.get(POD, pod_name, NAMESPACE))["metadata"]["uid"]
        events = (each for each in self.list(EVENT) if each["involvedObject"].get("uid") == uid)
        failures = sorted(
            (each["lastTimestamp"], each["message"]) for each in events if each["reason"] == "FailedMount"
        )
        return failures[-1][1] if failures else ""


def storage_class(reclaim_policy):
    return {"metadata": {"name": "disk"}, "provisioner": "kajitori.io/local-path", "reclaimPolicy": reclaim_policy}


def claim_spec(**spec):
    return {
        "storageClassName": "disk",
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Mi"}},
    } | spec


def database(replicas, when_scaled="Retain"):
    """The StatefulSet `db`, whose pods `db-N` have the claims `data-db-N`."""
    container = {"name": "main", "image": "app:1", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    pod = {"nodeName": NODE, "automountServiceAccountToken": False, "containers": [container]}
    spec = {
        "replicas": replicas,
        "podManagementPolicy": "Parallel",
        "persistentVolumeClaimRetentionPolicy": {"whenScaled": when_scaled},
        "selector": {"matchLabels": {"app": "db"}},
        "template": {"metadata": {"labels": {"app": "db"}}, "spec": pod},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim_spec()}],
    }
    return {"metadata": {"name": "db", "namespace": NAMESPACE}, "spec": spec}
