import asyncio
import base64
import copy
from typing import Any

import pytest

from kajitori.api.errors import Forbidden, NotFound
from kajitori.api.kinds import certificates, core, dynamic_resources, networking, scheduling, storage
from kajitori.api.objects import local_path
from kajitori.apiserver.requests.interfaces import AdmissionRequest, Operation, User
from tests.support.apiserver.default_admission import DefaultAdmission, pod
from tools.harness.fakes.requests import ADMIN

NODE = User("system:node:n1", ("system:nodes", "system:authenticated"))


def test_a_pod_gets_account_token_priority_and_tolerations() -> None:
    spec = DefaultAdmission().pod()
    assert spec["serviceAccountName"] == spec["serviceAccount"] == "default"
    volume = spec["volumes"][0]
    assert volume["name"].startswith("kube-api-access-")
    assert volume["projected"]["defaultMode"] == 420
    assert spec["containers"][0]["volumeMounts"] == [
        {"name": volume["name"], "readOnly": True, "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount"}
    ]
    assert (spec["priority"], spec["preemptionPolicy"]) == (0, "PreemptLowerPriority")
    assert {t["key"]: t["tolerationSeconds"] for t in spec["tolerations"]} == {
        "node.kubernetes.io/not-ready": 300,
        "node.kubernetes.io/unreachable": 300,
    }


def test_an_update_that_replaces_the_tolerations_keeps_the_default_ones() -> None:
    own = {"key": "dedicated", "operator": "Equal", "value": "x", "effect": "NoSchedule"}
    admission = DefaultAdmission()
    old = admission.admit(core.POD, pod())
    new = copy.deepcopy(old)
    new["spec"]["tolerations"] = [own]
    admitted = admission.admit(core.POD, new, old)["spec"]["tolerations"]
    assert admitted == [own, *old["spec"]["tolerations"]]
    status = admission.admit(core.POD, new, old, subresource="status")
    assert status["spec"]["tolerations"] == [own]


def test_token_automount_can_be_disabled() -> None:
    admission = DefaultAdmission()
    assert "volumes" not in admission.pod(automountServiceAccountToken=False)
    account = {"metadata": {"name": "quiet", "namespace": "default"}, "automountServiceAccountToken": False}
    admission.objects.put(core.SERVICE_ACCOUNT, {**account, "imagePullSecrets": [{"name": "registry"}]})
    spec = admission.pod(serviceAccountName="quiet")
    assert "volumes" not in spec
    assert spec["imagePullSecrets"] == [{"name": "registry"}]
    assert "volumes" in admission.pod(serviceAccountName="quiet", automountServiceAccountToken=True)


def test_unknown_service_account_is_rejected() -> None:
    with pytest.raises(Forbidden) as rejected:
        DefaultAdmission().pod(serviceAccountName="nobody")
    assert rejected.value.message == (
        'pods "p" is forbidden: error looking up service account default/nobody: serviceaccount "nobody" not found'
    )


async def test_a_pod_waits_for_the_default_account_of_a_new_namespace() -> None:
    admission = DefaultAdmission()
    admission.objects.put(core.NAMESPACE, {"metadata": {"name": "new"}})
    asked = AdmissionRequest(ADMIN, Operation.CREATE, core.POD, "new", "p", pod())

    task = asyncio.ensure_future(admission.chain.mutate(asked))
    await admission.clock.advance(0.3)
    assert not task.done()
    admission.objects.put(core.SERVICE_ACCOUNT, {"metadata": {"name": "default", "namespace": "new"}})
    await admission.clock.advance(0.2)
    await task


def test_create_in_a_missing_or_terminating_namespace_is_rejected() -> None:
    admission = DefaultAdmission()
    with pytest.raises(NotFound, match='namespaces "absent" not found'):
        admission.admit(core.CONFIG_MAP, {"metadata": {"name": "c"}}, namespace="absent")
    admission.objects.put(core.NAMESPACE, {"metadata": {"name": "old", "deletionTimestamp": "2026-01-01T00:00:00Z"}})
    with pytest.raises(Forbidden) as rejected:
        admission.admit(core.CONFIG_MAP, {"metadata": {"name": "c"}}, namespace="old")
    assert rejected.value.message == (
        'configmaps "c" is forbidden: unable to create new content in namespace old because it is being terminated'
    )
    assert rejected.value.details is not None
    assert rejected.value.details["causes"][0]["reason"] == "NamespaceTerminating"
    with pytest.raises(Forbidden, match="this namespace may not be deleted"):
        admission.admit(core.NAMESPACE, None, {"metadata": {"name": "default"}})


def test_priority_comes_from_the_class_alone() -> None:
    admission = DefaultAdmission()
    admission.objects.put(scheduling.PRIORITY_CLASS, {"metadata": {"name": "high"}, "value": 1000})
    assert admission.pod(priorityClassName="high")["priority"] == 1000
    with pytest.raises(Forbidden, match="no PriorityClass with name low was found"):
        admission.pod(priorityClassName="low")
    with pytest.raises(Forbidden, match=r"the integer value of priority \(7\) must not be provided in pod spec"):
        admission.pod(priorityClassName="high", priority=7)
    admission.objects.put(scheduling.PRIORITY_CLASS, {"metadata": {"name": "usual"}, "value": 5, "globalDefault": True})
    assert admission.pod()["priorityClassName"] == "usual"
    with pytest.raises(Forbidden, match="Only one default can exist"):
        another = {"metadata": {"name": "second"}, "value": 6, "globalDefault": True}
        admission.admit(scheduling.PRIORITY_CLASS, another)
    usual = {"metadata": {"name": "usual"}, "value": 5, "globalDefault": True}
    with pytest.raises(Forbidden, match="Only one default can exist"):
        admission.admit(scheduling.PRIORITY_CLASS, usual)
    assert admission.admit(scheduling.PRIORITY_CLASS, {**usual, "description": "d"}, usual)


def test_default_classes() -> None:
    admission = DefaultAdmission()
    default = {"storageclass.kubernetes.io/is-default-class": "true"}
    admission.objects.put(storage.STORAGE_CLASS, {"metadata": {"name": "local-path", "annotations": default}})
    claim = {"metadata": {"name": "data"}, "spec": {"resources": {"requests": {"storage": "1Gi"}}}}
    admitted = admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim)
    assert admitted["spec"]["storageClassName"] == "local-path"
    assert admitted["metadata"]["finalizers"] == ["kubernetes.io/pvc-protection"]
    none = {**claim, "spec": {**claim["spec"], "storageClassName": ""}}
    assert admission.admit(core.PERSISTENT_VOLUME_CLAIM, none)["spec"]["storageClassName"] == ""

    default = {"ingressclass.kubernetes.io/is-default-class": "true"}
    admission.objects.put(networking.INGRESS_CLASS, {"metadata": {"name": "kajitori", "annotations": default}})
    ingress = admission.admit(networking.INGRESS, {"metadata": {"name": "i"}, "spec": {}})
    assert ingress["spec"]["ingressClassName"] == "kajitori"
    newer = {"name": "nginx", "annotations": default, "creationTimestamp": "2100-01-01T00:00:00Z"}
    admission.objects.put(networking.INGRESS_CLASS, {"metadata": newer})
    ingress = admission.admit(networking.INGRESS, {"metadata": {"name": "i"}, "spec": {}})
    assert ingress["spec"]["ingressClassName"] == "nginx"


def test_a_claim_grows_only_when_bound_and_allowed() -> None:
    admission = DefaultAdmission()

    def claim(size: str, phase: str = "Bound") -> dict[str, Any]:
        spec = {"storageClassName": "s", "resources": {"requests": {"storage": size}}}
        return {"metadata": {"name": "data"}, "spec": spec, "status": {"phase": phase}}

    with pytest.raises(Forbidden, match="Only bound"):
        admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim("2Gi"), claim("1Gi", "Pending"))
    with pytest.raises(Forbidden, match="must support resize"):
        admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim("2Gi"), claim("1Gi"))
    admission.objects.put(storage.STORAGE_CLASS, {"metadata": {"name": "s"}, "allowVolumeExpansion": True})
    admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim("2Gi"), claim("1Gi"))
    before = claim("1Gi")
    del before["spec"]["storageClassName"]
    with pytest.raises(Forbidden, match="must support resize"):
        admission.admit(core.PERSISTENT_VOLUME_CLAIM, claim("2Gi"), before)


def test_limit_range_applies_defaults_and_rejects_violations() -> None:
    admission = DefaultAdmission()
    item = {
        "type": "Container",
        "default": {"cpu": "500m"},
        "defaultRequest": {"cpu": "100m", "memory": "64Mi"},
        "max": {"cpu": "1"},
        "min": {"memory": "32Mi"},
    }
    limit_range = {"metadata": {"name": "l", "namespace": "default"}, "spec": {"limits": [item]}}
    admission.objects.put(core.LIMIT_RANGE, limit_range)
    admitted = admission.admit(core.POD, pod())
    assert admitted["spec"]["containers"][0]["resources"] == {
        "limits": {"cpu": "500m"},
        "requests": {"cpu": "100m", "memory": "64Mi"},
    }
    assert admitted["metadata"]["annotations"]["kubernetes.io/limit-ranger"] == (
        "LimitRanger plugin set: cpu, memory request for container c; cpu limit for container c"
    )
    with pytest.raises(Forbidden, match="maximum cpu usage per Container is 1, but limit is 2"):
        admission.pod(containers=[{"name": "c", "resources": {"limits": {"cpu": "2"}, "requests": {"cpu": "1"}}}])
    with pytest.raises(Forbidden, match="minimum memory usage per Container is 32Mi, but request is 1Mi"):
        admission.pod(containers=[{"name": "c", "resources": {"requests": {"memory": "1Mi"}}}])


def test_pod_limits_count_sidecars_and_pod_level_resources() -> None:
    admission = DefaultAdmission()
    item = {"type": "Pod", "max": {"cpu": "2"}, "min": {"cpu": "1"}}
    admission.objects.put(
        core.LIMIT_RANGE, {"metadata": {"name": "l", "namespace": "default"}, "spec": {"limits": [item]}}
    )

    def needs(cpu: str, **fields: Any) -> dict[str, Any]:
        return {"name": "c", "resources": {"requests": {"cpu": cpu}, "limits": {"cpu": cpu}}, **fields}

    sidecar = needs("1500m", restartPolicy="Always")
    with pytest.raises(Forbidden, match="maximum cpu usage per Pod is 2, but limit is 2500m"):
        admission.pod(containers=[needs("1")], initContainers=[sidecar])
    with pytest.raises(Forbidden, match="maximum cpu usage per Pod is 2, but limit is 2700m"):
        admission.pod(containers=[needs("100m")], initContainers=[sidecar, needs("1200m")])
    admission.pod(resources=needs("2")["resources"])
    with pytest.raises(Forbidden, match="minimum cpu usage per Pod is 1, but request is 500m"):
        admission.pod(resources=needs("500m")["resources"])


def test_limit_ranges_apply_to_resizes_and_are_reported_separately() -> None:
    admission = DefaultAdmission()
    items = [{"type": "Pod", "max": {"cpu": "2"}}, {"type": "Container", "max": {"cpu": "1"}}]
    admission.objects.put(
        core.LIMIT_RANGE, {"metadata": {"name": "l", "namespace": "default"}, "spec": {"limits": items}}
    )
    low = {"type": "Container", "max": {"cpu": "500m"}}
    admission.objects.put(
        core.LIMIT_RANGE, {"metadata": {"name": "m", "namespace": "default"}, "spec": {"limits": [low]}}
    )
    large = pod(containers=[{"name": "c", "resources": {"limits": {"cpu": "3"}, "requests": {"cpu": "1"}}}])
    admission.admit(core.POD, large, large)
    with pytest.raises(Forbidden) as rejected:
        admission.admit(core.POD, large, large, subresource="resize")
    limits = "maximum cpu usage per Pod is 2, but limit is 3, maximum cpu usage per Container is 1, but limit is 3"
    assert rejected.value.message.endswith(f"is forbidden: [{limits}]")


def test_claims_have_no_ratio_of_limits_to_requests() -> None:
    admission = DefaultAdmission()
    item = {"type": "PersistentVolumeClaim", "max": {"storage": "2Gi"}, "maxLimitRequestRatio": {"storage": "1"}}
    admission.objects.put(
        core.LIMIT_RANGE, {"metadata": {"name": "l", "namespace": "default"}, "spec": {"limits": [item]}}
    )
    spec = {"resources": {"requests": {"storage": "1Gi"}}}
    admission.admit(core.PERSISTENT_VOLUME_CLAIM, {"metadata": {"name": "c"}, "spec": spec})


def test_limit_violation_is_reported_once() -> None:
    admission = DefaultAdmission()
    item = {"type": "Container", "maxLimitRequestRatio": {"cpu": "2"}}
    admission.objects.put(
        core.LIMIT_RANGE, {"metadata": {"name": "l", "namespace": "default"}, "spec": {"limits": [item]}}
    )
    with pytest.raises(Forbidden) as rejected:
        admission.pod(containers=[{"name": "c"}, {"name": "d"}])
    assert rejected.value.message.count("no request is specified") == 1


def test_service_account_can_enforce_mountable_secrets() -> None:
    admission = DefaultAdmission()
    metadata = {"name": "strict", "namespace": "default"}
    metadata["annotations"] = {"kubernetes.io/enforce-mountable-secrets": "true"}  # type: ignore[assignment]
    own = {"secrets": [{"name": "own"}], "imagePullSecrets": [{"name": "pull"}]}
    admission.objects.put(core.SERVICE_ACCOUNT, {"metadata": metadata, **own})

    def strict(**spec: Any) -> dict[str, Any]:
        return admission.pod(serviceAccountName="strict", **spec)

    def volume(name: str) -> list[dict[str, Any]]:
        return [{"name": "v", "secret": {"secretName": name}}]

    assert strict(volumes=volume("own"), imagePullSecrets=[{"name": "pull"}])
    with pytest.raises(
        Forbidden, match=r'volume with secret\.secretName="other" is not allowed because service account'
    ):
        strict(volumes=volume("other"))
    variable = {"name": "A", "valueFrom": {"secretKeyRef": {"name": "other", "key": "k"}}}
    with pytest.raises(Forbidden, match=r'init container i with envVar A referencing secret\.secretName="other"'):
        strict(initContainers=[{"name": "i", "env": [variable]}])
    with pytest.raises(Forbidden, match=r'container c with envFrom referencing secret\.secretName="other"'):
        strict(containers=[{"name": "c", "envFrom": [{"secretRef": {"name": "other"}}]}])
    with pytest.raises(Forbidden, match=r'volume with secret\.secretName="" is not allowed'):
        strict(volumes=[{"name": "v", "secret": {}}])
    with pytest.raises(Forbidden, match=r'container c with envFrom referencing secret\.secretName="" is not allowed'):
        strict(containers=[{"name": "c", "envFrom": [{"secretRef": {}}]}])
    with pytest.raises(Forbidden, match=r'imagePullSecrets\[0\].name="other" .* that imagePullSecret'):
        strict(imagePullSecrets=[{"name": "other"}])
    assert admission.pod(serviceAccount="strict")["serviceAccountName"] == "strict"
    old = pod(serviceAccountName="strict")
    new = pod(serviceAccountName="strict", ephemeralContainers=[{"name": "e", "env": [variable]}])
    with pytest.raises(Forbidden, match="ephemeral container e with envVar A"):
        admission.admit(core.POD, new, old, subresource="ephemeralcontainers")


def test_a_node_writes_its_own_resource_slices() -> None:
    admission = DefaultAdmission()
    here, elsewhere = ({"metadata": {"name": "s"}, "spec": {"nodeName": name}} for name in ("n1", "n2"))
    admission.admit(dynamic_resources.RESOURCE_SLICE, here, user=NODE)
    admission.admit(dynamic_resources.RESOURCE_SLICE, None, here, user=NODE)
    with pytest.raises(Forbidden, match="can only create ResourceSlice with the same NodeName"):
        admission.admit(dynamic_resources.RESOURCE_SLICE, elsewhere, user=NODE)
    with pytest.raises(Forbidden, match="can only delete ResourceSlice with the same NodeName"):
        admission.admit(dynamic_resources.RESOURCE_SLICE, None, elsewhere, user=NODE)


def test_a_new_node_is_tainted_and_a_node_writes_only_itself() -> None:
    admission = DefaultAdmission()
    node = {"metadata": {"name": "n1", "labels": {"kubernetes.io/hostname": "n1"}}}
    admitted = admission.admit(core.NODE, node, user=NODE)
    assert admitted["spec"]["taints"] == [{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]
    with pytest.raises(Forbidden, match='node "n1" is not allowed to modify node "n2"'):
        admission.admit(core.NODE, {"metadata": {"name": "n2"}}, user=NODE)
    labelled = {"metadata": {"name": "n1", "labels": {"node-restriction.kubernetes.io/secure": "yes"}}}
    with pytest.raises(Forbidden, match="not allowed to set the following labels"):
        admission.admit(core.NODE, labelled, user=NODE)
    with pytest.raises(Forbidden, match="not allowed to modify taints"):
        admission.admit(core.NODE, {**node, "spec": {}}, {**node, "spec": {"taints": [{"key": "a"}]}}, user=NODE)


def test_a_node_asks_for_certificates_in_its_own_name() -> None:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.x509.oid import NameOID

    def asked(name: str, signer: str = "kubernetes.io/kubelet-serving") -> dict[str, Any]:
        subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
        builder = x509.CertificateSigningRequestBuilder().subject_name(subject)
        pem = builder.sign(ec.generate_private_key(ec.SECP256R1()), hashes.SHA256())
        encoded = base64.b64encode(pem.public_bytes(serialization.Encoding.PEM)).decode()
        return {"metadata": {"name": "r"}, "spec": {"request": encoded, "signerName": signer}}

    admission, kind = DefaultAdmission(), certificates.CERTIFICATE_SIGNING_REQUEST
    admission.admit(kind, asked("system:node:n1"), user=NODE)
    with pytest.raises(Forbidden, match="can only create a node CSR with CN=system:node:n1"):
        admission.admit(kind, asked("system:node:n2"), user=NODE)
    admission.admit(kind, asked("anyone", "example.com/signer"), user=NODE)


def test_a_node_touches_only_pods_that_are_bound_to_it() -> None:
    admission = DefaultAdmission()
    here, elsewhere = pod(nodeName="n1"), pod(nodeName="n2")
    admission.admit(core.POD, None, here, user=NODE)
    admission.admit(core.POD, here, here, user=NODE, subresource="status")
    with pytest.raises(Forbidden, match=r"can only delete pods with spec\.nodeName set to itself"):
        admission.admit(core.POD, None, elsewhere, user=NODE)
    with pytest.raises(Forbidden, match="can only update pod status"):
        admission.admit(core.POD, elsewhere, elsewhere, user=NODE, subresource="status")
    with pytest.raises(Forbidden, match="can only create mirror pods"):
        admission.admit(core.POD, here, user=NODE)


def test_node_may_only_release_volumes_that_it_has_cleaned_up() -> None:
    admission = DefaultAdmission()
    meta = {
        "name": "pv",
        "deletionTimestamp": "2027-01-15T08:00:00Z",
        "finalizers": [local_path.CLEANUP_FINALIZER],
        "annotations": {
            local_path.PROVISIONED_BY_ANNOTATION: local_path.PROVISIONER,
            local_path.NODE_ANNOTATION: "n1",
        },
    }
    old = {"metadata": meta, "spec": {"hostPath": {"path": "/a"}}}
    cleaned = {**old, "metadata": {**meta, "finalizers": []}}
    admission.admit(core.PERSISTENT_VOLUME, cleaned, old, user=NODE)
    with pytest.raises(Forbidden, match="can only remove the finalizer"):
        admission.admit(core.PERSISTENT_VOLUME, {**cleaned, "spec": {"hostPath": {"path": "/"}}}, old, user=NODE)
    elsewhere = {**old, "metadata": {**meta, "annotations": {}}}
    with pytest.raises(Forbidden, match="are waiting for it to clean them up"):
        admission.admit(core.PERSISTENT_VOLUME, cleaned, elsewhere, user=NODE)


def test_a_node_only_reports_that_it_has_created_a_directory() -> None:
    def volume(node: str, path: str = "/a", **more: str) -> dict[str, Any]:
        annotations = {local_path.PROVISIONED_BY_ANNOTATION: local_path.PROVISIONER, local_path.NODE_ANNOTATION: node}
        return {"metadata": {"name": "pv", "annotations": annotations | more}, "spec": {"hostPath": {"path": path}}}

    admission, new = DefaultAdmission(), {local_path.NEW_ANNOTATION: "true"}
    admission.admit(core.PERSISTENT_VOLUME, volume("n1"), volume("n1", **new), user=NODE)
    for after, before in (
        (volume("n1", "/"), volume("n1", **new)),
        (volume("n2"), volume("n2", **new)),
        (volume("n1", **new), volume("n1")),
    ):
        with pytest.raises(Forbidden):
            admission.admit(core.PERSISTENT_VOLUME, after, before, user=NODE)


def test_mirror_pod_must_be_on_its_node_and_reference_no_api_objects() -> None:
    admission = DefaultAdmission()
    uid = admission.objects.put(core.NODE, {"metadata": {"name": "n1", "uid": "u"}})["metadata"]["uid"]
    own = {"apiVersion": "v1", "kind": "Node", "name": "n1", "uid": uid, "controller": True}

    def mirror(*owners: dict[str, Any], **spec: Any) -> None:
        made = pod(nodeName="n1", **spec)
        made["metadata"] |= {"annotations": {"kubernetes.io/config.mirror": "h"}, "ownerReferences": list(owners)}
        admission.admit(core.POD, made, user=NODE)

    mirror(own)
    for owners, why in (
        ((), "can only create pods with an owner reference set to itself"),
        ((own, own), "can only create pods with a single owner reference"),
        (({**own, "name": "n2"},), "can only create pods with an owner reference set to itself"),
        (({**own, "controller": False},), "can only create pods with a controller owner reference"),
        (({**own, "blockOwnerDeletion": True},), "must not set blockOwnerDeletion"),
        (({**own, "uid": "other"},), "UID mismatch: expected other got u"),
    ):
        with pytest.raises(Forbidden, match=why):
            mirror(*owners)
    bundle = {"sources": [{"clusterTrustBundle": {"name": "b", "path": "p"}}]}
    for volume, named in (
        ({"configMap": {"name": "c"}}, "configmaps"),
        ({"persistentVolumeClaim": {"claimName": "c"}}, "persistentvolumeclaims"),
        ({"csi": {"driver": "d"}}, r"csidrivers \(via CSI volumes\)"),
        ({"projected": bundle}, "clustertrustbundles"),
    ):
        with pytest.raises(Forbidden, match=f"can not create pods that reference {named}$"):
            mirror(own, volumes=[{"name": "v", **volume}])
    with pytest.raises(Forbidden, match="a mirror pod may not reference secrets"):
        mirror(own, imagePullSecrets=[{"name": "s"}])


def test_node_may_update_the_capacity_status_of_a_claim() -> None:
    admission = DefaultAdmission()
    claim = {"metadata": {"name": "c"}, "spec": {}, "status": {"phase": "Bound"}}
    grown = {**claim, "status": {"phase": "Bound", "capacity": {"storage": "2Gi"}}}
    admission.admit(core.PERSISTENT_VOLUME_CLAIM, grown, claim, user=NODE, subresource="status")
    lost = {**claim, "status": {"phase": "Lost"}}
    with pytest.raises(Forbidden, match=r"fields other than status\.quantity and status\.conditions"):
        admission.admit(core.PERSISTENT_VOLUME_CLAIM, lost, claim, user=NODE, subresource="status")
    with pytest.raises(Forbidden, match="may only update PVC status"):
        admission.admit(core.PERSISTENT_VOLUME_CLAIM, grown, claim, user=NODE)
