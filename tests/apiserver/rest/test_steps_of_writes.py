"""The arguments and the order of admission and the hooks in each write, and the result if one of them fails."""

import dataclasses
import re
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.errors import AlreadyExists, Conflict, Forbidden, NotFound
from kajitori.api.kinds import apps
from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.kinds.core import CONFIG_MAP
from kajitori.api.patch.merge import apply as merge_patch
from kajitori.api.registry import Registry
from kajitori.apiserver.requests.hooks import RestHooks
from kajitori.apiserver.rest import copies, creating, deleting, graceful_deletion, updating, working_memory
from kajitori.apiserver.rest.protobuf_watch import ProtobufWatch
from kajitori.client.interface import PatchType
from kajitori.storage import interface as stores
from tests.support.apiserver.secured_server import DEPLOYMENT, secured_cluster
from tests.support.transcripts import check_transcript, describe_fields
from tools.harness.fakes.cluster import ControlPlane

PATH = "/apis/apps/v1/namespaces/team/deployments"
HELD = {"metadata": {"finalizers": ["a.test/b"]}}
SCALE = {"metadata": {"name": "x"}, "spec": {"replicas": 3}}
NEW = DEPLOYMENT | {"metadata": {"name": "x"}}
REQUESTS = (
    ("POST", "?dryRun=All&fieldManager=m&fieldValidation=Strict", NEW),
    ("POST", "?timeout=7s", NEW),
    ("POST", "", NEW),
    ("PUT", "/x?timeout=7s", NEW | {"spec": DEPLOYMENT["spec"] | {"replicas": 2}}),
    ("PATCH", "/x?dryRun=All", HELD),
    ("PATCH", "/x", {}),
    ("PATCH", "/x", HELD),
    ("PATCH", "/x/status", {"spec": {"replicas": 9}, "status": {"replicas": 1}}),
    ("PUT", "/x/scale", SCALE),
    ("DELETE", "/x?dryRun=All&timeout=7s", None),
    ("DELETE", "/x?gracePeriodSeconds=5&propagationPolicy=Background", None),
    ("DELETE", "/x", None),
    ("PATCH", "/x", {"metadata": {"finalizers": None}}),
    ("DELETE", "/d?dryRun=All", None),
    ("DELETE", "", None),
)


def summarize(value):
    if isinstance(value, dict) and "metadata" in value:
        metadata = value["metadata"]
        marks = [name for name in ("uid", "managedFields", "finalizers", "deletionTimestamp") if metadata.get(name)]
        replicas = [(value.get(part) or {}).get("replicas") for part in ("spec", "status")]
        return f"<{value.get('kind')} {metadata.get('namespace')}/{metadata['name']} {replicas} {' '.join(marks)}>"
    if not dataclasses.is_dataclass(value):
        return str(value)
    shown = {name: getattr(value, name, None) for name in ("object", "old", "resource", "document", "user", "origin")}
    shown = {name: each for name, each in shown.items() if each is not None}
    for name, each in shown.items():
        shown[name] = summarize(each) if isinstance(each, dict) else getattr(each, "name", getattr(each, "kind", "set"))
    return describe_fields(dataclasses.replace(value, **shown))


class Recorder(RestHooks):
    """A plugin and a hook."""

    def __init__(self, lines):
        for name in ("mutate", "validate", "before_create", "before_update", "before_delete"):
            setattr(self, name, AsyncMock(side_effect=self._record(lines, name)))
        for name in ("default", "prepare", "rollback", "after_create", "after_update", "after_delete"):
            setattr(self, name, self._record(lines, name))

    @staticmethod
    def _record(lines, name):
        return lambda *arguments: lines.append(f"    {name} {', '.join(map(summarize, arguments))}")


async def test_steps_are_as_recorded(tmp_path):
    lines = []
    async with secured_cluster(tmp_path) as cluster:
        backend, recorder = cluster.server.backend, Recorder(lines)
        backend.admission, backend.hooks = [recorder], {("apps", "deployments"): [recorder]}
        for method, target, body in REQUESTS:
            lines.append(f"{method} {target}".rstrip())
            response = await cluster.ask("root", method, PATH + target, body, patch=method == "PATCH")
            lines.append(f"    {response.status}")
        objects, new = cluster.server.objects, {"metadata": {"name": "own", "namespace": "team"}}
        lines.append("the server's own writes")
        await objects.create(apps.DEPLOYMENT, DEPLOYMENT | new)
        await objects.update(apps.DEPLOYMENT, "own", "team", lambda old: merge_patch(old, HELD))
        await objects.change(apps.DEPLOYMENT, "own", "team", lambda old: merge_patch(old, SCALE | new))
        await objects.delete(apps.DEPLOYMENT, "own", "team")
    check_transcript(Path(__file__).with_name("steps_of_writes.txt"), [re.sub(" +>", ">", line) for line in lines])


@pytest.mark.parametrize("verb", ["create", "update"])
async def test_hooks_that_have_begun_are_rolled_back_if_one_rejects(verb):
    async with ControlPlane() as plane:
        obj = {"metadata": {"name": "a", "namespace": "default"}, "data": {"a": "b"}}
        if verb == "update":
            await plane.client.create(CONFIG_MAP, obj | {"data": {}})
        hooks = [Mock(spec=RestHooks) for _ in range(3)]
        getattr(hooks[1], f"before_{verb}").side_effect = Forbidden("no")
        plane.server.backend.hooks = {("", "configmaps"): hooks}
        with pytest.raises(Forbidden):
            await getattr(plane.client, verb)(CONFIG_MAP, obj)
        assert [each.rollback.call_count for each in hooks] == [1, 1, 0]


async def test_write_that_always_loses_a_race_ends_with_an_error(monkeypatch):
    async with ControlPlane() as plane:
        objects, obj = plane.server.objects, {"metadata": {"generateName": "a-", "namespace": "default"}}
        name = (await objects.create(CONFIG_MAP, obj))["metadata"]["name"]
        (record,) = (await plane.storage.scan(plane.server.cache.kind(CONFIG_MAP).prefix)).records
        commit = AsyncMock(side_effect=stores.Conflict(record.key, record))
        monkeypatch.setattr(creating, "put", commit)
        monkeypatch.setattr(updating, "put", commit)
        monkeypatch.setattr("kajitori.apiserver.rest.metadata.generated_name", lambda *_: "a-b")
        with pytest.raises(AlreadyExists, match='"a-b" already exists, the server was not able to generate a unique'):
            await plane.client.create(CONFIG_MAP, obj)
        assert commit.await_count == creating.NAME_ATTEMPTS
        modified = f'^Operation cannot be fulfilled on configmaps "{name}": the object has been modified'
        with pytest.raises(Conflict, match=modified):
            await plane.client.patch(CONFIG_MAP, name, {"data": {"a": "b"}}, "default")
        with pytest.raises(Conflict, match=modified):
            await objects.update(CONFIG_MAP, name, "default", lambda old: old | {"data": {"a": "b"}})
        assert commit.await_count == creating.NAME_ATTEMPTS + 2 * updating.PATCH_ATTEMPTS


async def test_deletion_of_a_collection_skips_objects_that_are_gone(monkeypatch):
    async with ControlPlane() as plane:
        for name in "ab":
            await plane.client.create(CONFIG_MAP, {"metadata": {"name": name}}, "default")
        monkeypatch.setattr(deleting, "delete", delete := AsyncMock(side_effect=NotFound("gone")))
        await plane.client.delete_collection(CONFIG_MAP, "default")
        assert [(each.args[1].namespace, each.args[1].name) for each in delete.await_args_list] == [
            ("default", "a"),
            ("default", "b"),
        ]


async def test_server_reads_and_follows_objects_in_any_version():
    versions = [Registry().by_kind(f"autoscaling/{each}", "HorizontalPodAutoscaler") for each in ("v1", "v2")]
    spec = {"maxReplicas": 2, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}}
    async with ControlPlane() as plane:
        objects, seen = plane.server.objects, []
        await objects.create(versions[1], {"metadata": {"name": "a", "namespace": "default"}, "spec": spec})
        for each in versions:
            objects.subscribe(each, lambda event, obj: seen.append((event, obj)))
            expected = await plane.client.get(each, "a", "default")
            assert objects.cached(each, "a", "default") == await objects.get(each, "a", "default") == expected
            assert (objects.cached_list(each, "default"), seen.pop()) == ([expected], ("ADDED", expected))


def test_protobuf_watch_follows_its_connection():
    inner, sink = Mock(), Mock(writable=False)
    watch = ProtobufWatch(inner)
    watch.start(sink)
    assert not watch.writable
    sink.writable = True
    watch.resume()
    assert watch.writable
    watch.end()
    watch.stop()
    watch.end()
    assert not watch.writable
    assert [each[0] for each in (*inner.method_calls, *sink.method_calls)] == ["start", "resume", "stop", "end"]


@pytest.mark.parametrize(
    ("body", "stored", "needed"),
    [
        (b"a" * 16384, None, 0),
        (b"a" * 16385, None, 40 * 16385),
        (b"[{,", b"a" * 16381, 0),
        (b"[{,", b"a" * 16382, 8 * 3 + 200 * 3 + 40 * 16382),
    ],
    ids=["small", "large", "small together", "large together"],
)
def test_memory_of_a_write_counts_its_body_and_the_stored_object(body, stored, needed):
    backend, context = Mock(), Mock(resource=CONFIG_MAP, namespace="team", **{"request.body": body})
    context.body, context.attributes.name = body, "a"
    backend.cache.kind = {CONFIG_MAP: {"team/a": stored and Mock(body=stored)}}.get
    assert working_memory.bytes_to_write(backend, context) == needed
    context.request.connection.is_local = False
    working_memory.reserved(backend, context, needed)
    assert backend.budget.reserve.call_args == (((needed, context.user.name, len(context.body)),) if needed else None)


def test_deletion_of_a_crd_has_one_time_in_all_fields():
    marked = graceful_deletion.mark(CUSTOM_RESOURCE_DEFINITION, {"metadata": {}}, deleting.DeleteOptions(), 60)
    assert re.findall(r"'(\w+)': '1970-01-01T00:01:00Z'", str(marked)) == ["deletionTimestamp", "lastTransitionTime"]


async def test_apply_that_loses_the_race_to_create_changes_the_winners_object(monkeypatch):
    async def create_twice(*arguments):
        await plane.server.objects.create(CONFIG_MAP, obj | {"data": {"first": ""}})
        return await create(*arguments)

    obj = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "default"}}
    async with ControlPlane() as plane:
        create = updating.create_object
        monkeypatch.setattr(updating, "create_object", create_twice)
        wanted, how = obj | {"data": {"second": ""}}, {"patch_type": PatchType.APPLY, "field_manager": "m"}
        applied = await plane.client.patch(CONFIG_MAP, "a", wanted, "default", **how)
        assert applied["data"] == {"first": "", "second": ""}


@pytest.mark.parametrize("spec", [{}, {"replicas": 0}])
async def test_scale_to_zero_is_stored(tmp_path, spec):
    async with secured_cluster(tmp_path) as cluster:
        await cluster.make(PATH, NEW)
        assert (await cluster.ask("root", "PUT", f"{PATH}/x/scale", SCALE | {"spec": spec})).status == 200
        assert (await cluster.server.objects.get(apps.DEPLOYMENT, "x", "team"))["spec"]["replicas"] == 0


def test_copy_of_a_create_has_its_own_identity_and_times():
    def build(name, uid, now):
        metadata = {
            "name": name,
            "uid": uid,
            "creationTimestamp": now,
            "managedFields": [{"manager": "m", "time": now}],
        }
        return {"metadata": metadata, "data": {}}

    original = copies.Original(b"", build("a", "1", "early"), None, (), (), 0)
    assert (original.copy("b", "2", "late"), original.object) == (build("b", "2", "late"), build("a", "1", "early"))
