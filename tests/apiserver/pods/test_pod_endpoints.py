import asyncio
from typing import Any

import jwt
import orjson
import pytest

from kajitori.api.errors import (
    BadRequest,
    Conflict,
    Forbidden,
    InternalError,
    Invalid,
    NotFound,
    StatusError,
    TooManyRequests,
)
from kajitori.api.kinds import core, policy, storage
from kajitori.api.meta import condition_of
from kajitori.apiserver.authn import pki
from kajitori.apiserver.authn.keyring import SigningKey
from kajitori.apiserver.authn.service_accounts import TokenIssuer
from kajitori.apiserver.authz.union import Always
from kajitori.apiserver.pods.bindings import Bindings
from kajitori.apiserver.pods.evictions import Evictions
from kajitori.apiserver.requests.interfaces import User, Verdict
from kajitori.apiserver.serviceaccounts.token_requests import TokenRequests
from kajitori.kit.clock import VirtualClock
from tools.harness.fakes.objects import FakeObjects
from tools.harness.fakes.requests import ADMIN, request

ISSUER = "https://kubernetes.default.svc.cluster.local"


def pod(name: str = "web", *, node: str = "", ready: bool = True, phase: str = "Running") -> dict[str, Any]:
    conditions = [{"type": "Ready", "status": "True" if ready else "False"}]
    return {
        "metadata": {"name": name, "namespace": "default", "labels": {"app": "web"}},
        "spec": {"serviceAccountName": "app", "containers": [{"name": "c"}], **({"nodeName": node} if node else {})},
        "status": {"phase": phase, "conditions": conditions},
    }


class PodEndpoints:
    def __init__(self) -> None:
        self.clock = VirtualClock()
        self.objects = FakeObjects(self.clock.now())
        self.objects.put(core.NAMESPACE, {"metadata": {"name": "default"}})
        issuer = TokenIssuer(SigningKey(pki.create_signing_key()), ISSUER)
        self.handlers = {
            **Bindings(self.objects, self.clock).handlers(),
            **Evictions(self.objects, self.clock).handlers(),
            **TokenRequests(self.objects, issuer, [ISSUER], self.clock, Always(Verdict.NO_OPINION)).handlers(),
        }

    def post(
        self, plural: str, subresource: str, body: dict[str, Any], name: str = "web", user: User = ADMIN
    ) -> dict[str, Any]:
        context = request("POST", body=body, namespace="default", name=name, user=user)
        response = asyncio.run(self.handlers["", plural, subresource](context))  # type: ignore[arg-type]
        assert response.status == 201
        return orjson.loads(response.body)  # type: ignore[no-any-return]

    def bind(self, node: str, **metadata: str) -> dict[str, Any]:
        return self.post(
            "pods", "binding", {"metadata": {"name": "web", **metadata}, "target": {"kind": "Node", "name": node}}
        )

    def evict(self) -> dict[str, Any]:
        return self.post("pods", "eviction", {"kind": "Eviction", "metadata": {"name": "web"}})

    def budget(self, name: str = "pdb", **status: Any) -> None:
        self.objects.put(
            policy.POD_DISRUPTION_BUDGET,
            {
                "metadata": {"name": name, "namespace": "default", "generation": 1},
                "spec": {"selector": {"matchLabels": {"app": "web"}}},
                "status": {"observedGeneration": 1, "disruptionsAllowed": 0, **status},
            },
        )


def test_binding_assigns_the_node_once() -> None:
    endpoints = PodEndpoints()
    waiting = pod()
    waiting["metadata"]["labels"] = {"topology.kubernetes.io/zone": "mine"}
    waiting["status"] = {"nominatedNodeName": "n0"}
    endpoints.objects.put(core.POD, waiting)
    endpoints.objects.put(core.NODE, {"metadata": {"name": "n1", "labels": {"topology.kubernetes.io/zone": "z"}}})
    assert endpoints.bind("n1")["status"] == "Success"
    bound = endpoints.objects.cached(core.POD, "web", "default")
    assert bound is not None
    assert bound["spec"]["nodeName"] == "n1"
    assert bound["metadata"]["labels"]["topology.kubernetes.io/zone"] == "z"
    assert "nominatedNodeName" not in bound["status"]
    assert {"PodScheduled": "True"}.items() <= {c["type"]: c["status"] for c in bound["status"]["conditions"]}.items()
    assert [c["lastProbeTime"] for c in bound["status"]["conditions"] if c["type"] == "PodScheduled"] == [None]
    with pytest.raises(Conflict, match='pod web is already assigned to node "n1"'):
        endpoints.bind("n2")


def test_binding_rejects_a_wrong_uid_or_a_terminating_pod() -> None:
    endpoints = PodEndpoints()
    endpoints.objects.put(core.POD, pod())
    with pytest.raises(Conflict, match="Precondition failed"):
        endpoints.bind("n1", uid="another")
    with pytest.raises(Conflict, match="ResourceVersion in precondition: 99999"):
        endpoints.bind("n1", resourceVersion="99999")
    with pytest.raises(StatusError, match=r"target\.name: Required value"):
        endpoints.bind("")
    gone = pod("gone")
    gone["metadata"] |= {"name": "web", "deletionTimestamp": "2026-01-01T00:00:00Z"}
    endpoints.objects.put(core.POD, gone)
    with pytest.raises(Conflict, match="is being deleted, cannot be assigned to a host"):
        endpoints.bind("n1")


def test_labels_of_a_binding_become_the_pods() -> None:
    """A binding that is posted to /bindings has no preconditions: its UID is ignored."""
    endpoints = PodEndpoints()
    endpoints.objects.put(core.POD, pod())
    metadata = {"name": "web", "uid": "another", "labels": {"rack": "7"}}
    endpoints.post("bindings", "", {"metadata": metadata, "target": {"name": "n1"}})
    bound = endpoints.objects.cached(core.POD, "web", "default")
    assert bound is not None
    assert bound["metadata"]["labels"]["rack"] == "7"


@pytest.mark.parametrize(("kind", "zone"), [("Node", "z"), ("", None)])
def test_binding_with_target_kind_node_copies_topology_labels(kind: str, zone: str | None) -> None:
    endpoints = PodEndpoints()
    endpoints.objects.put(core.POD, pod())
    endpoints.objects.put(core.NODE, {"metadata": {"name": "n1", "labels": {"topology.kubernetes.io/zone": "z"}}})
    endpoints.post("pods", "binding", {"metadata": {"name": "web"}, "target": {"kind": kind, "name": "n1"}})
    bound = endpoints.objects.cached(core.POD, "web", "default")
    assert bound is not None
    assert bound["metadata"]["labels"].get("topology.kubernetes.io/zone") == zone


def test_eviction_without_a_budget_deletes() -> None:
    endpoints = PodEndpoints()
    endpoints.objects.put(core.POD, pod())
    endpoints.evict()
    with pytest.raises(NotFound):
        asyncio.run(endpoints.objects.get(core.POD, "web", "default"))


def test_evicted_pod_gets_the_disruption_target_condition() -> None:
    endpoints, seen = PodEndpoints(), list[Any]()
    endpoints.objects.put(core.POD, pod())
    endpoints.objects.subscribe(core.POD, lambda _, each: seen.append(condition_of(each, "DisruptionTarget")))
    endpoints.evict()
    said = next(condition for condition in seen if condition is not None)
    assert (said["status"], said["reason"], said["lastProbeTime"]) == ("True", "EvictionByEvictionAPI", None)


def test_eviction_spends_the_budget_and_stops_when_it_is_spent() -> None:
    endpoints = PodEndpoints()
    endpoints.objects.put(core.POD, pod())
    endpoints.budget(disruptionsAllowed=1, desiredHealthy=2, currentHealthy=3)
    endpoints.evict()
    budget = endpoints.objects.cached(policy.POD_DISRUPTION_BUDGET, "pdb", "default")
    assert budget is not None
    assert budget["status"]["disruptionsAllowed"] == 0
    assert "web" in budget["status"]["disruptedPods"]
    endpoints.objects.put(core.POD, pod())
    with pytest.raises(TooManyRequests) as rejected:
        endpoints.evict()
    assert rejected.value.message == "Cannot evict pod as it would violate the pod's disruption budget."
    assert rejected.value.details == {
        "causes": [
            {
                "reason": "DisruptionBudget",
                "message": "The disruption budget pdb does not allow evicting pods currently",
            }
        ]
    }


def test_unobserved_budget_returns_retry_after() -> None:
    endpoints = PodEndpoints()
    endpoints.objects.put(core.POD, pod())
    endpoints.budget(observedGeneration=0, disruptionsAllowed=1)
    with pytest.raises(TooManyRequests) as rejected:
        endpoints.evict()
    assert rejected.value.details is not None
    assert rejected.value.details["retryAfterSeconds"] == 10


def test_unhealthy_or_pending_pod_can_be_evicted() -> None:
    endpoints = PodEndpoints()
    endpoints.budget(desiredHealthy=2, currentHealthy=2)
    endpoints.objects.put(core.POD, pod(ready=False))
    endpoints.evict()
    endpoints.objects.put(core.POD, pod(phase="Pending"))
    endpoints.evict()


def test_two_budgets_for_a_pod_are_an_error() -> None:
    endpoints = PodEndpoints()
    endpoints.objects.put(core.POD, pod())
    endpoints.budget("a", disruptionsAllowed=1)
    endpoints.budget("b", disruptionsAllowed=1)
    with pytest.raises(InternalError, match="more than one PodDisruptionBudget"):
        endpoints.evict()


def test_evictions_follow_changed_and_deleted_budgets() -> None:
    endpoints = PodEndpoints()
    endpoints.objects.put(core.POD, pod())
    endpoints.budget("a")
    with pytest.raises(TooManyRequests):
        endpoints.evict()
    endpoints.budget("b")
    with pytest.raises(InternalError):
        endpoints.evict()
    changed = asyncio.run(endpoints.objects.get(policy.POD_DISRUPTION_BUDGET, "a", "default"))
    changed["spec"]["selector"] = {"matchExpressions": [{"key": "app", "operator": "In", "values": ["not a value"]}]}
    endpoints.objects.put(policy.POD_DISRUPTION_BUDGET, changed)
    with pytest.raises(TooManyRequests):
        endpoints.evict()
    asyncio.run(endpoints.objects.delete(policy.POD_DISRUPTION_BUDGET, "b", "default"))
    assert endpoints.evict()["status"] == "Success"


def test_token_request_binds_to_the_pod() -> None:
    endpoints = PodEndpoints()
    account = endpoints.objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "app", "namespace": "default"}})
    endpoints.objects.put(core.NODE, {"metadata": {"name": "n1"}})
    stored = endpoints.objects.put(core.POD, pod(node="n1"))
    reference = {"apiVersion": "v1", "kind": "Pod", "name": "web", "uid": stored["metadata"]["uid"]}
    spec = {"audiences": ["vault"], "expirationSeconds": 600, "boundObjectRef": reference}
    responded = endpoints.post("serviceaccounts", "token", {"spec": spec}, name="app")
    assert responded["status"]["expirationTimestamp"] == "2027-01-15T08:10:00Z"
    claims = jwt.decode(responded["status"]["token"], options={"verify_signature": False})
    assert claims["aud"] == ["vault"]
    assert claims["sub"] == "system:serviceaccount:default:app"
    assert claims["kubernetes.io"]["serviceaccount"]["uid"] == account["metadata"]["uid"]
    assert claims["kubernetes.io"]["pod"]["name"] == "web"
    assert claims["kubernetes.io"]["node"]["name"] == "n1"


def test_invalid_token_request_is_rejected() -> None:
    endpoints = PodEndpoints()
    endpoints.objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "app", "namespace": "default"}})
    endpoints.objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "other", "namespace": "default"}})
    endpoints.objects.put(core.POD, pod())

    def ask(name: str = "app", **spec: Any) -> None:
        endpoints.post("serviceaccounts", "token", {"spec": spec}, name=name)

    with pytest.raises(Invalid, match="may not specify a duration less than 10 minutes"):
        ask(expirationSeconds=300)
    with pytest.raises(BadRequest, match="different serviceaccount name"):
        ask("other", boundObjectRef={"apiVersion": "v1", "kind": "Pod", "name": "web"})
    with pytest.raises(Conflict, match="does not match the UID in record"):
        ask(boundObjectRef={"apiVersion": "v1", "kind": "Pod", "name": "web", "uid": "x"})
    with pytest.raises(NotFound):
        ask("absent")


def test_a_node_acts_only_for_its_own_pods() -> None:
    endpoints = PodEndpoints()
    node = User("system:node:n1", ("system:nodes",))
    endpoints.objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "app", "namespace": "default"}})
    uid = endpoints.objects.put(core.POD, pod(node="n2"))["metadata"]["uid"]
    with pytest.raises(Forbidden, match="can only evict pods"):
        endpoints.post("pods", "eviction", {"metadata": {"name": "web"}}, user=node)
    with pytest.raises(Forbidden, match="not bound to a pod"):
        endpoints.post("serviceaccounts", "token", {"spec": {}}, name="app", user=node)
    reference = {"apiVersion": "v1", "kind": "Pod", "name": "web"}

    def ask(**spec: Any) -> dict[str, Any]:
        return endpoints.post("serviceaccounts", "token", {"spec": spec}, name="app", user=node)

    with pytest.raises(Forbidden, match="without a uid"):
        ask(boundObjectRef=reference)
    with pytest.raises(Forbidden, match="scheduled on a different node"):
        ask(boundObjectRef={**reference, "uid": uid})
    here = pod(node="n1")
    sources = [{"serviceAccountToken": {"path": "token"}}, {"serviceAccountToken": {"audience": "vault"}}]
    driver = {"metadata": {"name": "d.example"}, "spec": {"tokenRequests": [{"audience": "csi"}]}}
    endpoints.objects.put(storage.CSI_DRIVER, driver)
    here["spec"]["volumes"] = [{"projected": {"sources": sources}}, {"csi": {"driver": "d.example"}}]
    uid = endpoints.objects.put(core.POD, here)["metadata"]["uid"]
    bound = {"boundObjectRef": {**reference, "uid": uid}}
    for audiences in ([], ["vault"], ["csi"]):
        assert ask(**bound, audiences=audiences)["status"]["token"]
    with pytest.raises(Forbidden, match='audience "other" not found in pod spec volume'):
        ask(**bound, audiences=["other"])
    with pytest.raises(Forbidden, match="0 or 1 audiences"):
        ask(**bound, audiences=["vault", "csi"])


def test_a_token_request_is_for_the_account_it_names() -> None:
    endpoints = PodEndpoints()
    account = endpoints.objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "app", "namespace": "default"}})

    def ask(metadata: dict[str, Any], **spec: Any) -> dict[str, Any]:
        return endpoints.post("serviceaccounts", "token", {"metadata": metadata, "spec": spec}, name="app")

    responded = ask({"uid": account["metadata"]["uid"], "namespace": "default", "name": "app"})
    assert responded["metadata"]["uid"] == account["metadata"]["uid"]
    (entry,) = responded["metadata"]["managedFields"]
    assert entry["fieldsV1"] == {"f:spec": {"f:expirationSeconds": {}}}
    assert "typ" not in jwt.get_unverified_header(responded["status"]["token"])
    with pytest.raises(Invalid, match="must match the service account name"):
        ask({"name": "other"})
    with pytest.raises(Conflict, match="does not match the UID of the service account"):
        ask({"uid": "other"})
    for reference, shown in (({}, "/, Kind="), ({"apiVersion": "apps/v1", "kind": "Pod"}, "apps/v1, Kind=Pod")):
        with pytest.raises(BadRequest, match=shown):
            ask({}, boundObjectRef=reference)


@pytest.mark.parametrize("metadata", [{}, {"name": ""}, {"name": "other"}])
@pytest.mark.parametrize("subresource", ["binding", "eviction"])
def test_subresource_body_must_name_its_pod(subresource: str, metadata: dict[str, str]) -> None:
    endpoints = PodEndpoints()
    endpoints.objects.put(core.POD, pod())
    with pytest.raises(BadRequest, match=r"name in URL does not match name in (Binding|Eviction) object"):
        endpoints.post("pods", subresource, {"metadata": metadata, "target": {"name": "n1"}})


@pytest.mark.parametrize("subresource", ["binding", "eviction"])
def test_missing_namespace_is_reported_before_the_missing_pod(subresource: str) -> None:
    endpoints = PodEndpoints()
    asyncio.run(endpoints.objects.delete(core.NAMESPACE, "default"))
    with pytest.raises(NotFound, match='namespaces "default" not found'):
        endpoints.post("pods", subresource, {"metadata": {"name": "web"}})


@pytest.mark.parametrize("dry_run", [[], ["All"]])
@pytest.mark.parametrize("field", ["uid", "resourceVersion"])
def test_eviction_with_a_failed_precondition_changes_neither_pod_nor_budget(field, dry_run) -> None:
    def evict(value):
        options = {"preconditions": {field: value}, "dryRun": dry_run}
        endpoints.post("pods", "eviction", {"metadata": {"name": "web"}, "deleteOptions": options})

    endpoints = PodEndpoints()
    stored = endpoints.objects.put(core.POD, pod())
    endpoints.budget(disruptionsAllowed=1, desiredHealthy=2, currentHealthy=3)
    writes = endpoints.objects.writes
    with pytest.raises(Conflict, match=r"in the precondition \(999\)"):
        evict("999")
    assert endpoints.objects.writes == writes
    evict(stored["metadata"][field])
    assert (endpoints.objects.cached(core.POD, "web", "default") is not None) == bool(dry_run)


def test_a_pending_pod_that_starts_during_its_eviction_is_protected_by_its_budget(monkeypatch) -> None:
    endpoints = PodEndpoints()
    pending = endpoints.objects.put(core.POD, pod() | {"status": {"phase": "Pending"}})
    endpoints.budget(disruptionsAllowed=0, desiredHealthy=2, currentHealthy=2)

    async def get_and_start(*_):
        monkeypatch.undo()
        endpoints.objects.put(core.POD, pod())
        return pending

    monkeypatch.setattr(endpoints.objects, "get", get_and_start)
    with pytest.raises(TooManyRequests) as rejected:
        endpoints.evict()
    assert "needs 2 healthy pods and has 2" in str(rejected.value.details)
    assert condition_of(endpoints.objects.cached(core.POD, "web", "default"), "DisruptionTarget") is None
