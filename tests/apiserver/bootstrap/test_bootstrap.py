import asyncio
import random
from dataclasses import replace

import pytest

from kajitori.api.kinds import core, flowcontrol, networking, rbac, storage
from kajitori.api.objects import local_path
from kajitori.apiserver.authz.rbac import RbacAuthorizer
from kajitori.apiserver.bootstrap.apply import bootstrap
from kajitori.apiserver.bootstrap.cluster import ClusterFacts
from kajitori.apiserver.bootstrap.policy import RETIRED
from kajitori.apiserver.requests.interfaces import Attributes, User, Verdict
from kajitori.apiserver.services.cluster_ips import ClusterIps
from tools.harness.fakes.objects import FakeObjects

TRUSTED = {"client-ca-file": "CA"}
FACTS = ClusterFacts("10.89.0.1", 6443, "10.96.0.1", ("10.96.0.0/16",), ("10.96.0.10",), TRUSTED)


def started() -> FakeObjects:
    objects = FakeObjects()
    asyncio.run(bootstrap(objects, FACTS))
    return objects


def test_second_start_writes_nothing() -> None:
    objects = started()
    before = objects.writes
    asyncio.run(bootstrap(objects, FACTS))
    assert objects.writes == before
    assert before > 150


def test_initial_objects_exist_after_bootstrap() -> None:
    objects = started()
    assert [n["metadata"]["name"] for n in objects.cached_list(core.NAMESPACE)] == [
        "default",
        "kube-node-lease",
        "kube-public",
        "kube-system",
    ]
    admin = objects.cached(rbac.CLUSTER_ROLE, "admin")
    assert admin is not None
    verbs = [rule["verbs"] for rule in admin["rules"] if "deployments" in rule.get("resources", ())]
    assert any("create" in v for v in verbs)
    assert any("get" in v for v in verbs)
    levels = list(objects.cached_list(flowcontrol.PRIORITY_LEVEL_CONFIGURATION))
    assert len(levels) == 8
    assert len(list(objects.cached_list(flowcontrol.FLOW_SCHEMA))) == 11
    (storage_class,) = objects.cached_list(storage.STORAGE_CLASS)
    assert storage_class["metadata"]["name"] == "standard"


def test_dns_has_an_ip_in_each_family_and_the_api_one_in_the_primary() -> None:
    objects = FakeObjects()
    cidrs, dns_ips = ("fd00:10:96::/112", "10.96.0.0/16"), ("fd00:10:96::a", "10.96.0.10")
    asyncio.run(bootstrap(objects, replace(FACTS, service_ip="fd00:10:96::1", service_cidrs=cidrs, dns_ips=dns_ips)))
    dns, api = (objects.cached(core.SERVICE, *key) for key in (("kube-dns", "kube-system"), ("kubernetes", "default")))
    assert dns and (dns["spec"]["clusterIPs"], dns["spec"]["ipFamilies"]) == (list(dns_ips), ["IPv6", "IPv4"])
    assert api and (api["spec"]["clusterIPs"], api["spec"]["ipFamilies"]) == (["fd00:10:96::1"], ["IPv6"])
    ranges = objects.cached(networking.SERVICE_CIDR, "kubernetes")
    assert ranges and ranges["spec"]["cidrs"] == list(cidrs)


def test_dns_has_the_annotations_by_which_prometheus_finds_it() -> None:
    asyncio.run(bootstrap(objects := FakeObjects(), FACTS))
    dns = objects.cached(core.SERVICE, "kube-dns", "kube-system")
    assert dns and dns["metadata"]["annotations"] == {"prometheus.io/port": "9153", "prometheus.io/scrape": "true"}


def test_existing_default_class_prevents_a_second_default() -> None:
    objects = FakeObjects()
    objects.put(storage.STORAGE_CLASS, local_path.storage_class("local-path", is_default=True))
    asyncio.run(bootstrap(objects, FACTS))
    assert [found["metadata"]["name"] for found in objects.cached_list(storage.STORAGE_CLASS)] == ["local-path"]


def test_classes_are_default_only_if_their_controller_is_enabled() -> None:
    objects = FakeObjects()
    asyncio.run(bootstrap(objects, replace(FACTS, has_ingress=False, has_volumes=False)))
    assert list(objects.cached_list(storage.STORAGE_CLASS)) == []
    assert list(objects.cached_list(networking.INGRESS_CLASS)) == []
    asyncio.run(bootstrap(objects, FACTS))
    assert objects.cached(networking.INGRESS_CLASS, "kajitori") is not None


def test_user_additions_are_kept_and_missing_defaults_restored() -> None:
    objects = started()
    extra = {"verbs": ["get"], "apiGroups": ["example.com"], "resources": ["widgets"]}

    def spoil(role: dict[str, object]) -> dict[str, object]:
        return {**role, "rules": [extra]}

    asyncio.run(objects.update(rbac.CLUSTER_ROLE, "system:discovery", "", spoil))
    asyncio.run(bootstrap(objects, FACTS))
    role = objects.cached(rbac.CLUSTER_ROLE, "system:discovery")
    assert role is not None
    assert extra in role["rules"]
    assert any("/version" in rule.get("nonResourceURLs", ()) for rule in role["rules"])


@pytest.mark.parametrize(("autoupdate", "stays"), [("true", False), ("false", True)])
def test_retired_default_is_deleted_unless_autoupdate_is_off(autoupdate: str, stays: bool) -> None:
    objects = FakeObjects()
    resource, name = RETIRED[0]
    annotations = {"rbac.authorization.kubernetes.io/autoupdate": autoupdate}
    objects.put(resource, {"metadata": {"name": name, "annotations": annotations}})
    asyncio.run(bootstrap(objects, FACTS))
    assert (objects.cached(resource, name) is not None) == stays


def test_admin_binding_is_created_once_and_not_restored_after_removal() -> None:
    objects, facts = FakeObjects(), replace(FACTS, administrators="administrators")
    asked = Attributes(User("admin", ("administrators",)), "delete", "", "v1", "secrets")
    asyncio.run(bootstrap(objects, facts))
    assert RbacAuthorizer(objects).authorize(asked)[0] is Verdict.ALLOW
    asyncio.run(objects.delete(rbac.CLUSTER_ROLE_BINDING, "administrators"))
    asyncio.run(bootstrap(objects, facts))
    assert RbacAuthorizer(objects).authorize(asked)[0] is Verdict.NO_OPINION


def test_the_servers_new_address_is_published() -> None:
    objects = started()
    moved = ClusterFacts("10.89.0.7", 7443, "10.96.0.1", ("10.96.0.0/16",), ("10.96.0.10",), TRUSTED)
    asyncio.run(bootstrap(objects, moved))
    endpoints = objects.cached(core.ENDPOINTS, "kubernetes", "default")
    assert endpoints is not None
    assert endpoints["subsets"][0]["addresses"] == [{"ip": "10.89.0.7"}]
    service = objects.cached(core.SERVICE, "kubernetes", "default")
    assert service is not None
    assert service["spec"]["ports"][0]["targetPort"] == 7443


def test_identities_have_least_privilege() -> None:
    authorizer = RbacAuthorizer(started())

    def may(user: str, verb: str, resource: str, group: str = "", subresource: str = "") -> bool:
        asked = Attributes(
            User(user, ("system:authenticated",)),
            verb,
            group,
            "v1",
            resource,
            subresource,
            namespace="default",
            name="x",
        )
        return authorizer.authorize(asked)[0] is Verdict.ALLOW

    assert may("system:kajitori:dns", "watch", "services")
    assert not may("system:kajitori:dns", "get", "secrets")
    assert not may("system:kajitori:ingress", "list", "secrets")
    assert may("system:kajitori:ingress", "patch", "ingresses", "networking.k8s.io", "status")
    manager, loop = "system:kube-controller-manager", "system:serviceaccount:kube-system:{}".format
    assert may(manager, "watch", "widgets", "example.com") and may(manager, "create", "serviceaccounts", "", "token")
    assert not may(manager, "create", "pods") and not may(manager, "delete", "widgets", "example.com")
    assert not may(manager, "escalate", "clusterroles", "rbac.authorization.k8s.io")
    assert may(loop("replicaset-controller"), "create", "pods") and not may(
        loop("replicaset-controller"), "get", "secrets"
    )
    assert may(loop("local-path-provisioner"), "create", "persistentvolumes")
    assert may(loop("generic-garbage-collector"), "delete", "widgets", "example.com")
    assert may("system:kube-scheduler", "create", "pods", "", "binding")
    assert may("system:kube-proxy", "watch", "endpointslices", "discovery.k8s.io")
    assert not may("jane", "list", "pods")


@pytest.mark.parametrize("cidrs", [("10.96.0.0/16", "fd00::/112"), ("10.97.0.0/29",)])
def test_a_start_with_other_ranges_only_adds_a_second_family(cidrs) -> None:
    objects = started()
    ips = ClusterIps(objects, cidrs, random.Random(0))
    asyncio.run(bootstrap(objects, replace(FACTS, service_cidrs=cidrs, service_ip=cidrs[0].replace(".0/", ".1/")[:-3])))
    expected = list(cidrs if len(cidrs) == 2 else FACTS.service_cidrs)
    assert objects.cached(networking.SERVICE_CIDR, "kubernetes")["spec"]["cidrs"] == expected
    assert [labels["cidr"] for labels, _ in ips.counts(True)] == expected
    assert objects.cached(core.SERVICE, "kubernetes", "default")["spec"]["clusterIP"] == "10.96.0.1"
    downgraded = ClusterIps(objects, FACTS.service_cidrs, random.Random(0))
    assert [labels["cidr"] for labels, _ in downgraded.counts(True)] == ["10.96.0.0/16"]


def test_a_deleted_public_binding_returns_with_the_restrictions_of_discovery() -> None:
    objects = started()
    discovery = asyncio.run(objects.get(rbac.CLUSTER_ROLE_BINDING, "system:discovery"))
    discovery["metadata"]["annotations"]["rbac.authorization.kubernetes.io/autoupdate"] = "false"
    objects.put(rbac.CLUSTER_ROLE_BINDING, discovery)
    asyncio.run(objects.delete(rbac.CLUSTER_ROLE_BINDING, "system:public-info-viewer"))
    asyncio.run(bootstrap(objects, FACTS))
    subjects = objects.cached(rbac.CLUSTER_ROLE_BINDING, "system:public-info-viewer")["subjects"]
    assert [each["name"] for each in subjects] == ["system:authenticated"]
