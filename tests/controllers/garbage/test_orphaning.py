"""Deletion with `--cascade=orphan` on the real API server, whose responses are slow while others write too."""

import asyncio

import pytest

from kajitori.api.errors import Forbidden
from kajitori.api.kinds.core import CONFIG_MAP, SECRET
from kajitori.api.meta import name_of, owner_reference
from kajitori.api.resource import Resource
from kajitori.controllers.garbage.collector import ORPHANED_AT_ONCE
from kajitori.controllers.run import ControllerManager
from kajitori.controllers.settings import Settings
from tools.harness.fakes.cluster import ControlPlane

WIDGET = Resource(group="example.com", version="v1", kind="Widget", plural="widgets", schema={"type": "object"})


class Interfering:
    """A client that awaits `before_patch(name)` before each patch of a dependent."""

    def __init__(self, client, before_patch):
        self.client, self.before_patch = client, before_patch

    def __getattr__(self, name):
        return getattr(self.client, name)

    async def patch(self, resource, name, *arguments, **options):
        if resource.plural in (SECRET.plural, WIDGET.plural):
            await self.before_patch(name)
        return await self.client.patch(resource, name, *arguments, **options)


@pytest.fixture
async def plane():
    async with ControlPlane() as started:
        yield started


async def create(plane, resource, name, *owners):
    metadata = {"name": name, "ownerReferences": [owner_reference(each) | {"controller": False} for each in owners]}
    return await plane.client.create(
        resource, {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata}, "default"
    )


async def orphan(plane, count, before_patch, resource=SECRET):
    """Returns whether the owner is gone after ten seconds, and the owners' names for each dependent that has any."""
    manager = ControllerManager(Interfering(plane.client, before_patch), plane.virtual, settings=Settings())
    task = asyncio.create_task(manager.run())
    owner = await create(plane, CONFIG_MAP, "owner")
    for number in range(count):
        await create(plane, resource, f"s{number}", owner)
    await plane.virtual.advance(2)
    await plane.client.delete(CONFIG_MAP, "owner", "default", propagation="Orphan")
    await plane.virtual.advance(10)
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    stored = [each["metadata"] for each in (await plane.client.list(resource, "default")).items]
    assert len(stored) == count
    is_gone = "owner" not in map(name_of, (await plane.client.list(CONFIG_MAP, "default")).items)
    return is_gone, {s["name"]: [o["name"] for o in s["ownerReferences"]] for s in stored if "ownerReferences" in s}


async def test_dependents_that_keep_changing_do_not_delay_their_owner(plane):
    async def change(name):
        await plane.virtual.sleep(1)
        await plane.client.patch(SECRET, name, {"stringData": {"time": str(plane.virtual.now())}}, "default")

    assert await orphan(plane, 100, change) == (True, {})


async def test_a_rejected_patch_keeps_the_owner_and_delays_no_other_dependent(plane):
    names = []

    async def reject_the_first(name):
        names.append(name)
        if name == names[0]:
            raise Forbidden("denied by a policy")

    assert await orphan(plane, ORPHANED_AT_ONCE + 1, reject_the_first) == (False, {names[0]: ["owner"]})


@pytest.mark.parametrize(
    ("owners", "left"), [([], {}), (["other"], {"s0": ["other"]}), (["owner", "other"], {"s0": ["other"]})]
)
async def test_owners_that_someone_else_has_just_set_stay(plane, owners, left):
    await create(plane, CONFIG_MAP, "other")

    async def set_owners(name):
        found = [await plane.client.get(CONFIG_MAP, each, "default") for each in owners]
        references = [owner_reference(each) | {"controller": False} for each in found]
        await plane.client.patch(SECRET, name, {"metadata": {"ownerReferences": references or None}}, "default")

    assert await orphan(plane, 1, set_owners) == (True, left)


async def test_a_dependent_that_was_just_replaced_is_not_written(plane):
    created = []

    async def replace(name):
        await plane.client.delete(SECRET, name, "default")
        created.append(await create(plane, SECRET, name))

    assert await orphan(plane, 1, replace) == (True, {})
    assert (await plane.client.list(SECRET, "default")).items[0]["metadata"] == created[0]["metadata"]


async def test_custom_resources_are_orphaned_although_they_have_no_strategic_merge_patch(plane):
    plane.registry.add(WIDGET)
    assert await orphan(plane, 40, lambda _: plane.virtual.sleep(1), WIDGET) == (True, {})
