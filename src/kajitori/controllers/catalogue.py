"""The catalogue of all controllers."""

from kajitori.controllers.autoscaling.controller import HorizontalPodAutoscalerController
from kajitori.controllers.bootstrap_tokens import BootstrapSigner, BootstrapTokenCleaner
from kajitori.controllers.certificates import PodRequestCleaner, SigningRequestCleaner
from kajitori.controllers.controller import Factory
from kajitori.controllers.cronjob.controller import CronJobController
from kajitori.controllers.daemonset.controller import DaemonSetController
from kajitori.controllers.deployment.controller import DeploymentController
from kajitori.controllers.device_taints import DeviceTaintEvictionController
from kajitori.controllers.discovery import DiscoveryController
from kajitori.controllers.disruption import DisruptionController
from kajitori.controllers.endpoints.endpointslice import EndpointSliceController
from kajitori.controllers.endpoints.legacy import EndpointsController
from kajitori.controllers.endpoints.mirroring import EndpointSliceMirroringController
from kajitori.controllers.garbage.collector import GarbageCollector
from kajitori.controllers.job.controller import JobController, TtlAfterFinishedController
from kajitori.controllers.job.orphans import OrphanedJobPodController
from kajitori.controllers.legacy_tokens import LegacyTokenCleaner
from kajitori.controllers.load_balancers import LoadBalancerController
from kajitori.controllers.names import Choice
from kajitori.controllers.namespace import NamespaceController
from kajitori.controllers.namespace_content import RootCAPublisher, ServiceAccountController
from kajitori.controllers.nodes.eviction import TaintEvictionController
from kajitori.controllers.nodes.ipam import NodeIpamController
from kajitori.controllers.nodes.lifecycle import NodeLifecycleController
from kajitori.controllers.nodes.pod_gc import PodGarbageCollector
from kajitori.controllers.nodes.roles import NodeRoleController
from kajitori.controllers.nodes.ttl import NodeTtlController
from kajitori.controllers.pod_groups import PodGroupProtection
from kajitori.controllers.replicaset import ReplicaSetController, ReplicationControllerController
from kajitori.controllers.resource_claims import ClaimReleaseController, PodClaimController
from kajitori.controllers.service_cidrs import ServiceCidrController
from kajitori.controllers.snapshots.binder import SnapshotBinder
from kajitori.controllers.snapshots.contents import SnapshotContents
from kajitori.controllers.stale_disruptions import StaleDisruptionController
from kajitori.controllers.statefulset.controller import StatefulSetController
from kajitori.controllers.storage_migration import StorageVersionMigrator
from kajitori.controllers.trust_bundles import ServingBundlePublisher
from kajitori.controllers.volumes.attach_detach import AttachDetachController
from kajitori.controllers.volumes.claims import ClaimBinder
from kajitori.controllers.volumes.ephemeral import EphemeralVolumeController
from kajitori.controllers.volumes.local_path import LocalPathProvisioner
from kajitori.controllers.volumes.protection import AttributesProtection, ClaimProtection, VolumeProtection
from kajitori.controllers.volumes.volumes import VolumeController
from kajitori.upstream.features import enabled

LOOPS: dict[str, tuple[Factory, ...]] = {
    "bootstrap-signer-controller": (BootstrapSigner,),
    "certificatesigningrequest-cleaner-controller": (SigningRequestCleaner,),
    "cronjob-controller": (CronJobController,),
    "daemonset-controller": (DaemonSetController,),
    "deployment-controller": (DeploymentController,),
    "device-taint-eviction-controller": (DeviceTaintEvictionController,),
    "disruption-controller": (DisruptionController, StaleDisruptionController),
    "endpoints-controller": (EndpointsController,),
    "endpointslice-controller": (EndpointSliceController,),
    "endpointslice-mirroring-controller": (EndpointSliceMirroringController,),
    "ephemeral-volume-controller": (EphemeralVolumeController,),
    "garbage-collector-controller": (GarbageCollector,),
    "horizontal-pod-autoscaler-controller": (HorizontalPodAutoscalerController,),
    "job-controller": (JobController, OrphanedJobPodController),
    "kube-apiserver-serving-clustertrustbundle-publisher-controller": (ServingBundlePublisher,),
    "legacy-serviceaccount-token-cleaner-controller": (LegacyTokenCleaner,),
    "local-path-provisioner": (LocalPathProvisioner, SnapshotBinder, SnapshotContents),
    "namespace-controller": (NamespaceController,),
    "node-ipam-controller": (NodeIpamController,),
    "node-lifecycle-controller": (NodeLifecycleController,),
    "node-role-controller": (NodeRoleController,),
    "persistentvolume-attach-detach-controller": (AttachDetachController,),
    "persistentvolume-binder-controller": (ClaimBinder, VolumeController),
    "persistentvolume-protection-controller": (VolumeProtection,),
    "persistentvolumeclaim-protection-controller": (ClaimProtection,),
    "pod-garbage-collector-controller": (PodGarbageCollector,),
    "podcertificaterequest-cleaner-controller": (PodRequestCleaner,),
    "podgroup-protection-controller": (PodGroupProtection,),
    "replicaset-controller": (ReplicaSetController,),
    "replicationcontroller-controller": (ReplicationControllerController,),
    "resourceclaim-controller": (PodClaimController, ClaimReleaseController),
    "root-ca-certificate-publisher-controller": (RootCAPublisher,),
    "service-cidr-controller": (ServiceCidrController,),
    "service-lb-controller": (LoadBalancerController,),
    "serviceaccount-controller": (ServiceAccountController,),
    "statefulset-controller": (StatefulSetController,),
    "storage-version-migrator-controller": (StorageVersionMigrator,),
    "taint-eviction-controller": (TaintEvictionController,),
    "token-cleaner-controller": (BootstrapTokenCleaner,),
    "ttl-after-finished-controller": (TtlAfterFinishedController,),
    "ttl-controller": (NodeTtlController,),
    "volumeattributesclass-protection-controller": (AttributesProtection,),
}
"""Maps upstream's names, which `names` lists too, to the controllers."""
_GATES: dict[Factory, str] = {
    DeviceTaintEvictionController: "DRADeviceTaints",
    ServingBundlePublisher: "ClusterTrustBundle",
    PodRequestCleaner: "PodCertificateRequest",
    StorageVersionMigrator: "StorageVersionMigrator",
}


def chosen(choice: Choice, *, pod_groups: bool = False) -> tuple[Factory, ...]:
    """Return the controllers that `--controllers` and the feature gates enable.

    The discovery controller always runs, because others need its list of the served kinds.
    """
    has_pod_groups = pod_groups or enabled("GenericWorkload")

    def is_feature_enabled(loop: Factory) -> bool:
        if loop is PodGroupProtection:
            return has_pod_groups
        return loop not in _GATES or enabled(_GATES[loop])

    selected = (loop for name, loops in LOOPS.items() if choice.runs(name) for loop in loops)
    return (DiscoveryController, *filter(is_feature_enabled, selected))


CONTROLLERS = chosen(Choice())
