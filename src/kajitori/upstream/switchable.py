"""The feature gates that Kajitori implements in both states. `--feature-gates` rejects a change of any other."""

SWITCHABLE = frozenset(
    (
        "ClusterTrustBundle",
        "ClusterTrustBundleProjection",
        "DRADeviceTaintRules",
        "GangScheduling",
        "GenericWorkload",
        "HPAConfigurableTolerance",
        "PodCertificateRequest",
        "StorageVersionMigrator",
    )
)
