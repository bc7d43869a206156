"""No controller repeats a rejected write without pause. All of them want to write here, and the API server rejects
it."""

from collections import Counter
from collections.abc import Callable
from typing import Any

import pytest

from kajitori.api.errors import Conflict, Forbidden, StatusError
from kajitori.api.kinds.apps import DAEMON_SET, DEPLOYMENT, REPLICA_SET, STATEFUL_SET
from kajitori.api.kinds.autoscaling import HORIZONTAL_POD_AUTOSCALER
from kajitori.api.kinds.batch import CRON_JOB, JOB
from kajitori.api.kinds.certificates import CERTIFICATE_SIGNING_REQUEST
from kajitori.api.kinds.core import (
    CONFIG_MAP,
    ENDPOINTS,
    NAMESPACE,
    NODE,
    PERSISTENT_VOLUME,
    PERSISTENT_VOLUME_CLAIM,
    POD,
    REPLICATION_CONTROLLER,
    SECRET,
    SERVICE,
    SERVICE_ACCOUNT,
)
from kajitori.api.kinds.dynamic_resources import RESOURCE_CLAIM, RESOURCE_CLAIM_TEMPLATE, RESOURCE_SLICE
from kajitori.api.kinds.networking import SERVICE_CIDR
from kajitori.api.kinds.policy import POD_DISRUPTION_BUDGET
from kajitori.api.kinds.storage import STORAGE_CLASS, VOLUME_ATTRIBUTES_CLASS
from kajitori.api.times import timestamp
from kajitori.controllers.catalogue import CONTROLLERS
from kajitori.controllers.discovery import DiscoveryController
from kajitori.controllers.legacy_tokens import TRACKING
from kajitori.controllers.settings import Settings
from kajitori.controllers.snapshots.base import SnapshotLoop
from tests.support.devices import DRIVER, device, resource_claim, resource_slice, uses

NOW_S = 1_800_000_000.0
LONG_AGO = timestamp(NOW_S - 3 * 365 * 86400)
WRITES = frozenset(("create", "update", "patch", "delete", "delete_collection"))
LONG_S = 1200.0
TRIES_MAX = 40
"""Allowed attempts of one write in that time: 14 while the pause grows from 5 ms to a minute, then one each minute."""

CONTAINERS = [{"name": "c", "image": "i", "resources": {"requests": {"cpu": "1"}}}]
TEMPLATE = {"metadata": {"labels": {"app": "a"}}, "spec": {"containers": CONTAINERS, "restartPolicy": "Never"}}
SELECTOR = {"matchLabels": {"app": "a"}}
WORKLOAD = {"selector": SELECTOR, "template": TEMPLATE, "replicas": 2}
RUNNING = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": LONG_AGO}]}
ALLOCATED = {
    "allocation": {"devices": {"results": [{"request": "gpu", "driver": DRIVER, "pool": "a", "device": "hot"}]}},
    "reservedFor": [{"resource": "pods", "name": "p", "uid": "p"}],
}
CSI_VOLUME = {
    "accessModes": ["ReadWriteOnce"],
    "csi": {"driver": "disk.example.com", "volumeHandle": "1"},
    "claimRef": {"namespace": "default", "name": "data", "uid": "data"},
}


def make(name: str, namespace: str = "default", **parts: Any) -> dict[str, Any]:
    metadata = {"name": name, "namespace": namespace, "creationTimestamp": LONG_AGO, **parts.pop("metadata", {})}
    return {"metadata": {key: value for key, value in metadata.items() if value}, **parts}


def bootstrap_token() -> dict[str, Any]:
    data = {"token-id": "YWJjZGVm", "token-secret": "eA==", "usage-bootstrap-signing": "dHJ1ZQ=="}
    return make("bootstrap-token-abcdef", "kube-system", type="bootstrap.kubernetes.io/token", data=data)


def finished_job() -> dict[str, Any]:
    done = [{"type": "Complete", "status": "True", "lastTransitionTime": LONG_AGO}]
    spec = {"ttlSecondsAfterFinished": 1, "template": TEMPLATE, "selector": SELECTOR}
    return make(
        "done", spec=spec, status={"conditions": done, "completionTime": LONG_AGO, "uncountedTerminatedPods": {}}
    )


def silent_node() -> dict[str, Any]:
    conditions = [{"type": "Ready", "status": "Unknown", "lastTransitionTime": LONG_AGO}]
    taints = [{"key": "mine", "effect": "NoExecute"}]
    return make("n1", "", spec={"taints": taints}, status={"conditions": conditions})


def claim(name: str = "data", class_name: str = "") -> dict[str, Any]:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return make(name, spec={**spec, "storageClassName": class_name})


SCENE: dict[str, list[tuple[Any, dict[str, Any]]]] = {
    "bootstrap-signer-controller": [
        (SECRET, bootstrap_token()),
        (CONFIG_MAP, make("cluster-info", "kube-public", data={"kubeconfig": "x"})),
    ],
    "certificatesigningrequest-cleaner-controller": [(CERTIFICATE_SIGNING_REQUEST, make("r", "", spec={}))],
    "cronjob-controller": [
        (CRON_JOB, make("c", spec={"schedule": "@yearly", "jobTemplate": {"spec": {"template": TEMPLATE}}}))
    ],
    "daemonset-controller": [(DAEMON_SET, make("d", spec=WORKLOAD))],
    "deployment-controller": [(DEPLOYMENT, make("d", spec=WORKLOAD))],
    "device-taint-eviction-controller": [
        (POD, make("p", metadata={"uid": "p"}, spec={"nodeName": "a", **uses("hot")}, status=RUNNING)),
        (RESOURCE_CLAIM, resource_claim("hot") | {"status": ALLOCATED}),
        (RESOURCE_SLICE, resource_slice("a", device("hot", taints=[{"key": "hot", "effect": "NoExecute"}]))),
    ],
    "disruption-controller": [(POD_DISRUPTION_BUDGET, make("b", spec={"selector": SELECTOR, "minAvailable": 1}))],
    "endpoint-controller": [(SERVICE, make("s", spec={"selector": {"app": "a"}, "ports": [{"port": 80}]}))],
    "endpoint-slice-controller": [
        (SERVICE, make("s", spec={"selector": {"app": "a"}, "ports": [{"port": 80}], "ipFamilies": ["IPv4"]}))
    ],
    "endpoint-slice-mirroring-controller": [
        (SERVICE, make("s", spec={"ports": [{"port": 80}], "ipFamilies": ["IPv4"]})),
        (ENDPOINTS, make("s", subsets=[{"addresses": [{"ip": "192.0.2.1"}], "ports": [{"port": 80}]}])),
    ],
    "ephemeral-volume-controller": [
        (
            POD,
            make(
                "p",
                spec={"volumes": [{"name": "v", "ephemeral": {"volumeClaimTemplate": {"spec": claim()["spec"]}}}]},
                status=RUNNING,
            ),
        )
    ],
    "garbage-collector-controller": [
        (
            CONFIG_MAP,
            make(
                "orphan",
                metadata={
                    "ownerReferences": [{"apiVersion": "apps/v1", "kind": "Deployment", "name": "gone", "uid": "gone"}]
                },
            ),
        )
    ],
    "horizontal-pod-autoscaler": [
        (
            HORIZONTAL_POD_AUTOSCALER,
            make("h", spec={"maxReplicas": 3, "scaleTargetRef": {"kind": "Deployment", "name": "d"}, "metrics": []}),
        )
    ],
    "job-controller": [(JOB, make("j", spec={"selector": SELECTOR, "template": TEMPLATE, "parallelism": 1}))],
    "job-orphan-controller": [
        (POD, make("p", metadata={"finalizers": ["batch.kubernetes.io/job-tracking"]}, spec={}, status=RUNNING))
    ],
    "kajitori.io/local-path": [
        (STORAGE_CLASS, make("fast", "", provisioner="kajitori.io/local-path", volumeBindingMode="Immediate")),
        (NODE, silent_node()),
        (PERSISTENT_VOLUME_CLAIM, claim(class_name="fast")),
    ],
    "legacy-serviceaccount-token-cleaner-controller": [
        (CONFIG_MAP, make(TRACKING.name, TRACKING.namespace, data={"since": LONG_AGO[:10]})),
        (SERVICE_ACCOUNT, make("bot", secrets=[{"name": "old"}])),
        (
            SECRET,
            make(
                "old",
                metadata={"annotations": {"kubernetes.io/service-account.name": "bot"}},
                type="kubernetes.io/service-account-token",
            ),
        ),
    ],
    "namespace-controller": [
        (
            NAMESPACE,
            make("going", "", metadata={"deletionTimestamp": LONG_AGO}, spec={"finalizers": ["kubernetes"]}, status={}),
        ),
        (CONFIG_MAP, make("left", "going")),
    ],
    "node-ipam-controller": [(NODE, silent_node())],
    "node-lifecycle-controller": [(NODE, silent_node())],
    "node-role-controller": [(NODE, silent_node())],
    "persistentvolume-attach-detach-controller": [
        (
            NODE,
            make(
                "n1", "", metadata={"annotations": {"volumes.kubernetes.io/controller-managed-attach-detach": "true"}}
            ),
        ),
        (PERSISTENT_VOLUME, make("v", "", spec=CSI_VOLUME, status={"phase": "Bound"})),
        (
            PERSISTENT_VOLUME_CLAIM,
            make("data", metadata={"uid": "data"}, spec={"volumeName": "v"}, status={"phase": "Bound"}),
        ),
        (
            POD,
            make(
                "p",
                spec={
                    "nodeName": "n1",
                    "containers": [{"name": "c", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}],
                    "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}],
                },
                status={"phase": "Pending"},
            ),
        ),
    ],
    "persistentvolume-binder-controller": [(PERSISTENT_VOLUME, make("v", "", spec={"hostPath": {"path": "/x"}}))],
    "persistentvolume-controller": [(PERSISTENT_VOLUME_CLAIM, claim())],
    "pod-garbage-collector-controller": [
        (POD, make("p", metadata={"deletionTimestamp": LONG_AGO}, spec={}, status={"phase": "Pending"}))
    ],
    "pv-protection-controller": [(PERSISTENT_VOLUME, make("v", "", spec={}))],
    "pvc-protection-controller": [(PERSISTENT_VOLUME_CLAIM, claim())],
    "replicaset-controller": [(REPLICA_SET, make("r", spec=WORKLOAD))],
    "replication-controller": [(REPLICATION_CONTROLLER, make("r", spec={**WORKLOAD, "selector": {"app": "a"}}))],
    "resource-claim-controller": [
        (RESOURCE_CLAIM_TEMPLATE, make("gpu", spec={"spec": {}})),
        (
            POD,
            make(
                "p",
                spec={"resourceClaims": [{"name": "c", "resourceClaimTemplateName": "gpu"}]},
                status={"phase": "Pending"},
            ),
        ),
    ],
    "resource-claim-release-controller": [
        (
            RESOURCE_CLAIM,
            make("used", spec={}, status={"reservedFor": [{"resource": "pods", "name": "gone", "uid": "u"}]}),
        )
    ],
    "root-ca-certificate-publisher-controller": [(NAMESPACE, make("default", "", spec={}))],
    "service-account-controller": [(NAMESPACE, make("default", "", spec={}))],
    "service-cidr-controller": [(SERVICE_CIDR, make("more", "", spec={"cidrs": ["10.97.0.0/24"]}))],
    "service-lb-controller": [
        (NODE, make("n1", "", status={"addresses": [{"type": "InternalIP", "address": "192.0.2.1"}]})),
        (SERVICE, make("s", spec={"type": "LoadBalancer", "ports": [{"port": 8080}]})),
    ],
    "stale-disruption-controller": [
        (
            POD,
            make(
                "p",
                spec={"nodeName": "n1"},
                status={
                    "phase": "Running",
                    "conditions": [{"type": "DisruptionTarget", "status": "True", "lastTransitionTime": LONG_AGO}],
                },
            ),
        )
    ],
    "statefulset-controller": [(STATEFUL_SET, make("s", spec={**WORKLOAD, "serviceName": "s"}))],
    "taint-eviction-controller": [
        (NODE, silent_node()),
        (POD, make("p", spec={"nodeName": "n1", "containers": CONTAINERS}, status=RUNNING)),
    ],
    "token-cleaner-controller": [
        (SECRET, {**bootstrap_token(), "data": {"expiration": "MjAyMC0wMS0wMVQwMDowMDowMFo="}})
    ],
    "ttl-after-finished-controller": [(JOB, finished_job())],
    "ttl-controller": [(NODE, silent_node())],
    "volumeattributesclass-protection-controller": [(VOLUME_ATTRIBUTES_CLASS, make("gold", ""))],
}
LOOPS = [loop for loop in CONTROLLERS if loop is not DiscoveryController and not issubclass(loop, SnapshotLoop)]
"""The snapshot controllers need discovery, and have this test in `snapshots/`."""
REJECTIONS: tuple[Callable[[], StatusError], ...] = (
    lambda: Conflict("the object has been modified"),
    lambda: Forbidden("exceeded quota: small"),
)


@pytest.mark.parametrize("rejection", REJECTIONS, ids=["conflict", "forbidden"])
@pytest.mark.parametrize("loop", LOOPS, ids=lambda loop: loop.name)
def test_rejected_write_is_retried_with_backoff(loops: Any, loop: Any, rejection: Any) -> None:
    tries: Counter[tuple[str, str, str]] = Counter()

    def reject(verb: str, resource: Any, obj: Any) -> None:
        if verb in WRITES:
            name = (obj or {}).get("metadata", {}).get("name", "")
            tries[verb, resource.plural, name] += 1
            raise rejection()

    async def scenario() -> None:
        for resource, obj in SCENE[loop.name]:
            loops.api.put(resource, obj)
        for _ in range(20):
            await loops.settle(LONG_S / 20)

    loops.api.kinds = [CONFIG_MAP, DEPLOYMENT]
    loops.api.reject = reject
    settings = Settings(root_ca_pem="PEM", control_plane_nodes=("n1",), node_grace_s=2 * LONG_S)
    loops.run([DiscoveryController, loop], scenario, settings)
    wanted = {key: count for key, count in tries.items() if key[1] != "events"}
    assert wanted, "the scene does not make this loop write"
    assert max(tries.values()) <= TRIES_MAX, tries.most_common(3)


def test_failed_discovery_is_retried_with_backoff(loops: Any) -> None:
    reads = 0

    async def raw(*_: Any, **__: Any) -> Any:
        nonlocal reads
        reads += 1
        return 503, {}, b""

    async def scenario() -> None:
        await loops.settle(LONG_S)

    loops.api.raw = raw
    loops.run([DiscoveryController], scenario)
    assert 10 < reads <= TRIES_MAX * 2
