"""The page `/configz` of the controllers: the settings in force, as a KubeControllerManagerConfiguration.

Most fields of upstream's type have no name for JSON but Go's own. Those without an effect here are left out.
"""

from collections.abc import Mapping

from kajitori.api.meta import Object
from kajitori.api.values.go_durations import go_duration
from kajitori.app.settings.controllers import ControllersSettings
from kajitori.controllers.settings import Settings

GROUP = "kubecontrollermanager.config.k8s.io"

_WORKERS = {
    "cronjob-controller": ("CronJobController", "ConcurrentCronJobSyncs"),
    "daemonset-controller": ("DaemonSetController", "ConcurrentDaemonSetSyncs"),
    "deployment-controller": ("DeploymentController", "ConcurrentDeploymentSyncs"),
    "endpoint-controller": ("EndpointController", "ConcurrentEndpointSyncs"),
    "endpoint-slice-controller": ("EndpointSliceController", "ConcurrentServiceEndpointSyncs"),
    "endpoint-slice-mirroring-controller": (
        "EndpointSliceMirroringController",
        "MirroringConcurrentServiceEndpointSyncs",
    ),
    "ephemeral-volume-controller": ("EphemeralVolumeController", "ConcurrentEphemeralVolumeSyncs"),
    "garbage-collector-controller": ("GarbageCollectorController", "ConcurrentGCSyncs"),
    "horizontal-pod-autoscaler": ("HPAController", "ConcurrentHorizontalPodAutoscalerSyncs"),
    "job-controller": ("JobController", "ConcurrentJobSyncs"),
    "namespace-controller": ("NamespaceController", "ConcurrentNamespaceSyncs"),
    "replicaset-controller": ("ReplicaSetController", "ConcurrentRSSyncs"),
    "replication-controller": ("ReplicationController", "ConcurrentRCSyncs"),
    "statefulset-controller": ("StatefulSetController", "ConcurrentStatefulSetSyncs"),
    "ttl-after-finished-controller": ("TTLAfterFinishedController", "ConcurrentTTLSyncs"),
}


def in_force(settings: ControllersSettings, workers: Mapping[str, int]) -> Object:
    """`workers` are the numbers of objects that the controllers work on at a time, by the controllers' names."""
    lease = settings.lease
    found: Object = {
        "kind": "KubeControllerManagerConfiguration",
        "apiVersion": f"{GROUP}/v1alpha1",
        "Generic": {
            "Port": settings.port.port,
            **({"Address": settings.port.address} if settings.port.address else {}),
            "LeaderElection": {
                "leaderElect": True,
                "leaseDuration": go_duration(lease.timing.duration_s),
                "renewDeadline": go_duration(lease.timing.renew_s),
                "retryPeriod": go_duration(lease.timing.retry_s),
                "resourceLock": "leases",
                "resourceName": lease.name,
                "resourceNamespace": lease.namespace,
            },
            "Controllers": list(settings.choice.words),
        },
        **_of_loops(settings.loops),
    }
    for loop, (section, field) in _WORKERS.items():
        if loop in workers:
            found[section] = {field: workers[loop], **found.get(section, {})}
    return found


def _mask_sizes(loops: Settings) -> Object:
    if len(loops.pod_cidrs) == 1:
        return {"NodeCIDRMaskSize": loops.node_prefix_lengths[0]}
    pairs = zip(loops.pod_cidrs, loops.node_prefix_lengths, strict=True)
    return {f"NodeCIDRMaskSizeIPv{6 if ':' in cidr else 4}": length for cidr, length in pairs}


def _of_loops(loops: Settings) -> Object:
    scaling, rates = loops.autoscaling, loops.eviction_rates
    return {
        "KubeCloudShared": {"ClusterCIDR": ",".join(loops.pod_cidrs), "AllocateNodeCIDRs": True},
        "EndpointSliceController": {"MaxEndpointsPerSlice": loops.endpoints_per_slice},
        "EndpointSliceMirroringController": {"MirroringMaxEndpointsPerSubset": loops.mirrored_addresses},
        "HPAController": {
            "HorizontalPodAutoscalerSyncPeriod": go_duration(scaling.period_s),
            "HorizontalPodAutoscalerDownscaleStabilizationWindow": go_duration(scaling.stabilization_s),
            "HorizontalPodAutoscalerTolerance": scaling.tolerance,
            "HorizontalPodAutoscalerCPUInitializationPeriod": go_duration(scaling.starting.cpu_s),
            "HorizontalPodAutoscalerInitialReadinessDelay": go_duration(scaling.starting.first_ready_s),
        },
        "LegacySATokenCleaner": {"CleanUpPeriod": go_duration(loops.unused_token_s)},
        "NodeIPAMController": _mask_sizes(loops),
        "NodeLifecycleController": {
            "NodeEvictionRate": rates.normal,
            "SecondaryNodeEvictionRate": rates.secondary,
            "NodeStartupGracePeriod": go_duration(loops.node_startup_grace_s),
            "NodeMonitorGracePeriod": go_duration(loops.node_grace_s),
            "LargeClusterSizeThreshold": rates.large_zone,
            "UnhealthyZoneThreshold": rates.unhealthy_share,
        },
        "PodGCController": {"TerminatedPodGCThreshold": loops.terminated_pods_max},
    }
