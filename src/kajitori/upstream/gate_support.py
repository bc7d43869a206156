"""The class of each feature gate that is on by default in a served version. The classes are model-labelled."""

_IMPLEMENTED = """
    AggregatedDiscoveryRemoveBetaType AllowParsingUserUIDFromCertAuth AllowServiceExternalIPs
    AnonymousAuthConfigurableEndpoints AnyVolumeDataSource APIResponseCompression APIServerIdentity
    AuthorizeNodeWithSelectors AuthorizePodWebsocketUpgradeCreatePermission AuthorizeWithSelectors
    ClearingNominatedNodeNameAfterBinding ClusterTrustBundle ClusterTrustBundleProjection ComponentFlagz
    ComponentSLIs ComponentStatusz ConstrainedImpersonation ContainerCheckpoint ContainerRestartRules
    CRDObservedGenerationTracking CRDValidationRatcheting CronJobsScheduledAnnotation CSIServiceAccountTokenSecrets
    CustomResourceFieldSelectors DeploymentReplicaSetTerminatingReplicas DisableCPUQuotaWithExclusiveCPUs
    DisableNodeKubeProxyVersion DRAAdminAccess DRAConsumableCapacity DRADeviceBindingConditions DRADeviceTaintRules
    DRADeviceTaints DRAExtendedResource DRAPartitionableDevices DRAPrioritizedList DRAResourceClaimDeviceStatus
    DRAResourceClaimGranularStatusAuthorization DynamicResourceAllocation EnvFiles
    ExcludeAdmissionWebhookVirtualResources ExecProbeTimeout ExternalServiceAccountTokenSigner GracefulNodeShutdown
    GracefulNodeShutdownBasedOnPodPriority HonorPVReclaimPolicy HostnameOverride HPAConfigurableTolerance
    HPAGeneration HPAScaleToZero HugepageAwareEviction ImageMaximumGCAge ImageVolume
    InPlacePodLevelResourcesVerticalScaling InPlacePodVerticalScaling InPlacePodVerticalScalingInitContainers
    JobBackoffLimitPerIndex JobManagedBy JobPodReplacementPolicy JobSuccessPolicy KubeletCrashLoopBackOffMax
    KubeletEnsureSecretPulledImages KubeletFineGrainedAuthz KubeletInUserNamespace
    KubeletPodResourcesDynamicResources KubeletPodResourcesGet KubeletPodResourcesListUseActivePods KubeletPSI
    KubeletServiceAccountTokenForCredentialProviders LoadBalancerIPMode LogarithmicScaleDown
    ManifestBasedAdmissionControlConfig MatchLabelKeysInPodAffinity MatchLabelKeysInPodTopologySpread
    MatchLabelKeysInPodTopologySpreadSelectorMerge MaxUnavailableStatefulSet MultiCIDRServiceAllocator
    MutableCSINodeAllocatableCount MutablePodResourcesForSuspendedJobs MutableSchedulingDirectivesForSuspendedJobs
    MutatingAdmissionPolicy NFTablesProxyMode NodeDeclaredFeatures NodeInclusionPolicyInPodTopologySpread NodeSwap
    NominatedNodeNameForExpectation OpenAPIEnums OrderedNamespaceDeletion PersistentVolumeClaimUnusedSinceTime
    PodCertificateRequest PodDeletionCost PodIndexLabel PodLevelResources PodLevelResourcesFixDefaulting
    PodLevelResourcesFixKubeletQOSClass PodLifecycleSleepAction PodLifecycleSleepActionAllowZero
    PodObservedGenerationTracking PodReadyToStartContainersCondition PodSchedulingReadiness
    PodTopologyLabelsAdmission PortForwardWebsockets PreferSameTrafficDistribution PreventStaticPodAPIReferences
    ProbeHostPodSecurityStandards ProcMountType RecoverVolumeExpansionFailure RecursiveReadOnlyMounts
    RelaxedDNSSearchValidation RelaxedEnvironmentVariableValidation RelaxedServiceNameValidation
    RemoteRequestHeaderUID ResourceHealthStatus ResourceHealthStatusMessage RestartAllContainersOnContainerExits
    RetryGenerateName ServiceAccountNodeAudienceRestriction ServiceAccountTokenJTI ServiceAccountTokenNodeBinding
    ServiceAccountTokenNodeBindingValidation ServiceAccountTokenPodNodeInfo ServiceCIDRStatusFieldWiping
    ServiceTrafficDistribution SidecarContainers SizeMemoryBackedVolumes StatefulSetAutoDeletePVC
    StatefulSetSemanticRevisionComparison StorageCapacityScoring StorageVersionHash StorageVersionMigrator
    StrictCostEnforcementForVAP StrictCostEnforcementForWebhooks StrictIPCIDRValidation
    StructuredAuthenticationConfiguration StructuredAuthorizationConfiguration SupplementalGroupsPolicy
    TokenRequestServiceAccountUIDValidation TopologyAwareHints TranslateStreamCloseWebsocketRequests
    UserNamespacesSupport VolumeAttributesClass VolumeLimitScaling WatchList WatchListCompression"""
_INTERNAL = """
    AtomicFIFO BtreeWatchCache ClientsAllowCARotation ClientsAllowTLSCacheGC ConcurrentWatchObjectDecode
    ConsistentListFromCache ContextualLogging DeclarativeValidation DeclarativeValidationBeta
    DetectCacheInconsistency DisableAllocatorDualWrite EtcdRangeStream ExtendWebSocketsToKubelet
    HPAOptimizedSelectorStore InformerResourceVersion InOrderInformers InOrderInformersBatchProcess
    ListFromCacheSnapshot NFTablesNetlink NodeControllerLeaseCircuitBreaker OpportunisticBatching PLEGOnDemandRelist
    ResilientWatchCacheInitialization SchedulerAsyncPreemption SchedulerPopFromBackoffQ SchedulerQueueingHints
    SeparateTaintEvictionController SizeBasedListCostEstimate StaleControllerConsistencyDaemonSet
    StaleControllerConsistencyHPA StaleControllerConsistencyJob StaleControllerConsistencyReplicaSet
    StaleControllerConsistencyStatefulSet StorageNamespaceIndex StreamingCollectionEncodingToJSON
    StreamingCollectionEncodingToProtobuf UnauthenticatedHTTP2DOSMitigation UnlockWhileProcessingFIFO
    WatchCacheInitializationPostStartHook WatchListClient WebhookRoundTripLoadBalancing"""
_MISSING = {
    "AllowUnsafeMalformedObjectDeletion": "its delete option is rejected",
    "APIServerTracing": "`--tracing-config-file` is rejected",
    "ChangeContainerStatusOnKubeletRestart": "a restart of the kubelet keeps containers ready, as since 1.35",
    "CPUManagerPolicyBetaOptions CPUManagerPolicyOptions": "`cpuManagerPolicyOptions` is rejected",
    "CSIMigrationPortworx": "the volume is not mounted, with an event",
    "CustomCPUCFSQuotaPeriod": "another `cpuCFSQuotaPeriod` is rejected",
    "DRASchedulerFilterTimeout": "`filterTimeout` is ignored with a warning; the search is bounded by steps",
    "KubeletCgroupDriverFromCRI": "the node configures its runtime from `cgroupDriver` instead",
    "KubeletSeparateDiskGC": "thresholds for `containerfs` are ignored with a warning",
    "KubeletTracing": "`tracing` is ignored with a warning",
    "KubeProxyIPVS": "the Service proxy always uses nftables, and has no option for its mode",
    "LoggingBetaOptions": "`logging` and `--logging-format` are ignored with a warning, or rejected",
    "MemoryManager": "`reservedMemory` and the `Static` policy are rejected",
    "MemoryQoS": "`memoryReservationPolicy` is rejected, and `memoryThrottlingFactor` is ignored with a warning",
    "NativeHistograms": "scrapers get classic histograms",
    "NodeLogQuery": "`enableSystemLogQuery` is ignored with a warning",
    "PodsAPI": "the kubelet has no such socket",
    "ReloadKubeletClientCAFile ReloadKubeletServerCertificateFile RotateKubeletServerCertificate": (
        "their fields are ignored with a warning; the cluster renews the kubelet's certificates"
    ),
    "SELinuxChangePolicy SELinuxMount SELinuxMountReadWriteOncePod": (
        "`seLinuxChangePolicy` and `seLinuxMount` are ignored with a warning"
    ),
    "StructuredAuthenticationConfigurationEgressSelector": "`egressSelectorType` is ignored with a warning",
    "StructuredAuthenticationConfigurationJWKSMetrics": "its two series are absent",
    "SystemdWatchdog": "Kajitori's own watchdog restarts a stalled kubelet",
    "TopologyManagerPolicyBetaOptions TopologyManagerPolicyOptions": "`topologyManagerPolicyOptions` is rejected",
    "UnknownVersionInteroperabilityProxy": "`--peer-ca-file` is rejected",
    "WinDSR WinOverlay WindowsGracefulNodeShutdown": "`up` rejects real nodes on Windows",
}

IMPLEMENTED = frozenset(_IMPLEMENTED.split())
INTERNAL = frozenset(_INTERNAL.split())
"""Gates that select how upstream's code works, and offer no field, option or endpoint."""
MISSING = {name: result for names, result in _MISSING.items() for name in names.split()}
"""Gates whose feature Kajitori lacks, each with what happens to someone who uses it."""
