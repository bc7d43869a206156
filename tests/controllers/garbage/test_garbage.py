from typing import Any

from kajitori.api.errors import ServiceUnavailable
from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.kinds.core import CONFIG_MAP, NODE, POD, SECRET
from kajitori.api.resource import Resource
from kajitori.controllers.discovery import DiscoveryController
from kajitori.controllers.garbage.collector import GarbageCollector
from kajitori.controllers.garbage.graph import Delete, DropOwners, Graph, Keep, decide, node_of

WIDGET = Resource(group="example.com", version="v1", kind="Widget", plural="widgets")
LOOPS = [DiscoveryController, GarbageCollector]
KINDS = [CONFIG_MAP, POD, SECRET, NODE]


def owner(uid: str, kind: str = "ConfigMap", *, blocks: bool = False, name: str = "") -> dict[str, Any]:
    api = "example.com/v1" if kind == "Widget" else "v1"
    return {"apiVersion": api, "kind": kind, "name": name or uid, "uid": uid, "blockOwnerDeletion": blocks}


def make(uid: str, *owners: dict[str, Any], **meta: Any) -> dict[str, Any]:
    metadata: dict[str, Any] = {"name": uid, "uid": uid, "namespace": "default", **meta}
    if owners:
        metadata["ownerReferences"] = list(owners)
    return {"metadata": metadata}


def deleting(uid: str, *owners: dict[str, Any], finalizer: str) -> dict[str, Any]:
    return make(uid, *owners, finalizers=[finalizer], deletionTimestamp="2026-01-01T00:00:00Z")


def graph_of(*objects: dict[str, Any]) -> Graph:
    graph = Graph()
    for obj in objects:
        graph.put(node_of(CONFIG_MAP, obj))
    return graph


def test_dependent_is_kept_while_one_owner_exists_and_loses_dead_references() -> None:
    obj = make("c", owner("a"), owner("b"))
    graph = graph_of(make("a"), make("b"), obj)
    assert decide(obj, frozenset(), graph) == Keep()
    assert decide(obj, frozenset({"a"}), graph) == DropOwners(frozenset({"a"}))
    assert decide(obj, frozenset({"a", "b"}), graph) == Delete("Background")


def test_finalizers_select_the_propagation_policy() -> None:
    assert decide(make("c", owner("a"), finalizers=["orphan"]), frozenset({"a"}), Graph()) == Delete("Orphan")
    assert decide(make("c", owner("a"), finalizers=["foregroundDeletion"]), frozenset({"a"}), Graph()) == Delete(
        "Foreground"
    )


def test_a_foreground_deletion_runs_down_the_tree() -> None:
    root = deleting("root", finalizer="foregroundDeletion")
    middle, leaf = make("middle", owner("root", blocks=True)), make("leaf", owner("middle", blocks=True))
    graph = graph_of(root, middle, leaf)
    assert decide(middle, frozenset(), graph) == Delete("Foreground")
    assert decide(leaf, frozenset(), graph) == Keep()


def test_ownership_cycle_is_broken() -> None:
    first = make("a", owner("b", blocks=True))
    second = deleting("b", owner("a", blocks=True), finalizer="foregroundDeletion")
    assert decide(first, frozenset(), graph_of(first, second)) == Delete("Foreground", unblock=True)


def test_removal_requeues_dependents_and_blocked_owners() -> None:
    waiting = deleting("root", finalizer="foregroundDeletion")
    graph = graph_of(waiting, make("child", owner("root", blocks=True)), make("grandchild", owner("child")))
    assert graph.remove("child") == {"grandchild", "root"}


def names(loops: Any, resource: Resource) -> list[str]:
    return [o["metadata"]["name"] for o in loops.api.all(resource)]


async def test_background_dependents_follow_their_owner(loops: Any) -> None:
    loops.api.kinds = KINDS

    async with loops.started(LOOPS):
        loops.api.put(CONFIG_MAP, make("root"))
        loops.api.put(SECRET, make("child", owner("root")))
        loops.api.put(SECRET, make("grandchild", owner("child", "Secret")))
        loops.api.put(SECRET, make("shared", owner("root"), owner("other")))
        loops.api.put(CONFIG_MAP, make("other"))
        await loops.settle()
        assert len(names(loops, SECRET)) == 3
        await loops.api.delete(CONFIG_MAP, "root", "default")
        await loops.settle()
        assert names(loops, SECRET) == ["shared"]
        assert [o["uid"] for o in loops.api.one(SECRET, "shared")["metadata"]["ownerReferences"]] == ["other"]


async def test_an_object_created_with_an_absent_owner_is_deleted(loops: Any) -> None:
    loops.api.kinds = KINDS

    async with loops.started(LOOPS):
        await loops.settle()
        loops.api.put(SECRET, make("late", owner("never-there")))
        loops.api.put(
            CONFIG_MAP, make("reborn") | {"metadata": {"name": "reborn", "uid": "new-uid", "namespace": "default"}}
        )
        loops.api.put(SECRET, make("of-old", owner("old-uid", name="reborn")))
        await loops.settle()
        assert names(loops, SECRET) == []


async def test_owner_in_another_namespace_counts_as_absent(loops: Any) -> None:
    loops.api.kinds = KINDS

    async with loops.started(LOOPS):
        loops.api.put(CONFIG_MAP, make("owner"))
        await loops.settle()
        loops.api.put(SECRET, make("stranger", owner("owner"), namespace="elsewhere"))
        await loops.settle()
        loops.api.put(SECRET, make("own", owner("owner")))
        await loops.settle()
        assert names(loops, SECRET) == ["own"]


async def test_an_unknown_kind_of_owner_deletes_nothing(loops: Any) -> None:
    loops.api.kinds = KINDS

    async with loops.started(LOOPS):
        loops.api.put(SECRET, make("kept", owner("w", "Widget")))
        await loops.settle(30)
        assert names(loops, SECRET) == ["kept"]


async def test_a_namespaced_owner_of_a_cluster_scoped_object_is_reported(loops: Any) -> None:
    loops.api.kinds = KINDS

    async with loops.started(LOOPS):
        node = {"metadata": {"name": "n", "uid": "n", "ownerReferences": [owner("x")]}}
        loops.api.put(NODE, node)
        await loops.settle()
        assert len(loops.api.all(NODE)) == 1

    assert any(e.startswith("OwnerRefInvalidNamespace") for e in loops.api.events())


async def test_foreground_waits_for_blocking_dependents(loops: Any) -> None:
    loops.api.kinds = KINDS

    async with loops.started(LOOPS):
        loops.api.put(CONFIG_MAP, make("root"))
        loops.api.put(POD, {**make("slow", owner("root", blocks=True)), "spec": {"nodeName": "n"}})
        await loops.settle()
        await loops.api.delete(CONFIG_MAP, "root", "default", propagation="Foreground")
        await loops.settle()
        assert "deletionTimestamp" in loops.api.one(POD, "slow")["metadata"]
        assert names(loops, CONFIG_MAP) == ["root"]
        await loops.settle(30)
        finalizers = loops.api.one(POD, "slow")["metadata"].get("finalizers") or []
        assert finalizers == []
        loops.api.remove(POD, "slow")
        await loops.settle()
        assert names(loops, CONFIG_MAP) == []


async def test_orphans_lose_their_owner_and_stay(loops: Any) -> None:
    loops.api.kinds = KINDS

    async with loops.started(LOOPS):
        loops.api.put(CONFIG_MAP, make("root"))
        loops.api.put(SECRET, make("child", owner("root")))
        await loops.settle()
        await loops.api.delete(CONFIG_MAP, "root", "default", propagation="Orphan")
        await loops.settle()
        assert (names(loops, CONFIG_MAP), names(loops, SECRET)) == ([], ["child"])
        assert "ownerReferences" not in loops.api.one(SECRET, "child")["metadata"]


async def test_custom_resources_are_owners_and_dependents_too(loops: Any) -> None:
    loops.api.kinds = list(KINDS)

    async with loops.started(LOOPS):
        await loops.settle()
        loops.api.kinds.append(WIDGET)
        loops.api.put(
            CUSTOM_RESOURCE_DEFINITION, {"metadata": {"name": "widgets.example.com"}, "spec": {"group": "example.com"}}
        )
        await loops.settle(3)
        loops.api.put(WIDGET, make("w"))
        loops.api.put(SECRET, make("of-widget", owner("w", "Widget")))
        loops.api.put(WIDGET, make("child", owner("w", "Widget")))
        await loops.settle()
        await loops.api.delete(WIDGET, "w", "default")
        await loops.settle()
        assert (names(loops, SECRET), names(loops, WIDGET)) == ([], [])


async def test_unlistable_kind_does_not_block_collection_forever(loops: Any) -> None:
    loops.api.kinds = [*KINDS, WIDGET]

    def reject(verb: str, resource: Resource, obj: Any) -> None:
        if resource.plural == WIDGET.plural and verb == "list":
            raise ServiceUnavailable("conversion webhook failed")

    loops.api.reject = reject

    async with loops.started(LOOPS):
        loops.api.put(SECRET, make("late", owner("never-there")))
        await loops.settle(20)
        assert names(loops, SECRET) == ["late"]
        await loops.settle(20)
        assert names(loops, SECRET) == []


async def test_an_object_that_found_a_new_owner_stays_although_the_cache_lags(loops: Any) -> None:
    loops.api.kinds = KINDS

    async with loops.started(LOOPS):
        for name in ("first", "second"):
            loops.api.put(CONFIG_MAP, make(name))
        loops.api.put(SECRET, make("kept", owner("first")))
        await loops.settle()
        loops.api.hold(SECRET)
        loops.api.edit(SECRET, "kept", lambda obj: obj["metadata"].update(ownerReferences=[owner("second")]))
        loops.api.remove(CONFIG_MAP, "first")
        await loops.settle(30)
        assert names(loops, SECRET) == ["kept"]
        assert [verb for verb, plural, _ in loops.api.calls if plural == "secrets"][-2:] == ["delete", "get"]


async def test_foreground_deletion_takes_dependents_that_do_not_block_but_none_outside_its_namespace(
    loops: Any,
) -> None:
    loops.api.kinds = KINDS
    async with loops.started(LOOPS):
        loops.api.put(CONFIG_MAP, make("root"))
        loops.api.put(SECRET, make("stuck", owner("root", blocks=True), finalizers=["example.com/hold"]))
        loops.api.put(SECRET, make("loose", owner("root")))
        loops.api.put(NODE, make("outside", owner("root", blocks=True), namespace=""))
        await loops.api.delete(CONFIG_MAP, "root", "default", propagation="Foreground")
        await loops.settle()
        assert (names(loops, CONFIG_MAP), names(loops, SECRET)) == (["root"], ["stuck"])
        loops.api.remove(SECRET, "stuck")
        await loops.settle()
        assert (names(loops, CONFIG_MAP), names(loops, NODE)) == ([], ["outside"])
