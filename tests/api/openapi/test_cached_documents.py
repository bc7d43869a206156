"""The cached documents of a custom kind follow every change of its declaration."""

from kajitori.api.openapi import OpenApi
from kajitori.api.registry import Registry
from kajitori.api.resource import Resource, Subresource
from tests.support.caches import assert_cache_agrees, vary

NAMES = {"group": "example.com", "version": "v1", "kind": "Widget", "plural": "widgets", "list_kind": "Widgets"}
DECLARED = NAMES | {"namespaced": True, "schema": {"type": "object", "description": "A widget."}}


async def test_cache_agrees_when_one_field_changes():
    def create():
        registry = Registry(())
        documents = OpenApi(registry, "v1.36.0")

        def publish(fields):
            for resource in list(registry):
                registry.remove(resource)
            registry.add(Resource(**fields))
            return documents.v3_index(), (found := documents.v3("apis/example.com/v1")) and found.body

        return publish

    further = [{"verbs": ("get",)}, {"subresources": (Subresource(name="status", verbs=("get",)),)}]
    await assert_cache_agrees(create, DECLARED, [*vary(DECLARED), *(DECLARED | each for each in further)])
