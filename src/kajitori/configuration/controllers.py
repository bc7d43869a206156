"""Declares each built-in controller once.

The values of `--controllers`, the running loops, their roles and the default audit policy are derived from this table.
It names classes instead of importing them, because the API server reads it too.
"""

from collections.abc import Sequence
from typing import NamedTuple


class Declaration(NamedTuple):
    loops: Sequence[str] = ()
    """Its classes, each as `module:Class` below `kajitori.controllers`."""
    alias: str = ""
    """An older name that `--controllers` also takes."""
    account: str = ""
    """The service account in kube-system with which its loops make requests. Their watches are the manager's."""
    rules: Sequence[str] = ()
    """The account's permissions beyond upstream's role `system:controller:ACCOUNT`, if there is one. A rule is
    `verbs groups resources [names]`, such as `get,delete core configmaps`."""
    gate: str = ""
    """The feature gate without which it neither runs nor has its `rules`."""
    in_api_server: str = ""
    """For a controller without `loops`, the name of the API server's task that does its work."""


DECLARATIONS = {
    "bootstrap-signer-controller": Declaration(
        loops=["bootstrap_tokens:BootstrapSigner"], alias="bootstrapsigner", account="bootstrap-signer"
    ),
    # It runs as a part of the API server's certificate signing.
    "certificatesigningrequest-approving-controller": Declaration(alias="csrapproving"),
    "certificatesigningrequest-cleaner-controller": Declaration(
        loops=["certificates:SigningRequestCleaner"], alias="csrcleaner", account="certificate-controller"
    ),
    "certificatesigningrequest-signing-controller": Declaration(
        alias="csrsigning", in_api_server="certificate signing"
    ),
    "clusterrole-aggregation-controller": Declaration(
        alias="clusterrole-aggregation", in_api_server="cluster role aggregation"
    ),
    "cronjob-controller": Declaration(
        loops=["cronjob.controller:CronJobController"], alias="cronjob", account="cronjob-controller"
    ),
    "daemonset-controller": Declaration(
        loops=["daemonset.controller:DaemonSetController"], alias="daemonset", account="daemon-set-controller"
    ),
    "deployment-controller": Declaration(
        loops=["deployment.controller:DeploymentController"], alias="deployment", account="deployment-controller"
    ),
    "device-taint-eviction-controller": Declaration(
        loops=["device_taints:DeviceTaintEvictionController"],
        account="device-taint-eviction-controller",
        gate="DRADeviceTaints",
    ),
    "disruption-controller": Declaration(
        loops=["disruption:DisruptionController", "stale_disruptions:StaleDisruptionController"],
        alias="disruption",
        account="disruption-controller",
    ),
    "endpoints-controller": Declaration(
        loops=["endpoints.legacy:EndpointsController", "endpoints.dns:DnsEndpointsController"],
        alias="endpoint",
        account="endpoint-controller",
    ),
    "endpointslice-controller": Declaration(
        loops=["endpoints.endpointslice:EndpointSliceController"],
        alias="endpointslice",
        account="endpointslice-controller",
    ),
    "endpointslice-mirroring-controller": Declaration(
        loops=["endpoints.mirroring:EndpointSliceMirroringController"],
        alias="endpointslicemirroring",
        account="endpointslicemirroring-controller",
    ),
    "ephemeral-volume-controller": Declaration(
        loops=["volumes.ephemeral:EphemeralVolumeController"],
        alias="ephemeral-volume",
        account="ephemeral-volume-controller",
    ),
    "garbage-collector-controller": Declaration(
        loops=["garbage.collector:GarbageCollector"], alias="garbagecollector", account="generic-garbage-collector"
    ),
    "horizontal-pod-autoscaler-controller": Declaration(
        loops=["autoscaling.controller:HorizontalPodAutoscalerController"],
        alias="horizontalpodautoscaling",
        account="horizontal-pod-autoscaler",
    ),
    "job-controller": Declaration(
        loops=["job.controller:JobController", "job.orphans:OrphanedJobPodController"],
        alias="job",
        account="job-controller",
    ),
    "kube-apiserver-serving-clustertrustbundle-publisher-controller": Declaration(
        loops=["trust_bundles:ServingBundlePublisher"],
        account="kube-apiserver-serving-clustertrustbundle-publisher",
        gate="ClusterTrustBundle",
    ),
    "legacy-serviceaccount-token-cleaner-controller": Declaration(
        loops=["legacy_tokens:LegacyTokenCleaner"],
        alias="legacy-service-account-token-cleaner",
        account="legacy-service-account-token-cleaner",
    ),
    "local-path-provisioner": Declaration(
        loops=[
            "volumes.local_path:LocalPathProvisioner",
            "snapshots.binder:SnapshotBinder",
            "snapshots.contents:SnapshotContents",
        ],
        account="local-path-provisioner",
        rules=[
            "get core nodes",
            "patch core persistentvolumes,persistentvolumeclaims",
            "update core persistentvolumeclaims/status",
            "create storage.k8s.io storageclasses",
            "create snapshot.storage.k8s.io volumesnapshotclasses",
            "patch snapshot.storage.k8s.io volumesnapshots",
            "create,delete,patch snapshot.storage.k8s.io volumesnapshotcontents",
            "update snapshot.storage.k8s.io volumesnapshots/status,volumesnapshotcontents/status",
        ],
    ),
    "namespace-controller": Declaration(
        loops=["namespace:NamespaceController"], alias="namespace", account="namespace-controller"
    ),
    "node-ipam-controller": Declaration(
        loops=["nodes.ipam:NodeIpamController"], alias="nodeipam", account="node-controller"
    ),
    "node-lifecycle-controller": Declaration(
        loops=["nodes.lifecycle:NodeLifecycleController"], alias="nodelifecycle", account="node-controller"
    ),
    "node-role-controller": Declaration(loops=["nodes.roles:NodeRoleController"], account="node-controller"),
    "persistentvolume-attach-detach-controller": Declaration(
        loops=["volumes.attach_detach:AttachDetachController"], alias="attachdetach", account="attachdetach-controller"
    ),
    "persistentvolume-binder-controller": Declaration(
        loops=["volumes.claims:ClaimBinder", "volumes.volumes:VolumeController"],
        alias="persistentvolume-binder",
        account="persistent-volume-binder",
    ),
    "persistentvolume-protection-controller": Declaration(
        loops=["volumes.protection:VolumeProtection"], alias="pv-protection", account="pv-protection-controller"
    ),
    "persistentvolumeclaim-protection-controller": Declaration(
        loops=["volumes.protection:ClaimProtection"], alias="pvc-protection", account="pvc-protection-controller"
    ),
    "pod-garbage-collector-controller": Declaration(
        loops=["nodes.pod_gc:PodGarbageCollector"], alias="podgc", account="pod-garbage-collector"
    ),
    "podcertificaterequest-cleaner-controller": Declaration(
        loops=["certificates:PodRequestCleaner"], account="podcertificaterequestcleaner", gate="PodCertificateRequest"
    ),
    "podgroup-protection-controller": Declaration(
        loops=["pod_groups:PodGroupProtection"], account="podgroup-protection-controller", gate="GenericWorkload"
    ),
    "replicaset-controller": Declaration(
        loops=["replicaset:ReplicaSetController"], alias="replicaset", account="replicaset-controller"
    ),
    "replicationcontroller-controller": Declaration(
        loops=["replicaset:ReplicationControllerController"],
        alias="replicationcontroller",
        account="replication-controller",
    ),
    "resourceclaim-controller": Declaration(
        loops=["resource_claims:PodClaimController", "resource_claims:ClaimReleaseController"],
        alias="resource-claim-controller",
        account="resource-claim-controller",
    ),
    "resourcequota-controller": Declaration(alias="resourcequota", in_api_server="resource quotas"),
    "root-ca-certificate-publisher-controller": Declaration(
        loops=["namespace_content:RootCAPublisher"], alias="root-ca-cert-publisher", account="root-ca-cert-publisher"
    ),
    "service-cidr-controller": Declaration(
        loops=["service_cidrs:ServiceCidrController"], account="service-cidrs-controller"
    ),
    "service-lb-controller": Declaration(
        loops=["load_balancers:LoadBalancerController"], alias="service", account="service-controller"
    ),
    "serviceaccount-controller": Declaration(
        loops=["namespace_content:ServiceAccountController"],
        alias="serviceaccount",
        account="service-account-controller",
    ),
    "serviceaccount-token-controller": Declaration(alias="serviceaccount-token", in_api_server="token secrets"),
    "statefulset-controller": Declaration(
        loops=["statefulset.controller:StatefulSetController"], alias="statefulset", account="statefulset-controller"
    ),
    "storage-version-migrator-controller": Declaration(
        loops=["storage_migration:StorageVersionMigrator"],
        alias="svm",
        account="storage-version-migrator-controller",
        gate="StorageVersionMigrator",
    ),
    "taint-eviction-controller": Declaration(
        loops=["nodes.eviction:TaintEvictionController"], account="node-controller"
    ),
    "token-cleaner-controller": Declaration(
        loops=["bootstrap_tokens:BootstrapTokenCleaner"], alias="tokencleaner", account="token-cleaner"
    ),
    "ttl-after-finished-controller": Declaration(
        loops=["job.controller:TtlAfterFinishedController"],
        alias="ttl-after-finished",
        account="ttl-after-finished-controller",
    ),
    "ttl-controller": Declaration(loops=["nodes.ttl:NodeTtlController"], alias="ttl", account="ttl-controller"),
    "validatingadmissionpolicy-status-controller": Declaration(in_api_server="type checking of policies"),
    "volumeattributesclass-protection-controller": Declaration(
        loops=["volumes.protection:AttributesProtection"], account="volumeattributesclass-protection-controller"
    ),
}
"""By the name in `--controllers`, which is upstream's where one exists."""
