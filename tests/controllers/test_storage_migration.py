"""StorageVersionMigrations against a real API server, with the permissions of the controller's account."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from kajitori.api.errors import Invalid
from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION as CRD
from kajitori.api.kinds.core import SECRET
from kajitori.api.kinds.storage_migration import STORAGE_VERSION_MIGRATION as MIGRATION
from kajitori.api.meta import condition_is, condition_of
from kajitori.api.resource import Resource
from kajitori.apiserver.in_process import secured_server
from kajitori.apiserver.local_client import LocalClient
from kajitori.configuration.feature_gates import read_features
from kajitori.controllers import storage_migration
from kajitori.controllers.discovery import DiscoveryController
from kajitori.controllers.run import ControllerManager
from kajitori.kit.clock import VirtualClock
from kajitori.storage.memory import MemoryStorage
from kajitori.upstream.features import using
from tests.apiserver.encryption.test_encryption import configuration, encrypted
from tests.support.controllers import permissions

WIDGET = Resource(group="example.com", version="v1", kind="Widget", plural="widgets", namespaced=False)


def versions(stored):
    schema = {"openAPIV3Schema": {"type": "object"}}
    return [{"name": name, "served": True, "storage": name == stored, "schema": schema} for name in ("v1", "v2")]


@pytest.fixture(autouse=True)
def gate(monkeypatch):
    monkeypatch.setattr(permissions, "roles", permissions.cache(permissions.roles.__wrapped__))
    with using(read_features(entries=["StorageVersionMigrator=true"])):
        yield


@asynccontextmanager
async def cluster(folder, storage):
    clock = VirtualClock()
    async with secured_server(folder, clock, storage) as secured:
        secured.server.backend.stale = getattr(storage, "stale", ())
        client = LocalClient(secured.server)
        loops = (DiscoveryController, storage_migration.StorageVersionMigrator)
        manager = asyncio.create_task(ControllerManager(permissions.Judged(client), clock, loops).run())
        try:
            yield client, clock
        finally:
            manager.cancel()
            await asyncio.gather(manager, return_exceptions=True)


async def migrate(client, name, group, resource):
    spec = {"resource": {"group": group, "resource": resource}}
    await client.create(MIGRATION, {"metadata": {"name": name}, "spec": spec})


async def test_custom_objects_move_to_the_storage_version(tmp_path, monkeypatch):
    monkeypatch.setattr(storage_migration, "PAGE", 2)

    storage = MemoryStorage()
    async with cluster(tmp_path, storage) as (client, clock):
        names = {"kind": "Widget", "plural": "widgets"}
        spec = {"group": "example.com", "names": names, "scope": "Cluster", "versions": versions("v1")}
        await client.create(CRD, {"metadata": {"name": "widgets.example.com"}, "spec": spec})
        for name in "abcde":
            await client.create(WIDGET, {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": name}})
        await client.patch(CRD, "widgets.example.com", {"spec": {"versions": versions("v2")}})
        for name in ("first", "second"):
            await migrate(client, name, "example.com", "widgets")
        await clock.advance(10)
        for migration in (await client.list(MIGRATION)).items:
            assert condition_is(migration, "Succeeded") and condition_is(migration, "Running", "False")
        for name in "abcde":
            assert b'"example.com/v2"' in (await storage.read(f"/registry/example.com/widgets/{name}")).value[:60]
        definition = await client.get(CRD, "widgets.example.com")
        assert definition["status"]["storedVersions"] == ["v2"]
        assert condition_of(definition, "StorageMigrating")["reason"] == "MigrationSucceeded"


async def test_secrets_are_encrypted_with_the_current_key(tmp_path):
    inner, key = MemoryStorage(), "/registry/core/secrets/default/s"
    storage = encrypted(inner, configuration(tmp_path, "aesgcm:one"))
    async with cluster(tmp_path, storage) as (client, clock):
        await client.create(SECRET, {"metadata": {"name": "s", "namespace": "default"}})
        await storage.use(configuration(tmp_path, "aesgcm:two", "aesgcm:one"))
        assert (await inner.read(key)).value.startswith(b"k8s:enc:aesgcm:v1:one:")
        await migrate(client, "secrets", "", "secrets")
        await clock.advance(5)
        assert (await inner.read(key)).value.startswith(b"k8s:enc:aesgcm:v1:two:")


async def test_a_resource_that_cannot_be_migrated_fails_for_good(tmp_path):
    async with cluster(tmp_path, MemoryStorage()) as (client, clock):
        await migrate(client, "absent", "example.com", "widgets")
        await migrate(client, "review", "authentication.k8s.io", "tokenreviews")
        await clock.advance(70)
        absent, review = (condition_of(each, "Failed")["message"] for each in (await client.list(MIGRATION)).items)
        assert absent == "resource does not exist in discovery" and "does not support" in review
        with pytest.raises(Invalid, match="Failed condition cannot be set to false"):
            await client.patch(MIGRATION, "absent", {"status": {"conditions": []}}, subresource="status")
