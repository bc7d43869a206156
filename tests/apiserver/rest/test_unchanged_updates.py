"""An update that changes nothing is not written, in whichever order the client sends the keys."""

import orjson
import pytest

from kajitori.api.kinds.core import CONFIG_MAP, POD
from kajitori.api.registry import BUILTIN
from kajitori.api.resource import Resource
from kajitori.api.times import timestamp
from tests.support.apiserver.every_kind import DOCUMENTS, NAMES, WIDGETS
from tests.support.apiserver.secured_server import secured_cluster
from tools.harness.fakes.cluster import ControlPlane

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


async def test_a_repeated_write_of_any_kind_changes_nothing_seconds_later(tmp_path):
    """Each manifest has something that the server drops or replaces, so it never equals the stored object."""

    async def send(method, path, body=None, media="json"):
        response = await cluster.ask(
            "root", method, f"{path}?fieldManager=m", body, content_type=f"application/{media}"
        )
        assert response.status < 300, response.body
        await cluster.clock.advance(2)
        return orjson.loads(response.body)

    async with secured_cluster(tmp_path) as cluster:
        await cluster.make("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", WIDGETS)
        documents = DOCUMENTS | {("certificates.k8s.io", "certificatesigningrequests"): cluster.signing_request()}
        documents["", "secrets"] = {"stringData": {"a": "b"}}
        documents["", "pods"] = {"spec": documents["", "pods"]["spec"] | {"automountServiceAccountToken": False}}
        widget = Resource(group="example.com", version="v1", kind="Widget", plural="widgets")
        kinds = [each for each in (*BUILTIN, widget) if "patch" in each.verbs]
        assert len(kinds) > 55
        for number, kind in enumerate(kinds):
            name = NAMES.get(kind.plural, f"x{number}")
            metadata = {
                "name": name,
                "annotations": {},
                "labels": {"a": "b"},
                "creationTimestamp": "2020-01-01T00:00:00Z",
            }
            manifest = documents.get((kind.group, kind.plural), {}) | {"metadata": metadata}
            manifest |= {"apiVersion": kind.api_version, "kind": kind.kind}
            path = kind.path("team", name)
            for media in ("apply-patch+yaml", "merge-patch+json"):
                await send("PATCH", path, manifest, media)
                stored = await send("GET", path)
                again = await send("PATCH", path, manifest, media)
                assert again == stored, (kind.kind, media)
                assert await send("PUT", path, stored) == stored, kind.kind
            metadata["labels"] = {"a": "c"}
            changed = await send("PATCH", path, manifest, "apply-patch+yaml")
            applied = next(each for each in changed["metadata"]["managedFields"] if each["manager"] == "m")
            assert applied["time"] == timestamp(cluster.clock.now() - 2), kind.kind
