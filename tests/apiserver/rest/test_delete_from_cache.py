"""A delete begins with the cached object. If that is outdated, everything is checked again with the stored one."""

import asyncio
from contextlib import asynccontextmanager

import orjson
import pytest

from kajitori.api.errors import Conflict, Forbidden, NotFound
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.apiserver.extension import Extension
from kajitori.apiserver.store.documents import key_in_store
from kajitori.storage.interface import Delete, Put
from kajitori.storage.memory import MemoryStorage
from tools.harness.fakes.cluster import ControlPlane

KEY = key_in_store(CONFIG_MAP, "default", "a")
PATH = "/api/v1/namespaces/default/configmaps/a"


class SharedStorage(MemoryStorage):
    """After `hold` the cache gets no more events, as if another server had just written. Counts reads of a key."""

    def __init__(self):
        super().__init__()
        self.open = asyncio.Event()
        self.open.set()
        self.reads = 0

    async def watch(self, prefix, after):
        async for event in super().watch(prefix, after):
            await self.open.wait()
            yield event

    async def read(self, key, at=0):
        self.reads += 1
        return await super().read(key, at)

    def hold(self):
        self.open.clear()

    async def elsewhere(self, **metadata):
        """Changes the object as another server would."""
        record = await super().read(KEY)
        obj = orjson.loads(record.value)
        obj["metadata"] |= metadata
        return await self.commit(Put(KEY, orjson.dumps(obj)), record.modified)


@asynccontextmanager
async def shared_store():
    storage = SharedStorage()
    async with ControlPlane(storage=storage) as plane:
        await plane.settle()
        created = await plane.client.create(CONFIG_MAP, {"metadata": {"name": "a", "namespace": "default"}})
        await plane.settle()
        storage.reads = 0
        try:
            yield plane, storage, created["metadata"]
        finally:
            storage.open.set()


async def test_cached_object_is_deleted_without_a_read():
    async with shared_store() as (plane, storage, metadata):
        await plane.client.delete(CONFIG_MAP, "a", "default", uid=metadata["uid"])
        assert storage.reads == 0
        await plane.settle()
        with pytest.raises(NotFound):
            await plane.client.delete(CONFIG_MAP, "a", "default")
        assert storage.reads == 0


async def test_a_finalizer_added_elsewhere_is_never_lost():
    async with shared_store() as (plane, storage, _metadata):
        storage.hold()
        await storage.elsewhere(finalizers=["a.example.com/x"])
        marked = await plane.client.delete(CONFIG_MAP, "a", "default")
        assert marked["metadata"]["deletionTimestamp"] and marked["metadata"]["finalizers"] == ["a.example.com/x"]
        assert b"a.example.com/x" in (await storage.read(KEY)).value


async def test_preconditions_use_the_newest_state():
    async with shared_store() as (plane, storage, metadata):
        storage.hold()
        changed = str(await storage.elsewhere(labels={"new": "1"}))
        with pytest.raises(Conflict, match=f"does not match the ResourceVersion in record \\({changed}\\)"):
            await plane.client.delete(CONFIG_MAP, "a", "default", resource_version=metadata["resourceVersion"])
        await plane.client.delete(CONFIG_MAP, "a", "default", resource_version=changed)
        assert await storage.read(KEY) is None


async def test_object_recreated_on_another_server_is_a_different_object():
    async with shared_store() as (plane, storage, metadata):
        storage.hold()
        await storage.elsewhere(uid="another")
        with pytest.raises(Conflict, match=r"does not match the UID in record \(another\)"):
            await plane.client.delete(CONFIG_MAP, "a", "default", uid=metadata["uid"])
        await plane.client.delete(CONFIG_MAP, "a", "default", uid="another")


@pytest.mark.parametrize("query", ["", "?dryRun=All"])
async def test_object_deleted_on_another_server_is_not_found(query):
    async with shared_store() as (plane, storage, _metadata):
        storage.hold()
        await storage.commit(Delete(KEY))
        assert (await plane.client.raw("DELETE", PATH + query))[0] == 404


async def test_object_not_yet_in_the_cache_is_deleted():
    async with shared_store() as (plane, storage, _metadata):
        await plane.client.delete(CONFIG_MAP, "a", "default")
        await plane.settle()
        storage.hold()
        again = {"metadata": {"name": "a", "namespace": "default"}}
        await plane.client.create(CONFIG_MAP, again)
        await plane.client.delete(CONFIG_MAP, "a", "default")
        assert await storage.read(KEY) is None


@pytest.mark.parametrize("verb", ["DELETE", "PATCH"])
async def test_no_op_delete_is_checked_against_the_newest_state(verb):
    async with shared_store() as (plane, storage, _metadata):
        await storage.elsewhere(finalizers=["a.example.com/x"])
        await plane.client.delete(CONFIG_MAP, "a", "default")
        await plane.settle()
        storage.hold()
        await storage.commit(Delete(KEY))
        media = {"content-type": "application/merge-patch+json"}
        assert (await plane.client.raw(verb, PATH, b"{}" if verb == "PATCH" else b"", media))[0] == 404


class Guard:
    """Rejects to delete objects with a certain label, and counts how often it was asked."""

    def __init__(self):
        self.asked = []

    async def mutate(self, request): ...

    async def validate(self, request):
        if request.operation == "DELETE":
            self.asked.append((request.old["metadata"].get("labels") or {}).get("guarded"))
            if self.asked[-1] == "yes":
                raise Forbidden("guarded")


@pytest.mark.parametrize(
    ("before", "elsewhere", "asked", "goes"),
    [
        ("yes", None, ["yes"], False),
        ("yes", "no", ["yes", "no"], True),
        ("no", "yes", ["no", "yes"], False),
    ],
)
async def test_admission_sees_the_newest_state(before, elsewhere, asked, goes):
    async with shared_store() as (plane, storage, _metadata):
        guard = Guard()
        plane.server.install(Extension(admission=[guard]))
        await storage.elsewhere(labels={"guarded": before})
        await plane.settle()
        storage.hold()
        if elsewhere:
            await storage.elsewhere(labels={"guarded": elsewhere})
        try:
            await plane.client.delete(CONFIG_MAP, "a", "default")
        except Forbidden:
            assert not goes
        assert guard.asked == asked
        assert (await storage.read(KEY) is None) == goes


async def test_concurrent_deletes_and_updates_lose_no_finalizer():
    async with shared_store() as (plane, storage, _metadata):

        def with_finalizer(obj):
            obj["metadata"]["finalizers"] = ["a.example.com/x"]
            return obj

        adding = plane.server.objects.update(CONFIG_MAP, "a", "default", with_finalizer)
        added, *_ = await asyncio.gather(
            adding, *(plane.client.delete(CONFIG_MAP, "a", "default") for _ in range(5)), return_exceptions=True
        )
        assert isinstance(added, NotFound) == (await storage.read(KEY) is None)


async def test_delete_collection_works_with_a_stale_cache():
    async with shared_store() as (plane, storage, _metadata):
        storage.hold()
        await storage.elsewhere(finalizers=["a.example.com/x"])
        path = "/api/v1/namespaces/default/configmaps?resourceVersion=0"
        # If there is a body, the revision in the query applies only to the list, and is not a precondition.
        assert (await plane.client.raw("DELETE", path, b"{}"))[0] == 200
        assert b"deletionTimestamp" in (await storage.read(KEY)).value


async def test_update_of_a_version_that_the_cache_lacks_is_no_conflict():
    async with shared_store() as (plane, storage, metadata):
        storage.hold()
        newest = metadata | {"resourceVersion": str(await storage.elsewhere(labels={"new": "1"}))}
        assert (await plane.client.update(CONFIG_MAP, {"metadata": newest, "data": {"a": "b"}}))["data"] == {"a": "b"}
