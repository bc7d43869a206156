"""The flags of kube-controller-manager, for `kajitori controllers`; `kajitori up` takes the cluster-wide ones.

`app/settings/controllers.py` reads them.
"""

from kajitori.app.flags.component import UNNEEDED, component_options
from kajitori.app.flags.features import FEATURE_GATES_HELP
from kajitori.app.flags.table import OptionTable
from kajitori.configuration.option import Option

_CLUSTER = (
    Option(
        "controllers",
        "Controllers to run: `*` for the default set, `NAME` to enable one, `-NAME` to disable one.",
        "list",
        "NAME,...",
        default="*",
    ),
    Option(
        "node-monitor-grace-period",
        "Time without a heartbeat before a node is marked unreachable.",
        metavar="DURATION",
        default="50s",
    ),
    Option(
        "node-startup-grace-period",
        "Time that a new node has to send its first heartbeat.",
        metavar="DURATION",
        default="1m",
    ),
    Option("node-eviction-rate", "Failed nodes per second from which pods are evicted.", "share", default="0.1"),
    Option("secondary-node-eviction-rate", "Eviction rate in a large, unhealthy zone.", "share", default="0.01"),
    Option(
        "large-cluster-size-threshold", "Number of nodes above which a zone counts as large.", "number", default="50"
    ),
    Option(
        "unhealthy-zone-threshold",
        "Fraction of NotReady nodes above which a zone is unhealthy.",
        "share",
        default="0.55",
    ),
    Option(
        "disable-force-detach-on-timeout",
        "Never detach a mounted volume from a failed node, unless it has the out-of-service taint.",
        "flag",
        default="false",
    ),
    Option("terminated-pod-gc-threshold", "Number of terminated pods to keep; 0 for all.", "integer", default="12500"),
    Option("max-endpoints-per-slice", "Maximum number of endpoints in an EndpointSlice.", "number", default="100"),
    Option(
        "mirroring-max-endpoints-per-subset",
        "Maximum number of addresses mirrored from each subset of custom Endpoints.",
        "number",
        default="1000",
    ),
    Option(
        "horizontal-pod-autoscaler-sync-period",
        "Interval at which HorizontalPodAutoscalers are reconciled.",
        metavar="DURATION",
        default="15s",
    ),
    Option(
        "horizontal-pod-autoscaler-downscale-stabilization",
        "Stabilization window for scaling down.",
        metavar="DURATION",
        default="5m",
    ),
    Option(
        "horizontal-pod-autoscaler-tolerance",
        "Minimum relative deviation from the target that triggers scaling.",
        "share",
        default="0.1",
    ),
    Option(
        "horizontal-pod-autoscaler-cpu-initialization-period",
        "Period after pod start in which CPU samples may be skipped.",
        metavar="DURATION",
        default="5m",
    ),
    Option(
        "horizontal-pod-autoscaler-initial-readiness-delay",
        "Period after pod start in which readiness changes count as initial readiness.",
        metavar="DURATION",
        default="30s",
    ),
    Option("allocate-node-cidrs", "Allocate a pod CIDR to each node.", "flag", default="true"),
    Option(
        "cluster-cidr",
        "Pod IP range, one per IP family.",
        metavar="CIDR,...",
        alias="pod-cidr",
        default="10.244.0.0/16",
    ),
    Option("node-cidr-mask-size", "Prefix length of a node's pod CIDR in a single-stack cluster.", "number"),
    Option("node-cidr-mask-size-ipv4", "Prefix length of a node's IPv4 pod CIDR.", "number", default="24"),
    Option("node-cidr-mask-size-ipv6", "Prefix length of a node's IPv6 pod CIDR.", "number", default="64"),
    Option("cluster-signing-duration", "Maximum lifetime of signed certificates.", metavar="DURATION", default="8760h"),
    Option(
        "cluster-signing-cert-file",
        "CA certificate that signs CertificateSigningRequests, instead of the cluster CA.",
        "file",
    ),
    Option("cluster-signing-key-file", "Private key for --cluster-signing-cert-file.", "file"),
    *(
        Option(f"cluster-signing-{signer}-{end}-file", "", "file", hidden=True)
        for signer in ("kubelet-serving", "kubelet-client", "kube-apiserver-client")
        for end in ("cert", "key")
    ),
    Option(
        "legacy-service-account-token-clean-up-period",
        "Time after which an unused, auto-generated token Secret is deleted.",
        metavar="DURATION",
        default="8760h",
    ),
    Option("feature-gates", FEATURE_GATES_HELP, "list", "NAME=BOOL,..."),
)

CONCURRENT = {
    "concurrent-cron-job-syncs": "cronjob-controller",
    "concurrent-daemonset-syncs": "daemonset-controller",
    "concurrent-deployment-syncs": "deployment-controller",
    "concurrent-endpoint-syncs": "endpoint-controller",
    "concurrent-service-endpoint-syncs": "endpoint-slice-controller",
    "mirroring-concurrent-service-endpoint-syncs": "endpoint-slice-mirroring-controller",
    "concurrent-ephemeralvolume-syncs": "ephemeral-volume-controller",
    "concurrent-gc-syncs": "garbage-collector-controller",
    "concurrent-horizontal-pod-autoscaler-syncs": "horizontal-pod-autoscaler",
    "concurrent-job-syncs": "job-controller",
    "concurrent-namespace-syncs": "namespace-controller",
    "concurrent-replicaset-syncs": "replicaset-controller",
    "concurrent_rc_syncs": "replication-controller",
    "concurrent-statefulset-syncs": "statefulset-controller",
    "concurrent-ttl-after-finished-syncs": "ttl-after-finished-controller",
}
"""The controller whose number of workers each option sets."""

_OWN = (
    *component_options(10257, "kube-controller-manager"),
    Option("root-ca-file", "Certificates published to every namespace as kube-root-ca.crt.", "file"),
    Option(
        "use-service-account-credentials",
        "With --kubeconfig, use a separate service account for each controller.",
        "flag",
        default="false",
    ),
)

_UNNEEDED = """
    attach-detach-reconcile-sync-period authentication-kubeconfig authentication-skip-lookup
    authentication-token-webhook-cache-ttl authentication-tolerate-lookup-failure authorization-kubeconfig
    authorization-webhook-cache-authorized-ttl authorization-webhook-cache-unauthorized-ttl cert-dir
    cloud-config cloud-provider cluster-name
    cluster-signing-legacy-unknown-cert-file cluster-signing-legacy-unknown-key-file
    concurrent-resource-quota-syncs concurrent-service-syncs concurrent-serviceaccount-token-syncs
    concurrent-validating-admission-policy-status-syncs configure-cloud-routes contention-profiling
    controller-start-interval disable-attach-detach-reconcile-sync enable-dynamic-provisioning
    enable-garbage-collector enable-hostpath-provisioner endpoint-updates-batch-period
    endpointslice-updates-batch-period flex-volume-plugin-dir kube-api-burst kube-api-content-type kube-api-qps
    leader-elect-resource-lock logging-format min-resync-period
    mirroring-endpointslice-updates-batch-period namespace-sync-period
    node-monitor-period profiling pvclaimbinder-sync-period
    requestheader-allowed-names requestheader-client-ca-file requestheader-extra-headers-prefix
    requestheader-group-headers requestheader-uid-headers requestheader-username-headers
    resource-quota-sync-period route-reconciliation-period service-account-private-key-file
    service-cluster-ip-range tls-cipher-suites tls-min-version v vmodule
"""
WITHOUT_EFFECT = tuple(dict.fromkeys((_UNNEEDED + UNNEEDED).split()))
"""Flags of kube-controller-manager that are accepted but ignored, with a warning."""

_TITLE = "Controller manager flags"
_CONCURRENT = tuple(Option(name, "Number of workers for one namespace.", "number", hidden=True) for name in CONCURRENT)
CONTROLLERS = OptionTable(
    "controllers",
    _TITLE,
    (*_CLUSTER, *_CONCURRENT, *_OWN, *(Option(name, "", hidden=True) for name in WITHOUT_EFFECT)),
)
CONTROLLERS_OF_CLUSTER = OptionTable("controllers", _TITLE, (*_CLUSTER, *_CONCURRENT))
