"""A small API for testing controllers: objects in memory, watches, finalizers, generations, Conflicts."""

import asyncio
import copy
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from typing import Any

import orjson
import pytest

from kajitori.api.errors import AlreadyExists, Conflict, Invalid, NotFound
from kajitori.api.kinds.core import POD
from kajitori.api.meta import Object
from kajitori.api.patch import strategic
from kajitori.api.resource import Resource
from kajitori.api.selectors import parse_label_selector
from kajitori.api.times import timestamp
from kajitori.client.interface import ObjectList, PatchType, WatchEvent, WatchEventType
from kajitori.controllers.daemonset.placement import node_of
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.settings import Settings
from kajitori.kit.clock import VirtualClock
from tests.support.controllers.permissions import Judged

GRACEFUL = {"pods"}


class FakeClient:
    """The parts of an API server that controllers use, without defaults and validation."""

    def __init__(self, clock: VirtualClock) -> None:
        self.clock = clock
        self.objects: dict[tuple[str, str, str], Object] = {}
        self.revision = 0
        self.watchers: list[tuple[str, asyncio.Queue[WatchEvent]]] = []
        self.log: list[tuple[WatchEvent, str]] = []
        self.reject: Callable[[str, Resource, Object | None], None] = lambda verb, resource, obj: None
        self.calls: list[tuple[str, str, str]] = []
        self.kinds: list[Resource] = []
        self.held: dict[str, list[WatchEvent]] = {}

    # Methods for tests.

    def put(self, resource: Resource, obj: Object) -> Object:
        """Create or replace an object without any checks."""
        obj = {"apiVersion": resource.api_version, "kind": resource.kind, **copy.deepcopy(obj)}
        meta = obj["metadata"]
        key = self._key(resource, meta.get("namespace") or "", meta["name"])
        old = self.objects.get(key)
        meta.setdefault("uid", old["metadata"]["uid"] if old else f"uid-{self.revision + 1}")
        meta.setdefault("creationTimestamp", timestamp(self.clock.now()))
        if "spec" in obj:
            meta.setdefault("generation", 1)
        self._store(key, obj, WatchEventType.MODIFIED if old else WatchEventType.ADDED)
        return copy.deepcopy(self.objects[key])

    def all(self, resource: Resource, namespace: str | None = None) -> list[Object]:
        found = [
            o
            for (plural, ns, _), o in sorted(self.objects.items())
            if plural == resource.qualified_name and namespace in (None, ns)
        ]
        return copy.deepcopy(found)

    def one(self, resource: Resource, name: str, namespace: str = "default") -> Object:
        return copy.deepcopy(self._find(resource, name, namespace if resource.namespaced else ""))

    def edit(
        self, resource: Resource, name: str, change: Callable[[Object], Any], namespace: str = "default"
    ) -> Object:
        """Change the stored object; a change of its spec increases the generation."""
        key = self._key(resource, namespace if resource.namespaced else "", name)
        obj = copy.deepcopy(self.objects[key])
        change(obj)
        return self._replace(key, obj)

    def remove(self, resource: Resource, name: str, namespace: str = "default") -> None:
        """Delete an object at once, ignoring its finalizers."""
        self._drop(self._key(resource, namespace if resource.namespaced else "", name))

    def list_warnings(self) -> set[str]:
        """The reasons of the Warning events."""
        return {o["reason"] for o in self.objects.values() if o.get("type") == "Warning"}

    def list_disruptions(self) -> set[str]:
        """The reasons with which pods became a DisruptionTarget. A Job's failure policy can ignore such pods."""
        statuses = (event.object.get("status") or {} for event, _ in self.log)
        conditions = (each for status in statuses for each in status.get("conditions") or ())
        return {each["reason"] for each in conditions if (each["type"], each["status"]) == ("DisruptionTarget", "True")}

    def events(self) -> list[str]:
        return [
            f"{o['reason']}: {o.get('message', o.get('note'))}"
            for (p, _, _), o in self.objects.items()
            if p.startswith("events")
        ]

    # The Client protocol.

    async def get(
        self, resource: Resource, name: str, namespace: str | None = None, *, subresource: str | None = None, **_: Any
    ) -> Object:
        self._called("get", resource, None, name)
        return copy.deepcopy(self._find(resource, name, namespace or ""))

    async def list(
        self, resource: Resource, namespace: str | None = None, *, label_selector: str = "", **_: Any
    ) -> ObjectList:
        self._called("list", resource, None, "")
        selector = parse_label_selector(label_selector)
        items = [o for o in self.all(resource, namespace) if selector.matches(o["metadata"].get("labels") or {})]
        return ObjectList(items, str(self.revision))

    async def create(
        self,
        resource: Resource,
        obj: Object,
        namespace: str | None = None,
        *,
        name: str | None = None,
        subresource: str | None = None,
    ) -> Object:
        await asyncio.sleep(0)
        self._called("create", resource, obj, obj["metadata"].get("name", ""))
        obj = {"apiVersion": resource.api_version, "kind": resource.kind, **orjson.loads(orjson.dumps(obj))}
        meta = obj["metadata"]
        if namespace:
            meta["namespace"] = namespace
        if not meta.get("name"):
            meta["name"] = f"{meta['generateName']}{self.revision + 1:05d}"
        if resource.plural == "events":
            # Recorders name events by the nanosecond, and virtual time rarely moves.
            meta["name"] += f".{self.revision}"
        key = self._key(resource, meta.get("namespace") or "", meta["name"])
        if key in self.objects:
            raise AlreadyExists.of(resource.group, resource.plural, meta["name"])
        meta["uid"] = f"uid-{self.revision + 1}"
        meta["creationTimestamp"] = timestamp(self.clock.now())
        if "spec" in obj:
            meta["generation"] = 1
        self._store(key, obj, WatchEventType.ADDED)
        return copy.deepcopy(self.objects[key])

    async def update(self, resource: Resource, obj: Object, *, subresource: str | None = None) -> Object:
        await asyncio.sleep(0)
        self._called("update", resource, obj, obj["metadata"]["name"])
        old = self._find(resource, obj["metadata"]["name"], obj["metadata"].get("namespace") or "")
        if obj["metadata"].get("resourceVersion") not in (None, old["metadata"]["resourceVersion"]):
            raise Conflict.modified(resource.group, resource.plural, obj["metadata"]["name"])
        key = self._key(resource, old["metadata"].get("namespace") or "", old["metadata"]["name"])
        return self._write(resource, key, old, copy.deepcopy(obj), subresource)

    async def patch(
        self,
        resource: Resource,
        name: str,
        patch: Any,
        namespace: str | None = None,
        *,
        patch_type: PatchType = PatchType.MERGE,
        subresource: str | None = None,
        **_: Any,
    ) -> Object:
        await asyncio.sleep(0)
        self._called("patch", resource, patch, name)
        assert patch_type in (PatchType.MERGE, PatchType.STRATEGIC), "the fake knows merge patches only"
        old = self._find(resource, name, namespace or "")
        version = patch.get("metadata", {}).get("resourceVersion")
        if version not in (None, old["metadata"]["resourceVersion"]):
            raise Conflict.modified(resource.group, resource.plural, name)
        key = self._key(resource, namespace or "", name)
        if patch_type is PatchType.MERGE:
            new = _merged(copy.deepcopy(old), patch)
        else:
            new = strategic.apply(copy.deepcopy(old), patch, resource)
            # The server stores no empty list in the metadata.
            new["metadata"] = {field: value for field, value in new["metadata"].items() if value != []}
        if new["metadata"]["uid"] != old["metadata"]["uid"]:
            raise Invalid("metadata.uid: field is immutable")
        return self._write(resource, key, old, new, subresource)

    async def delete(
        self,
        resource: Resource,
        name: str,
        namespace: str | None = None,
        *,
        grace_period_s: int | None = None,
        propagation: str = "",
        uid: str = "",
        resource_version: str = "",
    ) -> Object:
        await asyncio.sleep(0)
        self._called("delete", resource, None, name)
        obj = copy.deepcopy(self._find(resource, name, namespace or ""))
        if uid not in ("", obj["metadata"]["uid"]) or resource_version not in ("", obj["metadata"]["resourceVersion"]):
            raise Conflict.modified(resource.group, resource.plural, name)
        finalizers = obj["metadata"].setdefault("finalizers", [])
        wanted = {"Foreground": "foregroundDeletion", "Orphan": "orphan"}.get(propagation)
        if wanted and wanted not in finalizers:
            finalizers.append(wanted)
        graceful = resource.plural in GRACEFUL and grace_period_s != 0 and bool(obj.get("spec", {}).get("nodeName"))
        key = self._key(resource, namespace or "", name)
        if not finalizers and not graceful and not (obj.get("spec") or {}).get("finalizers"):
            self._drop(key)
            return obj
        obj["metadata"].setdefault("deletionTimestamp", timestamp(self.clock.now()))
        self._replace(key, obj)
        return obj

    async def delete_collection(self, resource: Resource, namespace: str | None = None, **_: Any) -> None:
        await asyncio.sleep(0)
        for obj in self.all(resource, namespace):
            await self.delete(resource, obj["metadata"]["name"], namespace)

    async def watch(
        self, resource: Resource, namespace: str | None = None, *, resource_version: str, **_: Any
    ) -> AsyncIterator[WatchEvent]:
        queue: asyncio.Queue[WatchEvent] = asyncio.Queue()
        for event, plural in self.log:
            if plural == resource.qualified_name and int(event.object["metadata"]["resourceVersion"]) > int(
                resource_version
            ):
                queue.put_nowait(event)
        watcher = (resource.qualified_name, queue)
        self.watchers.append(watcher)
        try:
            while True:
                yield await queue.get()
        finally:
            self.watchers.remove(watcher)

    async def raw(
        self, method: str, path: str, body: bytes = b"", headers: dict[str, str] | None = None
    ) -> tuple[int, dict[str, str], bytes]:
        document = self._discovery(path)
        return (404, {}, b"") if document is None else (200, {}, orjson.dumps(document))

    def _discovery(self, path: str) -> Object | None:
        if path == "/api":
            return {"versions": ["v1"]}
        if path == "/apis":
            groups = sorted({r.group for r in self.kinds if r.group})
            versions = {g: [{"groupVersion": r.api_version} for r in self.kinds if r.group == g][:1] for g in groups}
            return {
                "groups": [{"name": g, "versions": versions[g], "preferredVersion": versions[g][0]} for g in groups]
            }
        group_version = path.removeprefix("/apis/").removeprefix("/api/")
        if path.startswith("/apis/") and "/" not in group_version:
            return next((each for each in self._discovery("/apis")["groups"] if each["name"] == group_version), None)
        found = [r for r in self.kinds if r.api_version == group_version]
        return {
            "resources": [
                {"name": r.plural, "kind": r.kind, "namespaced": r.namespaced, "verbs": list(r.verbs)} for r in found
            ]
        }

    async def close(self) -> None: ...

    def _called(self, verb: str, resource: Resource, obj: Object | None, name: str) -> None:
        self.calls.append((verb, resource.plural, name))
        self.reject(verb, resource, obj)

    def _find(self, resource: Resource, name: str, namespace: str) -> Object:
        found = self.objects.get(self._key(resource, namespace, name))
        if found is None:
            raise NotFound.of(resource.group, resource.plural, name)
        return found

    @staticmethod
    def _key(resource: Resource, namespace: str, name: str) -> tuple[str, str, str]:
        return (resource.qualified_name, namespace if resource.namespaced else "", name)

    def _write(
        self, resource: Resource, key: tuple[str, str, str], old: Object, new: Object, subresource: str | None
    ) -> Object:
        if subresource in ("status", "finalize"):
            part = {"status": "status", "finalize": "spec"}[subresource]
            new = {**copy.deepcopy(old), "metadata": new["metadata"], part: new.get(part)}
        elif resource.has_subresource("status"):
            new["status"] = copy.deepcopy(old.get("status")) or {}
        return self._replace(key, new)

    def _replace(self, key: tuple[str, str, str], obj: Object) -> Object:
        old = self.objects[key]
        meta = obj["metadata"]
        meta["resourceVersion"] = old["metadata"]["resourceVersion"]
        if obj == old:
            return copy.deepcopy(old)
        if obj.get("spec") != old.get("spec") and "generation" in meta:
            meta["generation"] = old["metadata"]["generation"] + 1
        held = meta.get("finalizers") or (obj.get("spec") or {}).get("finalizers")
        if (
            meta.get("deletionTimestamp")
            and old["metadata"].get("deletionTimestamp")
            and not held
            and key[0] not in GRACEFUL
        ):
            self._drop(key)
            return obj
        self._store(key, obj, WatchEventType.MODIFIED)
        return copy.deepcopy(obj)

    def _store(self, key: tuple[str, str, str], obj: Object, kind: WatchEventType) -> None:
        self.revision += 1
        obj["metadata"]["resourceVersion"] = str(self.revision)
        self.objects[key] = obj
        self._report(key[0], WatchEvent(kind, copy.deepcopy(obj)))

    def _drop(self, key: tuple[str, str, str]) -> None:
        obj = copy.deepcopy(self.objects.pop(key))
        self.revision += 1
        obj["metadata"]["resourceVersion"] = str(self.revision)
        self._report(key[0], WatchEvent(WatchEventType.DELETED, obj))

    def _report(self, plural: str, event: WatchEvent) -> None:
        self.log.append((event, plural))
        if plural in self.held:
            self.held[plural].append(event)
            return
        self._deliver(plural, event)

    def hold(self, resource: Resource) -> None:
        """Delay the watches of a kind until `release`."""
        self.held[resource.qualified_name] = []

    def release(self, resource: Resource) -> None:
        for event in self.held.pop(resource.qualified_name):
            self._deliver(resource.qualified_name, event)

    def _deliver(self, plural: str, event: WatchEvent) -> None:
        for wanted, queue in self.watchers:
            if wanted == plural:
                queue.put_nowait(event)


def _merged(target: Any, patch: Any) -> Any:
    if not isinstance(patch, dict):
        return copy.deepcopy(patch)
    target = target if isinstance(target, dict) else {}
    for key, value in patch.items():
        if value is None:
            target.pop(key, None)
        else:
            target[key] = _merged(target.get(key), value)
    return target


class Loops:
    """Controllers with a fake API, in virtual time."""

    def __init__(self) -> None:
        self.clock = VirtualClock()
        self.api = FakeClient(self.clock)

    def now(self) -> str:
        return timestamp(self.clock.now())

    @asynccontextmanager
    async def started(
        self, controllers: list[Any], settings: Settings | None = None
    ) -> AsyncIterator[ControllerManager]:
        """Runs the controllers during the block, and then checks the types of their events."""
        manager = ControllerManager(Judged(self.api), self.clock, controllers, settings=settings)
        task = asyncio.ensure_future(manager.run())
        await self.settle()
        try:
            yield manager
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
        events = (obj for (plural, _, _), obj in self.api.objects.items() if plural.startswith("events"))
        assert {each.get("type") for each in events if "reason" in each} <= {"Normal", "Warning"}

    async def settle(self, seconds: float = 1.0) -> None:
        """Wait until the controllers have finished their reactions."""
        for _ in range(5):
            await self.clock.advance(seconds / 5)

    async def run_pods(self, ready: bool = True, namespace: str = "default") -> None:
        """Act once as the scheduler and the kubelet: pods become running and ready, deleted ones are removed."""
        for pod in self.api.all(POD, namespace):
            name = pod["metadata"]["name"]
            if pod["metadata"].get("deletionTimestamp"):
                if not pod["metadata"].get("finalizers"):
                    self.api.remove(POD, name, namespace)
            elif (pod.get("status") or {}).get("phase") not in ("Running", "Succeeded", "Failed"):
                self.api.edit(POD, name, lambda p: p.update(self.running(p, ready)), namespace)
        await self.settle()

    def running(self, pod: Object, ready: bool = True) -> Object:
        conditions = [{"type": "Ready", "status": str(ready), "lastTransitionTime": self.now()}]
        pod["spec"].setdefault("nodeName", node_of(pod) or "node-1")
        return {
            "status": {**(pod.get("status") or {}), "phase": "Running", "conditions": conditions, "podIP": "10.244.0.9"}
        }

    def finish(self, pod: str, phase: str = "Succeeded", exit_code: int = 0, namespace: str = "default") -> None:
        """End the pod's containers."""

        def end(obj: Object) -> None:
            terminated = {"exitCode": exit_code, "finishedAt": self.now(), "startedAt": self.now()}
            statuses = [
                {"name": c["name"], "restartCount": 0, "state": {"terminated": terminated}}
                for c in obj["spec"]["containers"]
            ]
            obj["status"] = {**(obj.get("status") or {}), "phase": phase, "containerStatuses": statuses}

        self.api.edit(POD, pod, end, namespace)


@pytest.fixture
def loops() -> Loops:
    return Loops()


@pytest.fixture(autouse=True)
def no_hidden_mistakes(caplog: pytest.LogCaptureFixture) -> Iterator[None]:
    """A controller logs an exception and retries, so a test could pass in spite of it."""
    yield
    errors = [record.exc_info[1] for record in caplog.get_records("call") if record.exc_info]
    assert not [error for error in errors if isinstance(error, LookupError | TypeError | AttributeError | NameError)]
