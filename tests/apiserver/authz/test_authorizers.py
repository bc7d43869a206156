import asyncio
import timeit
from typing import Any

import pytest

from kajitori.api.kinds import core, networking, rbac
from kajitori.api.objects import local_path
from kajitori.api.registry import Registry
from kajitori.apiserver.authz.aggregation import Aggregator
from kajitori.apiserver.authz.ingress import IngressAuthorizer
from kajitori.apiserver.authz.node import NodeAuthorizer
from kajitori.apiserver.authz.node_graph import NodeGraph
from kajitori.apiserver.authz.rbac import RbacAuthorizer
from kajitori.apiserver.authz.rules import Rule, uncovered
from kajitori.apiserver.authz.union import PrivilegedGroup, UnionAuthorizer
from kajitori.apiserver.bootstrap.policy import node_rules
from kajitori.apiserver.requests.interfaces import Attributes, User, Verdict
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects

JANE = User("jane", ("dev", "system:authenticated"))
NODE = User("system:node:n1", ("system:nodes", "system:authenticated"))


def role(name: str, namespace: str = "", **rule: list[str]) -> dict[str, Any]:
    meta = {"name": name, "namespace": namespace} if namespace else {"name": name}
    return {"metadata": meta, "rules": [{"verbs": ["get"], "apiGroups": [""], **rule}]}


def binding(name: str, kind: str, role_name: str, subject: dict[str, str], namespace: str = "") -> dict[str, Any]:
    meta = {"name": name, "namespace": namespace} if namespace else {"name": name}
    return {"metadata": meta, "roleRef": {"kind": kind, "name": role_name}, "subjects": [subject]}


def pods(user: User = JANE, verb: str = "get", namespace: str = "default", **more: str) -> Attributes:
    return Attributes(user, verb, resource="pods", version="v1", namespace=namespace, **more)


def test_role_binding_applies_only_in_its_namespace() -> None:
    objects = FakeObjects()
    objects.put(rbac.CLUSTER_ROLE, role("reader", resources=["pods"]))
    objects.put(rbac.ROLE_BINDING, binding("b", "ClusterRole", "reader", {"kind": "Group", "name": "dev"}, "default"))
    authorizer = RbacAuthorizer(objects)
    verdict, reason = authorizer.authorize(pods())
    assert verdict is Verdict.ALLOW
    assert reason == 'RBAC: allowed by RoleBinding "b/default" of ClusterRole "reader" to Group "dev"'
    assert authorizer.authorize(pods(namespace="other"))[0] is Verdict.NO_OPINION
    assert authorizer.authorize(pods(namespace=""))[0] is Verdict.NO_OPINION
    assert authorizer.authorize(pods(verb="list"))[0] is Verdict.NO_OPINION
    assert authorizer.authorize(pods(subresource="log"))[0] is Verdict.NO_OPINION


def test_one_cached_decision_serves_all_names_and_keeps_them_apart() -> None:
    objects = FakeObjects()
    for name, rule in (("a", {"resourceNames": ["a"]}), ("b", {"resourceNames": ["a", "b"]})):
        objects.put(rbac.CLUSTER_ROLE, role(name, resources=["pods"], **rule))
        objects.put(rbac.CLUSTER_ROLE_BINDING, binding(name, "ClusterRole", name, {"kind": "Group", "name": "dev"}))
    authorizer = RbacAuthorizer(objects)
    responses = [authorizer.authorize(pods(name=name, path=f"/{name}")) for name in ("a", "c", "b", "", "a")]
    assert [verdict is Verdict.ALLOW for verdict, _ in responses] == [True, False, True, False, True]
    assert [reason.split('"')[1] for _, reason in responses if reason] == ["a", "b", "a"]
    assert len(authorizer._remembered) == 1


async def test_rbac_changes_apply_immediately() -> None:
    objects = FakeObjects()
    authorizer = RbacAuthorizer(objects)
    subject = {"kind": "ServiceAccount", "name": "app", "namespace": "default"}
    user = User("system:serviceaccount:default:app", ("system:authenticated",))
    objects.put(rbac.CLUSTER_ROLE_BINDING, binding("b", "ClusterRole", "reader", subject))
    verdict, reason = authorizer.authorize(pods(user))
    assert (verdict, reason) == (
        Verdict.NO_OPINION,
        'RBAC: clusterrole.rbac.authorization.k8s.io "reader" not found',
    )
    objects.put(rbac.CLUSTER_ROLE, role("reader", resources=["*"]))
    assert authorizer.authorize(pods(user, subresource="log"))[0] is Verdict.ALLOW
    await objects.delete(rbac.CLUSTER_ROLE_BINDING, "b")
    assert authorizer.authorize(pods(user))[0] is Verdict.NO_OPINION


def test_names_subresources_and_paths() -> None:
    rule = Rule.of({"verbs": ["get"], "apiGroups": [""], "resources": ["*/log"], "resourceNames": ["a"]})
    assert rule.allows(pods(name="a", subresource="log"))
    assert not rule.allows(pods(name="b", subresource="log"))
    assert not rule.allows(pods(name="a"))
    paths = Rule.of({"verbs": ["get"], "nonResourceURLs": ["/healthz/*", "/version"]})
    assert paths.allows(Attributes(JANE, "get", path="/healthz/etcd"))
    assert not paths.allows(Attributes(JANE, "get", path="/metrics"))


def test_superusers_need_no_role() -> None:
    union = UnionAuthorizer([PrivilegedGroup(), RbacAuthorizer(FakeObjects())])
    assert union.authorize(pods(User("a", ("system:masters",))))[0] is Verdict.ALLOW
    assert union.authorize(pods())[0] is Verdict.NO_OPINION


def test_repeated_check_is_fast_with_many_roles() -> None:
    objects = FakeObjects()
    for number in range(500):
        objects.put(rbac.CLUSTER_ROLE, role(f"r{number}", resources=["pods"]))
        subject = {"kind": "User", "name": f"u{number}"}
        objects.put(rbac.CLUSTER_ROLE_BINDING, binding(f"b{number}", "ClusterRole", f"r{number}", subject))
    authorizer = RbacAuthorizer(objects)
    asked = pods(User("u7"))
    assert timeit.timeit(lambda: authorizer.authorize(asked), number=1000) < 0.1


def test_uncovered_returns_the_permissions_that_no_rule_grants() -> None:
    owned = [Rule.of({"verbs": ["get", "list"], "apiGroups": [""], "resources": ["*"]})]
    wanted = [Rule.of({"verbs": ["get", "delete"], "apiGroups": ["", "apps"], "resources": ["pods"]})]
    missing = uncovered(owned, wanted)
    assert {(next(iter(m.verbs)), next(iter(m.groups))) for m in missing} == {
        ("delete", ""),
        ("delete", "apps"),
        ("get", "apps"),
    }
    narrow = [Rule.of({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "resourceNames": ["x"]})]
    assert uncovered(narrow, wanted)


async def test_aggregated_roles_follow_their_source_roles() -> None:
    objects = FakeObjects()
    selector = {"matchLabels": {"to-all": "true"}}
    everything = {"metadata": {"name": "all"}, "aggregationRule": {"clusterRoleSelectors": [selector]}}
    objects.put(rbac.CLUSTER_ROLE, everything)

    clock = VirtualClock()
    task = asyncio.ensure_future(Aggregator(objects, clock).run())
    await clock.settle()
    part = role("part", resources=["pods"])
    part["metadata"]["labels"] = {"to-all": "true"}
    objects.put(rbac.CLUSTER_ROLE, part)
    await clock.settle()
    task.cancel()
    found = objects.cached(rbac.CLUSTER_ROLE, "all")
    assert found is not None
    assert found["rules"] == [{"verbs": ["get"], "apiGroups": [""], "resources": ["pods"]}]


@pytest.mark.parametrize("names", ["ab", "abc", "cba"])
async def test_roles_in_a_cycle_get_only_the_rules_of_plain_roles(names: str) -> None:
    objects = FakeObjects()
    plain = role("plain", resources=["pods"])
    plain["metadata"]["labels"] = {"part-of": "a"}
    objects.put(rbac.CLUSTER_ROLE, plain)
    for position, name in enumerate(names):
        selectors = [{"matchLabels": {"part-of": name}}]
        made = role(name, resources=[name])
        made["metadata"]["labels"] = {"part-of": names[position - 1]}
        objects.put(rbac.CLUSTER_ROLE, {**made, "aggregationRule": {"clusterRoleSelectors": selectors}})
    for _ in range(2):
        await Aggregator(objects, VirtualClock()).settle()
    assert objects.writes == len(names)
    assert all(each["rules"] == plain["rules"] for each in objects.cached_list(rbac.CLUSTER_ROLE))


def node_world() -> tuple[FakeObjects, NodeAuthorizer]:
    objects = FakeObjects()
    return objects, NodeAuthorizer(NodeGraph(objects), node_rules())


def pod_using(name: str, node: str) -> dict[str, Any]:
    return {
        "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "nodeName": node,
            "serviceAccountName": "app",
            "containers": [{"name": "c", "envFrom": [{"secretRef": {"name": "env"}}]}],
            "volumes": [
                {"name": "s", "secret": {"secretName": "files"}},
                {"name": "p", "projected": {"sources": [{"configMap": {"name": "kube-root-ca.crt"}}]}},
                {"name": "d", "persistentVolumeClaim": {"claimName": "data"}},
            ],
        },
    }


async def test_node_reads_objects_that_its_pods_reference_while_they_exist() -> None:
    objects, authorizer = node_world()

    def may(resource: str, name: str, verb: str = "get", **more: str) -> bool:
        asked = Attributes(NODE, verb, resource=resource, version="v1", namespace="default", name=name, **more)
        return authorizer.authorize(asked)[0] is Verdict.ALLOW

    assert not may("secrets", "env")
    objects.put(core.POD, pod_using("p", "n1"))
    assert may("secrets", "env")
    assert may("secrets", "files")
    assert may("configmaps", "kube-root-ca.crt")
    assert may("configmaps", "", "watch", field_selector="metadata.name=kube-root-ca.crt")
    assert may("persistentvolumeclaims", "data")
    assert may("serviceaccounts", "app", "create", subresource="token")
    assert not may("secrets", "other")
    assert not may("secrets", "", "list")
    volume = {
        "metadata": {"name": "pv-1"},
        "spec": {"claimRef": {"namespace": "default", "name": "data"}},
    }
    objects.put(core.PERSISTENT_VOLUME, volume)
    asked = Attributes(NODE, "get", resource="persistentvolumes", version="v1", name="pv-1")
    assert authorizer.authorize(asked)[0] is Verdict.ALLOW
    await objects.delete(core.POD, "p", "default")
    assert not may("secrets", "env")


def test_a_node_patches_a_local_path_volume_only_when_it_awaits_its_clean_up() -> None:
    objects, authorizer = node_world()

    def volume(node: str, **metadata: Any) -> dict[str, Any]:
        annotations = {
            local_path.PROVISIONED_BY_ANNOTATION: local_path.PROVISIONER,
            local_path.NODE_ANNOTATION: node,
        }
        finalizers = [local_path.CLEANUP_FINALIZER]
        described = {"name": "pv-1", "annotations": annotations, "finalizers": finalizers, **metadata}
        return {"metadata": described, "spec": {}}

    def may(verb: str = "patch", **more: str) -> bool:
        asked = Attributes(NODE, verb, resource="persistentvolumes", version="v1", name="pv-1", **more)
        return authorizer.authorize(asked)[0] is Verdict.ALLOW

    objects.put(core.PERSISTENT_VOLUME, volume("n1"))
    assert not may()
    deleted = {"deletionTimestamp": "2027-01-15T08:00:00Z"}
    objects.put(core.PERSISTENT_VOLUME, volume("n2", **deleted))
    assert not may()
    objects.put(core.PERSISTENT_VOLUME, volume("n1", **deleted))
    assert may()
    assert not may("update")
    assert not may(subresource="status")
    objects.put(core.PERSISTENT_VOLUME, volume("n1", finalizers=[], **deleted))
    assert not may()


def test_a_node_keeps_its_own_node_lease_and_pods() -> None:
    objects, authorizer = node_world()
    objects.put(core.POD, pod_using("elsewhere", "n2"))

    def respond(verb: str, resource: str, group: str = "", **more: str) -> tuple[Verdict, str]:
        return authorizer.authorize(Attributes(NODE, verb, group, "v1", resource, **more))

    assert respond("get", "nodes", name="n1")[0] is Verdict.ALLOW
    assert respond("get", "nodes", name="n2")[0] is Verdict.NO_OPINION
    assert respond("patch", "nodes", subresource="status", name="n1")[0] is Verdict.ALLOW
    assert respond("watch", "pods", field_selector="spec.nodeName=n1")[0] is Verdict.ALLOW
    assert respond("watch", "pods")[0] is Verdict.NO_OPINION
    assert respond("get", "pods", namespace="default", name="elsewhere")[0] is Verdict.NO_OPINION
    lease = {"group": "coordination.k8s.io", "namespace": "kube-node-lease"}
    assert respond("update", "leases", name="n1", **lease)[0] is Verdict.ALLOW
    assert respond("update", "leases", name="n2", **lease)[0] is Verdict.NO_OPINION
    assert respond("list", "services")[0] is Verdict.ALLOW
    reason = respond("get", "secrets", namespace="default", name="x")[1]
    assert reason == "no relationship found between node 'n1' and this object"


async def test_ingress_controller_reads_tls_secrets_and_referenced_objects() -> None:
    objects = FakeObjects()
    authorizer = IngressAuthorizer(objects, Registry())

    def may(name: str = "", verb: str = "get", selector: str = "", user: str = "system:kajitori:ingress") -> bool:
        asked = Attributes(User(user), verb, "", "v1", "secrets", namespace="a", name=name, field_selector=selector)
        return authorizer.authorize(asked)[0] is Verdict.ALLOW

    assert may(verb="watch", selector="type=kubernetes.io/tls")
    assert not may(verb="list")
    assert not may("site")
    annotations = {
        "kubernetes.io/ingress.class": "web",
        "nginx.ingress.kubernetes.io/auth-secret": "a/passwords",
        "example.com/not-a-secret": "other",
    }
    metadata = {"name": "i", "namespace": "a", "annotations": annotations}
    ingress = objects.put(networking.INGRESS, {"metadata": metadata, "spec": {"tls": [{"secretName": "site"}]}})
    assert not may("site") and not may("passwords"), "nobody serves the class"
    objects.put(networking.INGRESS_CLASS, {"metadata": {"name": "web"}, "spec": {"controller": "kajitori.io/ingress"}})
    assert may("site") and may("passwords", "watch")
    assert not may("site", "delete") and not may("site", user="jane") and not may("other")
    objects.put(networking.INGRESS, {**ingress, "spec": {}})
    assert not may("site") and may("passwords")
    await objects.delete(networking.INGRESS, "i", "a")
    assert not may("passwords")
