"""An update that changes nothing is not written, in whichever order the client sends the keys."""

import pytest

from kajitori.api.kinds.core import CONFIG_MAP, POD
from kajitori.testing.cluster import ControlPlane

pytestmark = pytest.mark.anyio
METADATA = {"name": "x", "namespace": "default", "labels": {"a": "1", "b": "2"}}
OBJECTS = [(CONFIG_MAP, {"data": {"a": "1", "b": "2"}}), (POD, {"spec": {"containers": [{"name": "c", "image": "i"}]}})]


def reverse_keys(value):
    return {name: reverse_keys(value[name]) for name in reversed(value)} if isinstance(value, dict) else value


@pytest.mark.parametrize(("kind", "content"), OBJECTS, ids=["ConfigMap", "Pod"])
async def test_only_other_values_make_a_new_revision(kind, content):
    async with ControlPlane() as plane:
        created = await plane.client.create(kind, {"metadata": METADATA, **content})
        reordered = reverse_keys(created)
        assert await plane.client.update(kind, reordered) == created
        reordered["metadata"]["labels"] = {"a": "2", "b": "1"}
        await plane.client.update(kind, reordered)
        assert (await plane.client.get(kind, "x", "default"))["metadata"]["labels"] == {"a": "2", "b": "1"}
