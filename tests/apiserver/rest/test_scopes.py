"""Which fields each endpoint may change."""

from kajitori.api.kinds.apiextensions import CUSTOM_RESOURCE_DEFINITION
from kajitori.api.kinds.autoscaling import HORIZONTAL_POD_AUTOSCALER
from kajitori.api.kinds.certificates import CERTIFICATE_SIGNING_REQUEST
from kajitori.api.kinds.core import NAMESPACE, PERSISTENT_VOLUME, POD
from kajitori.api.kinds.networking import INGRESS
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.apiserver.rest.scopes import prepare_for_update, scope_of


def test_approval_changes_conditions_and_metadata_and_nothing_else() -> None:
    merge = scope_of(CERTIFICATE_SIGNING_REQUEST, "approval")
    assert merge is not None
    old = {"metadata": {"name": "r"}, "spec": {"signerName": "a/b"}, "status": {"certificate": "c"}}
    approved = {"type": "Approved", "status": "True"}
    metadata = {"name": "r", "annotations": {"by": "me"}}
    new = {
        "metadata": metadata,
        "spec": {"signerName": "x/y"},
        "status": {"certificate": "z", "conditions": [approved]},
    }
    assert merge(new, old) == {
        "metadata": metadata,
        "spec": {"signerName": "a/b"},
        "status": {"certificate": "c", "conditions": [approved]},
    }


def written(kind: Resource, status: Object, before: Object, **metadata: Object) -> Object:
    """The object after its status endpoint has processed a write."""
    new: Object = {"metadata": metadata, "status": status, "spec": {"template": {"metadata": {}}}}
    endpoint = kind.subresource("status")
    assert endpoint is not None and endpoint.prepare is not None
    endpoint.prepare(new, {"metadata": {}, "status": before}, "now")
    return new


def test_volume_records_its_last_phase_transition_time() -> None:
    before = {"phase": "Pending", "lastPhaseTransitionTime": "then"}
    assert written(PERSISTENT_VOLUME, {"phase": "Pending"}, before)["status"] == before
    changed = written(PERSISTENT_VOLUME, {"phase": "Bound", "lastPhaseTransitionTime": "then"}, before)
    assert changed["status"] == {"phase": "Bound", "lastPhaseTransitionTime": "now"}


def test_hpa_status_has_current_metrics_even_when_empty() -> None:
    status = written(HORIZONTAL_POD_AUTOSCALER, {"currentReplicas": 1}, {})["status"]
    assert status == {"currentReplicas": 1, "desiredReplicas": 0, "currentMetrics": None}


def test_pod_qos_class_and_observed_generation_are_preserved() -> None:
    before = {"qosClass": "Burstable", "conditions": [{"type": "Ready", "observedGeneration": 3}]}
    status = written(POD, {"conditions": [{"type": "Ready", "status": "True"}]}, before)["status"]
    times = {"lastProbeTime": None, "lastTransitionTime": None}
    assert status == {
        "qosClass": "Burstable",
        "conditions": [{"type": "Ready", "status": "True", "observedGeneration": 3} | times],
    }


def test_finalize_changes_everything_except_the_status() -> None:
    merge = scope_of(NAMESPACE, "finalize")
    assert merge is not None
    new = {"metadata": {"name": "n"}, "spec": {}, "status": {"phase": "Other"}}
    assert merge(new, {"metadata": {"name": "n", "labels": {}}, "status": {"phase": "Active"}}) == {
        "metadata": {"name": "n"},
        "spec": {},
        "status": {"phase": "Active"},
    }


def test_a_resize_that_adds_a_container_is_left_to_validation() -> None:
    merge = scope_of(POD, "resize")
    assert merge is not None
    more = {"metadata": {}, "spec": {"containers": [{"name": "a"}, {"name": "b"}]}}
    assert merge(more, {"metadata": {}, "spec": {"containers": [{"name": "a"}]}}) == more


async def test_crd_status_endpoint_writes_and_owns_metadata(plane) -> None:
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"plural": "sites", "kind": "Site"}
    spec = {"group": "e.x", "scope": "Namespaced", "names": names, "versions": [version]}
    metadata = {"name": "sites.e.x", "labels": {"a": "1"}, "annotations": {"n": "1"}, "finalizers": ["e.x/f"]}

    made = await plane.client.create(CUSTOM_RESOURCE_DEFINITION, {"metadata": metadata, "spec": spec})
    sent = {"labels": {"a": "2", "b": "1"}, "annotations": {"n": "2"}, "finalizers": ["e.x/g"]}
    wanted = {**made, "metadata": {**made["metadata"], **sent}, "spec": {**spec, "scope": "Cluster"}}
    await plane.client.update(CUSTOM_RESOURCE_DEFINITION, wanted, subresource="status")
    stored = await plane.client.get(CUSTOM_RESOURCE_DEFINITION, "sites.e.x")
    assert {field: stored["metadata"][field] for field in sent} == sent
    assert stored["spec"]["scope"] == "Namespaced"
    (entry,) = (e for e in stored["metadata"]["managedFields"] if e.get("subresource") == "status")
    assert entry["fieldsV1"] == {
        "f:metadata": {
            "f:annotations": {"f:n": {}},
            "f:finalizers": {'v:"e.x/g"': {}},
            "f:labels": {"f:a": {}, "f:b": {}},
        }
    }


def test_first_change_of_an_object_without_a_generation_makes_it_1():
    new, old = (
        {
            "metadata": {"name": "a", "namespace": "team", "uid": "u", "resourceVersion": "1"},
            "spec": {"ingressClassName": name},
        }
        for name in "ab"
    )
    assert prepare_for_update(INGRESS, new, old, "", "")["metadata"]["generation"] == 1
