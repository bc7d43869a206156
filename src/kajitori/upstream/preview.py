"""The feature gates that change in the version after `release.MINOR`, for which no source tree is available.

The stages are those of upstream's `pkg/features/kube_features.go` in v1.37. Most gates that it removes are not listed,
so their names are still accepted with their default.
"""

_CHANGES = {
    ("Alpha", False, False): """
        APIServerWebhookAuthenticationToken AtomicWriteVolumeUserFields CompositePodGroup
        ConsistentListFromCacheSkipTimeoutFallback DRADerivedAttributes DRADeviceCompatibilityGroups
        DRAOptionalNodeOperations DRAPartitionableDevicesType DefaultPodSysctls EmptyDirVolumeMode EvictionRequestAPI
        GRPCContainerProbeTLS H2CContainerProbe InPlacePodVerticalScalingMemoryBackedVolumes
        InPlacePodVerticalScalingSchedulerPreemption InterPodAffinityHostnameFastPath
        KubeProxyNFTablesLocalhostNodePorts KubeletAllocatedPodsEndpoint NodeLifecycleConditions
        PodGroupPreemptionPolicy SchedulerPreQueueingHints StatefulSetRecreateStrategy VolumeBindMountOptions""",
    ("Beta", False, False): """
        DRAFractionalCapacityRange DRAWorkloadResourceClaims GenericWorkload PodAndContainerStatsFromCRI
        PodLevelResourceManagers""",
    ("Beta", True, False): """
        AllowUnsafeMalformedObjectDeletion ConcurrentWatchObjectDecode EtcdRangeStream
        ExcludeAdmissionWebhookVirtualResources HPAGeneration HPAOptimizedSelectorStore HPAScaleToZero
        HugepageAwareEviction KubeletInUserNamespace ManifestBasedAdmissionControlConfig MaxUnavailableStatefulSet
        MemoryQoS NFTablesNetlink NativeHistograms NodeControllerLeaseCircuitBreaker
        PersistentVolumeClaimUnusedSinceTime PodLevelResourcesFixDefaulting PodLevelResourcesFixKubeletQOSClass PodsAPI
        StaleControllerConsistencyHPA StorageCapacityScoring VolumeLimitScaling WatchListCompression
        WebhookRoundTripLoadBalancing""",
    ("GA", True, False): """
        ClusterTrustBundle ClusterTrustBundleProjection DRADeviceTaintRules DRADeviceTaints PodCertificateRequest
        SELinuxMount StorageVersionMigrator""",
    ("GA", True, True): """
        DRAExtendedResource DRAPrioritizedList DRAResourceClaimDeviceStatus HPAConfigurableTolerance HostnameOverride
        InPlacePodVerticalScalingInitContainers NodeDeclaredFeatures PLEGOnDemandRelist
        PodReadyToStartContainersCondition RelaxedServiceNameValidation""",
    ("Deprecated", True, False): "KubeProxyIPVS",
    ("Deprecated", True, True): "DisableCPUQuotaWithExclusiveCPUs",
    ("Deprecated", False, True): "DeclarativeValidationTakeover",
}
STAGES = {name: facts for facts, names in _CHANGES.items() for name in names.split()}
"""The stage, the default and whether it is locked, by gate."""
UNMARKED_FIELDS = {
    "APIServerWebhookAuthenticationToken": ("io.k8s.api.authentication.v1.TokenRequestSpec.attestations",),
    "CSIVolumeHealth": ("io.k8s.api.storage.v1.CSINode.status",),
    "DRADerivedAttributes": (
        "io.k8s.api.resource.v1.DeviceSubRequest.derivedAttributes",
        "io.k8s.api.resource.v1.ExactDeviceRequest.derivedAttributes",
    ),
    "DRADeviceCompatibilityGroups": ("io.k8s.api.resource.v1.DeviceCounterConsumption.compatibilityGroups",),
    "DRANodeAllocatableResources": (
        "io.k8s.api.core.v1.NodeAllocatableResourceClaimStatus.mapping",
        "io.k8s.api.core.v1.NodeAllocatableResourceClaimStatus.overhead",
    ),
}
"""New fields that the available API types lack, or do not mark with their gate."""
FIELD_NUMBERS = {
    "io.k8s.api.core.v1.NodeSystemInfo": {"runningInUserNamespace": 12},
    "io.k8s.api.resource.v1.DeviceCounterConsumption": {"compatibilityGroups": 3},
    "io.k8s.api.resource.v1.DeviceDerivedAttribute": {"name": 1, "expression": 2},
    "io.k8s.api.resource.v1.DeviceSubRequest": {"derivedAttributes": 8},
    "io.k8s.api.resource.v1.ExactDeviceRequest": {"derivedAttributes": 8},
}
"""The protobuf numbers that the available API types lack, from the struct tags in kubectl 1.37."""
MERGED = {"GangScheduling": "GenericWorkload", "WorkloadAwarePreemption": "GenericWorkload"}
"""Removed gates, each with the gate that now guards its feature."""
