"""`why` leads from an add-on's symptom to the component that causes it."""

import pytest

from tests.why.catalogue.manifests import app, doc, service
from tests.why.snapshots import EARLIER, NOW, ask, conditions, custom, pod

WATCH = "{apiGroups: [example.com], resources: [databases], verbs: [watch]}"
WRITE = "{apiGroups: [example.com], resources: ['*/status'], verbs: [patch]}"


def explain(objects, name):
    return ask(objects, name).result


def component(name, account, *rules, is_ready=True):
    """A Deployment with a role, whose pod logs an error."""
    reference = f"roleRef: {{kind: Role, name: {name}}}, subjects: [{{kind: ServiceAccount, name: {account}}}]"
    deployment = app(f"command: [/bin/{name}-program]", f"serviceAccountName: {account}", "replicas: 1", name)
    counts = dict.fromkeys(("readyReplicas", "availableReplicas"), int(is_ready))
    deployment["status"] = {"replicas": 1, "updatedReplicas": 1, "observedGeneration": 1, **counts}
    deployment["status"] |= conditions("Available=True", "Progressing=True=NewReplicaSetAvailable")
    replica_set = app(spec="replicas: 1", name=name, kind="ReplicaSet") | {"status": {"replicas": 1, **counts}}
    own = pod(name, log="ERROR the queue has no address\n" * 9, exit_code=None if is_ready else 1)
    for child, owner in ((replica_set, deployment), (own, replica_set)):
        identity = {"apiVersion": "apps/v1", "kind": owner["kind"], "name": name}
        uid = f"{owner['kind']} default/{name}"
        child["metadata"] |= {"labels": {"app": name}, "ownerReferences": [identity | {"uid": uid, "controller": True}]}
    role = doc("Role", name, f"rules: [{', '.join(rules)}]")
    return [deployment, replica_set, own, role, doc("RoleBinding", name, reference)]


def followed(objects, manager=""):
    database = custom("Database.example.com", "main", "Ready=False")
    database["metadata"]["namespace"] = "default"
    database["metadata"]["managedFields"] = [{"manager": manager, "fieldsV1": {"f:status": {}}}]
    return [child.name for child in explain([database, *objects], "database/main").children]


@pytest.mark.parametrize(
    ("admission", "operator", "manager", "wanted"),
    [
        (("a", WATCH), ("b", WATCH, WRITE), "", ["operator"]),
        (("a", WATCH), ("a", WATCH, WRITE), "operator-program", ["operator"]),
        (("a", WATCH), ("b", WATCH), "operator", ["operator"]),
        (("a", WATCH), ("b", WATCH), "unknown", ["admission", "operator"]),
    ],
)
def test_a_custom_resource_leads_to_the_writer_of_its_status(admission, operator, manager, wanted):
    assert followed([*component("admission", *admission), *component("operator", *operator)], manager) == wanted


@pytest.mark.parametrize(("name", "wanted"), [("operator", ["operator"]), ("view", [])])
def test_an_aggregated_role_makes_an_operator_unless_it_is_built_in(name, wanted):
    *workload, role, binding = component(name, "a", WATCH, is_ready=False)
    role |= {"kind": "ClusterRole", "aggregationRule": {"clusterRoleSelectors": [{"matchLabels": {"a": "b"}}]}}
    binding["roleRef"]["kind"] = "ClusterRole"
    assert followed([*workload, role, binding]) == wanted


def test_another_watcher_comes_after_the_writer_if_it_is_not_ready():
    objects = [*component("admission", "a", WATCH, is_ready=False), *component("operator", "b", WATCH, WRITE)]
    assert followed(objects) == ["operator", "admission"]


@pytest.mark.parametrize(
    ("condition", "causes"),
    [
        ({"type": "ComparisonError"}, ["its condition ComparisonError is True: no such path"]),
        ({"type": "ComparisonError", "status": "False"}, []),
        ({"type": "OrphanedResourceWarning"}, []),
    ],
)
def test_a_condition_without_a_status_holds(condition, causes):
    database = custom("Database.example.com", "main")
    database["status"] = {"conditions": [condition | {"message": "no such path"}]}
    assert [each.message for each in explain([database], "database/main").root_causes()] == causes


@pytest.mark.parametrize(
    ("status", "causes"),
    [
        ({"byPod": [{"id": "a", "errors": [{"message": "no such rule"}]}]}, ["its byPod.errors is set: no such rule"]),
        ({"errors": ["no such rule"]}, ["its errors is set: no such rule"]),
        ({"byPod": [{"id": "a", "errors": []}], "errors": 0}, []),
        ({"history": [{"errors": ["no such rule"]}]}, []),
    ],
)
def test_a_list_of_errors_is_a_cause_unless_it_is_empty_or_past(status, causes):
    database = custom("Database.example.com", "main") | {"status": status}
    assert [each.message for each in explain([database], "database/main").root_causes()] == causes


@pytest.mark.parametrize("others", [[], component("operator", "a", WATCH, WRITE)])
def test_a_stuck_deletion_quotes_what_the_controller_has_reported_since(others):
    database = custom("Database.example.com", "main")
    database["metadata"] |= {"namespace": "default", "deletionTimestamp": NOW, "finalizers": ["example.com/cleanup"]}
    database["status"]["conditions"] = [
        {"type": "Ready", "status": "True", "message": "serving", "lastTransitionTime": EARLIER},
        {"type": "DeletionError", "message": "no such bucket", "lastTransitionTime": NOW},
    ]
    (cause,) = explain([database, *others], "database/main").causes
    assert [(each.source, each.text) for each in cause.evidence] == [("condition DeletionError", "no such bucket")]


@pytest.mark.parametrize(
    ("labels", "reason"), [({"kueue.x-k8s.io/queue-name": "night"}, "Queued"), ({"app": "night"}, "Suspended")]
)
def test_a_job_in_a_queue_is_not_to_be_resumed_by_its_user(labels, reason):
    job = app(kind="Job", spec="suspend: true") | {"status": {"ready": 0}}
    job["metadata"]["labels"] = labels
    assert [each.reason for each in explain([job], "job/web").causes] == [reason]


def controlled_by(owner, child):
    owner["metadata"] |= {"namespace": "default", "uid": owner["metadata"]["name"]}
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"]}
    child["metadata"] |= {"namespace": "default"}
    child["metadata"]["ownerReferences"] = [reference | {"uid": owner["metadata"]["uid"], "controller": True}]
    return child


@pytest.mark.parametrize(
    ("condition", "is_operator_down", "wanted"),
    [
        ("Ready=False", False, ["main", "shard", "server"]),
        ("Ready=False", True, ["main", "operator", "operator", "operator", "shard", "server"]),
        ("Ready=True", True, ["main", "operator", "operator", "operator"]),
    ],
)
def test_a_failing_custom_resource_leads_through_its_parts(condition, is_operator_down, wanted):
    database = custom("Database.example.com", "main", condition)
    shard = controlled_by(database, custom("Shard.example.com", "shard", "Ready=False"))
    server = controlled_by(shard, pod("server", log="sh: server: not found\n", exit_code=127))
    unrelated = custom("Shard.example.com", "unrelated", "Ready=False")
    unrelated["metadata"]["namespace"] = "default"
    watch_all = "{apiGroups: [example.com], resources: ['*'], verbs: [watch]}"
    operator = component("operator", "a", watch_all, is_ready=False) if is_operator_down else []
    found = explain([database, shard, server, unrelated, *operator], "database/main")
    assert [each.name for each in found.walk()] == wanted


def failing_api(group, name):
    spec = f"spec: {{group: {group}, version: v1, service: {{namespace: default, name: {name}, port: 80}}}}"
    api = doc("APIService", f"v1.{group}", spec) | {"status": conditions("Available=False=MissingEndpoints")}
    return [api, service(name=name), pod(name, log="panic: no certificate\n", exit_code=2)]


APIS = [*failing_api("metrics.k8s.io", "metrics"), *failing_api("example.com", "other")]


def pods_in(found):
    return {each.name for each in found.walk() if each.kind == "Pod"}


def test_a_namespace_that_cannot_be_deleted_leads_to_the_pods_of_the_failing_apis():
    namespace = doc("Namespace", "old", "spec: {}", "deletionTimestamp: '2026-01-01T00:00:00Z'")
    namespace["status"] = conditions("NamespaceDeletionDiscoveryFailure=True=DiscoveryFailed")
    assert pods_in(explain([namespace, *APIS], "namespace/old")) == {"metrics", "other"}


def test_an_autoscaler_leads_only_to_the_api_of_its_metrics():
    metric = "{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}"
    spec = f"spec: {{maxReplicas: 2, scaleTargetRef: {{kind: Deployment, name: web}}, metrics: [{metric}]}}"
    assert pods_in(explain([doc("HorizontalPodAutoscaler", "web", spec), *APIS], "hpa/web")) == {"metrics"}


@pytest.mark.parametrize(
    ("metadata", "case"),
    [
        ("annotations: {kwok.x-k8s.io/node: fake}", "not_adopted"),
        ("annotations: {kwok.x-k8s.io/node: fake}, labels: {kajitori.dev/simulated: 'true'}", "not_ready"),
        ("", "not_ready"),
    ],
)
def test_a_node_that_nobody_has_adopted_names_the_option(metadata, case):
    (cause,) = explain([doc("Node", "new", "spec: {}", metadata)], "node/new").causes
    assert (cause.case, "kajitori restart --adopt-nodes" in cause.fix) == (case, case == "not_adopted")


def test_the_operator_is_examined_however_many_owned_objects_fail():
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": "main", "uid": "Database default/main"}
    services = [doc("Service", f"db-{n}", "spec: {selector: {app: db}, ports: [{port: 5432}]}") for n in range(7)]
    for each in services:
        each["metadata"]["ownerReferences"] = [owner]
    names = followed([*services, *component("operator", "a", WATCH, WRITE, is_ready=False)])
    assert names == ["db-0", "db-1", "db-2", "db-3", "db-4", "operator"]
