"""A controller whose cache lags behind the server, or whose request gets an unusual error, does no harm."""

import pytest

from kajitori.api.errors import Conflict, Forbidden, InternalError, Invalid, MethodNotAllowed, NotFound
from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.kinds.apps import CONTROLLER_REVISION, DEPLOYMENT, REPLICA_SET, STATEFUL_SET
from kajitori.api.kinds.batch import CRON_JOB, JOB
from kajitori.api.kinds.core import CONFIG_MAP, NAMESPACE, NODE, POD, SECRET
from kajitori.api.kinds.storage_migration import STORAGE_VERSION_MIGRATION
from kajitori.api.meta import condition_of, name_of, owner_reference
from kajitori.api.served import served
from kajitori.client.interface import ObjectList
from kajitori.configuration.feature_gates import read_features
from kajitori.controllers import history
from kajitori.controllers.cronjob.controller import CronJobController
from kajitori.controllers.deployment.controller import DeploymentController
from kajitori.controllers.discovery import DiscoveryController
from kajitori.controllers.endpoints import legacy
from kajitori.controllers.garbage.collector import GarbageCollector
from kajitori.controllers.job.controller import JobController
from kajitori.controllers.namespace import NamespaceController
from kajitori.controllers.nodes.pod_gc import PodGarbageCollector
from kajitori.controllers.nodes.roles import NodeRoleController
from kajitori.controllers.replicaset import ReplicaSetController
from kajitori.controllers.settings import Settings
from kajitori.controllers.statefulset.controller import StatefulSetController
from kajitori.controllers.storage_migration import StorageVersionMigrator
from kajitori.upstream.features import using
from tests.support.controllers import permissions
from tests.support.controllers.summaries import summarize

LABELS = {"app": "web"}
TEMPLATE = {"metadata": {"labels": LABELS}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
WORKLOAD = {"selector": {"matchLabels": LABELS}, "template": TEMPLATE}


def put(loops, resource, name, metadata=None, **fields):
    identity = {"name": name} | ({"namespace": "default"} if resource.namespaced else {})
    return loops.api.put(resource, {"metadata": identity | (metadata or {}), **fields})


def names(loops, resource):
    return [name_of(each) for each in loops.api.all(resource)]


def fail(loops, verb, resource, error):
    def reject(asked, kind, _):
        if (asked, kind.plural) == (verb, resource.plural):
            raise error

    loops.api.reject = reject


@pytest.mark.parametrize("change", ["deleted", "being deleted", "recreated"])
async def test_owner_that_has_just_gone_adopts_and_creates_nothing(loops, change):
    async with loops.started([ReplicaSetController]):
        put(loops, REPLICA_SET, "web", spec=WORKLOAD | {"replicas": 0})
        await loops.settle()
        loops.api.hold(REPLICA_SET)
        if change == "deleted":
            loops.api.remove(REPLICA_SET, "web")
        else:
            metadata = {"uid": "new"} if change == "recreated" else {"deletionTimestamp": loops.now()}
            put(loops, REPLICA_SET, "web", metadata, spec=WORKLOAD | {"replicas": 0})
        orphan = put(loops, POD, "orphan", {"labels": LABELS}, spec={})
        await loops.settle()
        assert loops.api.all(POD) == [orphan]


@pytest.mark.parametrize("error", [NotFound("gone"), Invalid("recreated")], ids=["gone", "recreated"])
async def test_pod_that_is_gone_before_its_adoption_is_not_counted(loops, error):
    async with loops.started([ReplicaSetController]):
        put(loops, POD, "orphan", {"labels": LABELS}, spec={})
        fail(loops, "patch", POD, error)
        put(loops, REPLICA_SET, "web", spec=WORKLOAD)
        await loops.settle()
        assert len(names(loops, POD)) == 2


@pytest.mark.parametrize(("is_equal", "collisions"), [(True, 0), (False, 1)])
async def test_revision_whose_name_is_taken_is_reused_only_if_it_is_equal(loops, is_equal, collisions):
    async with loops.started([StatefulSetController]):
        loops.api.hold(CONTROLLER_REVISION)
        owner = put(loops, STATEFUL_SET, "web", spec=WORKLOAD | {"replicas": 0})
        taken = history.make_revision(owner, 1, None, history.REVISION_HASH_LABEL)
        loops.api.put(CONTROLLER_REVISION, taken if is_equal else taken | {"data": {}})
        await loops.settle(60)
        status = loops.api.one(STATEFUL_SET, "web")["status"]
        assert (status["collisionCount"], status["updateRevision"] == name_of(taken)) == (collisions, is_equal)
        assert len(names(loops, CONTROLLER_REVISION)) == 1 + collisions


async def test_deleted_revision_returns_under_its_name_and_restarts_no_pod(loops):
    async with loops.started([StatefulSetController]):
        put(loops, STATEFUL_SET, "web", spec=WORKLOAD | {"replicas": 1})
        await loops.settle()
        (revision,), pods = names(loops, CONTROLLER_REVISION), loops.api.all(POD)
        loops.api.remove(CONTROLLER_REVISION, revision)
        await loops.settle(60)
        assert (names(loops, CONTROLLER_REVISION), loops.api.all(POD)) == ([revision], pods)


async def test_deployment_finds_the_set_that_its_cache_lacks(loops):
    async with loops.started([DeploymentController]):
        loops.api.hold(REPLICA_SET)
        put(loops, DEPLOYMENT, "web", spec=WORKLOAD)
        await loops.settle(120)
        assert len(names(loops, REPLICA_SET)) == 1
        assert "collisionCount" not in loops.api.one(DEPLOYMENT, "web")["status"]


async def test_deployment_that_selects_all_pods_only_gets_an_event(loops):
    async with loops.started([DeploymentController]):
        put(loops, DEPLOYMENT, "web", spec=WORKLOAD | {"selector": {}})
        await loops.settle()
        assert [each.partition(":")[0] for each in loops.api.events()] == ["SelectingAll"]
        assert not names(loops, REPLICA_SET)


@pytest.mark.parametrize(("uid", "is_active"), [("u", True), ("recreated", False)])
async def test_job_that_the_cache_lacks_stays_active(loops, uid, is_active):
    async with loops.started([CronJobController]):
        loops.api.hold(JOB)
        put(loops, JOB, "web-1", {"uid": uid}, spec={})
        active = [{"name": "web-1", "namespace": "default", "uid": "u"}]
        put(loops, CRON_JOB, "web", spec={"schedule": "0 0 1 1 *"}, status={"active": active})
        await loops.settle()
        assert loops.api.one(CRON_JOB, "web")["status"] == ({"active": active} if is_active else {})


async def test_dependent_of_an_owner_that_the_cache_lacks_stays(loops):
    loops.api.kinds = [CONFIG_MAP, SECRET]
    async with loops.started([DiscoveryController, GarbageCollector]):
        loops.api.hold(CONFIG_MAP)
        put(loops, SECRET, "kept", {"ownerReferences": [owner_reference(put(loops, CONFIG_MAP, "owner"))]})
        await loops.settle()
        assert names(loops, SECRET) == ["kept"]


@pytest.mark.parametrize("is_recreated", [False, True])
async def test_owner_does_not_wait_for_a_dependent_whose_deletion_the_cache_missed(loops, is_recreated):
    loops.api.kinds = [CONFIG_MAP, SECRET]
    async with loops.started([DiscoveryController, GarbageCollector]):
        owner = put(loops, CONFIG_MAP, "owner")
        put(loops, SECRET, "a", {"ownerReferences": [owner_reference(owner)]})
        await loops.settle()
        loops.api.hold(SECRET)
        loops.api.remove(SECRET, "a")
        left = [put(loops, SECRET, "a", {"ownerReferences": [owner_reference(owner)]})] if is_recreated else []
        put(loops, CONFIG_MAP, "owner", {"deletionTimestamp": loops.now(), "finalizers": ["orphan", "a.test/b"]})
        await loops.settle()
        assert loops.api.one(CONFIG_MAP, "owner")["metadata"]["finalizers"] == ["a.test/b"]
        assert loops.api.all(SECRET) == left


async def test_pods_of_a_node_that_the_cache_lacks_stay(loops):
    async with loops.started([PodGarbageCollector]):
        loops.api.hold(NODE)
        put(loops, NODE, "n1", spec={})
        pod = put(loops, POD, "a", spec={"nodeName": "n1"}, status={"phase": "Running"})
        await loops.settle(100)
        assert loops.api.all(POD) == [pod]


def terminate_namespace(loops, *finalizers):
    metadata = {"deletionTimestamp": loops.now()}
    put(loops, NAMESPACE, "default", metadata, spec={"finalizers": list(finalizers)}, status={})


async def test_objects_are_deleted_one_by_one_if_their_collection_cannot_be(loops):
    async def delete_collection(resource, namespace=None, **_):
        raise MethodNotAllowed("no")

    loops.api.kinds, loops.api.delete_collection = [CONFIG_MAP, NAMESPACE], delete_collection
    async with loops.started([DiscoveryController, NamespaceController]):
        put(loops, CONFIG_MAP, "a")
        terminate_namespace(loops, "a.test/b")
        await loops.settle(20)
        assert names(loops, CONFIG_MAP) == ["a"], "the controller has done its part"
        terminate_namespace(loops, "kubernetes", "a.test/b")
        await loops.settle(20)
        assert not names(loops, CONFIG_MAP)
        assert loops.api.one(NAMESPACE, "default")["spec"] == {"finalizers": ["a.test/b"]}


@pytest.mark.parametrize(("error", "is_finalized"), [(NotFound("no such kind"), True), (Forbidden("no"), False)])
async def test_namespace_waits_for_a_kind_that_cannot_be_listed_unless_it_is_gone(loops, error, is_finalized):
    loops.api.kinds = [CONFIG_MAP, NAMESPACE]
    async with loops.started([DiscoveryController, NamespaceController]):
        fail(loops, "list", CONFIG_MAP, error)
        terminate_namespace(loops, "kubernetes", "a.test/b")
        await loops.settle()
        assert ("kubernetes" not in loops.api.one(NAMESPACE, "default")["spec"]["finalizers"]) is is_finalized


async def test_leftovers_beyond_one_page_are_counted_in_the_cache(loops):
    async def list_one(resource, namespace=None, **options):
        found = await whole(resource, namespace)
        is_cut = options.get("limit") and namespace and found.items
        return ObjectList(found.items[:1], found.resource_version, "more") if is_cut else found

    whole, loops.api.list, loops.api.kinds = loops.api.list, list_one, [CONFIG_MAP, NAMESPACE]
    async with loops.started([DiscoveryController, NamespaceController]):
        for name in "abc":
            put(loops, CONFIG_MAP, name, {"finalizers": ["a.test/b"]})
        terminate_namespace(loops, "kubernetes")
        await loops.settle(20)
        remaining = condition_of(loops.api.one(NAMESPACE, "default"), "NamespaceContentRemaining")
        assert remaining["message"] == "Some resources are remaining: configmaps. has 3 resource instances"


@pytest.mark.parametrize(
    ("error", "ending", "reason"),
    [
        (Conflict("written since"), "Succeeded", "MigrationSucceeded"),
        (NotFound("gone"), "Succeeded", "MigrationSucceeded"),
        (Forbidden("no"), "Failed", "MigrationFailed"),
        (InternalError("injected"), "Running", "MigrationRunning"),
    ],
)
async def test_error_of_one_object_decides_how_its_migration_ends(loops, monkeypatch, error, ending, reason):
    def read_crd():
        crd = loops.api.one(CUSTOM_RESOURCE_DEFINITION, "deployments.apps")
        return condition_of(crd, "StorageMigrating")["reason"], crd["status"].get("storedVersions")

    monkeypatch.setattr(permissions, "roles", permissions.cache(permissions.roles.__wrapped__))
    with using(read_features(entries=["StorageVersionMigrator=true"])):
        migrations, loops.api.kinds = served(STORAGE_VERSION_MIGRATION), [DEPLOYMENT]
        async with loops.started([DiscoveryController, StorageVersionMigrator]):
            spec = {"group": "apps", "versions": [{"name": "v1", "storage": True}, {"name": "v2"}]}
            put(loops, CUSTOM_RESOURCE_DEFINITION, "deployments.apps", spec=spec)
            put(loops, DEPLOYMENT, "a", spec={})
            fail(loops, "patch", DEPLOYMENT, error)
            put(loops, migrations, "m", spec={"resource": {"group": "apps", "resource": "deployments"}})
            await loops.settle()
            conditions = loops.api.one(migrations, "m")["status"]["conditions"]
            assert [each["type"] for each in conditions if each["status"] == "True"] == [ending]
            assert read_crd() == (reason, ["v1"] if ending == "Succeeded" else None)
            loops.api.remove(migrations, "m")
            await loops.settle()
            assert read_crd()[0] == ("MigrationFailed" if ending == "Running" else reason)


async def test_options_of_a_node_are_applied_once(loops):
    settings = Settings(control_plane_nodes=("n1",), node_options={"n1": ({"a": "b"}, [])}.get)
    async with loops.started([NodeRoleController], settings):
        put(loops, NODE, "n1", spec={})
        await loops.settle()
        assert loops.api.one(NODE, "n1")["metadata"]["labels"] == {
            "a": "b",
            "node-role.kubernetes.io/control-plane": "",
        }
        edited = loops.api.edit(NODE, "n1", lambda node: node["metadata"].pop("labels"))
        await loops.settle()
        assert loops.api.all(NODE) == [edited]


@pytest.mark.parametrize(("limit", "annotations"), [(2, None), (1, {legacy.OVER_CAPACITY: "truncated"})])
def test_endpoints_beyond_the_limit_keep_the_ready_addresses(monkeypatch, limit, annotations):
    monkeypatch.setattr(legacy, "ADDRESSES_MAX", limit)
    pods = [
        {
            "metadata": {"name": ip},
            "spec": {},
            "status": {"podIP": ip, "conditions": [{"type": "Ready", "status": ready}]},
        }
        for ip, ready in (("10.0.0.1", "False"), ("10.0.0.2", "True"))
    ]
    service = {"metadata": {"name": "web"}, "spec": {"ports": [{"port": 80}]}}
    made = legacy.make_endpoints(service, summarize(legacy.Addresses(service), pods), None)
    assert made["metadata"].get("annotations") == annotations
    assert made["subsets"][0].keys() - {"ports"} == {"addresses", *["notReadyAddresses"][: limit - 1]}


def put_job(loops, name):
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"restartPolicy": "Never", "containers": []}}
    spec = {"completions": 1, "parallelism": 1, "selector": {"matchLabels": {"a": "b"}}, "template": template}
    put(loops, JOB, name, spec=spec)


async def test_only_the_suspension_itself_clears_the_start_time_of_a_job(loops):
    async with loops.started([JobController]):
        put_job(loops, "j")
        await loops.settle()
        started = loops.api.one(JOB, "j")["status"]["startTime"]
        await loops.api.patch(JOB, "j", {"spec": {"suspend": True}}, "default")
        await loops.settle(100)
        assert "startTime" not in loops.api.one(JOB, "j")["status"]
        loops.api.edit(JOB, "j", lambda job: job["status"].update(startTime=started))
        await loops.settle(100)
        assert loops.api.one(JOB, "j")["status"]["startTime"] == started


async def test_a_pod_that_is_deleted_while_its_job_is_suspended_is_released_uncounted(loops):
    async with loops.started([JobController]):
        put_job(loops, "j")
        await loops.settle()
        [pod] = loops.api.all(POD)
        loops.api.hold(POD)
        await loops.api.delete(POD, pod["metadata"]["name"], "default")
        await loops.api.patch(JOB, "j", {"spec": {"suspend": True}}, "default")
        await loops.settle()
        loops.api.release(POD)
        await loops.settle(100)
        assert not loops.api.all(POD)
        assert not loops.api.one(JOB, "j")["status"].get("failed")
