"""The kubelet's metrics, with the names that upstream's dashboards and alerts use."""

from collections.abc import Iterator, Sequence

from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import ContainerKind
from kajitori.kit.exposition import Family
from kajitori.kit.series import Counter, Histogram

SHORT_S = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
RUNTIME_S = tuple(0.005 * 2.5**step for step in range(14))
START_S = (0.5, 1, 2, 3, 4, 5, 6, 8, 10, 20, 30, 45, 60, 120, 180, 240, 300, 360, 480, 600, 900, 1200, 1800, 2700, 3600)
PULL_S = (1, 5, 10, 20, 30, 60, 120, 180, 240, 300, 360, 480, 600, 900, 1200, 1800, 2700, 3600)
MOUNT_S = (0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600)
_MB, _GB = 1024**2, 1024**3
IMAGE_SIZES = {
    "GT100GB": 100 * _GB,
    "60GB-100GB": 60 * _GB,
    "40GB-60GB": 40 * _GB,
    "30GB-40GB": 30 * _GB,
    "20GB-30GB": 20 * _GB,
    "10GB-20GB": 10 * _GB,
    "5GB-10GB": 5 * _GB,
    "1GB-5GB": _GB,
    "500MB-1GB": 500 * _MB,
    "100MB-500MB": 100 * _MB,
    "10MB-100MB": 10 * _MB,
    "0-10MB": 0,
}
"""Classes of image sizes: the name in metrics, and the bytes that an image must exceed."""
REJECTIONS = frozenset(
    (
        *("AppArmor", "Evicted", "NodeShutdown", "SysctlForbidden", "UnexpectedAdmissionError"),
        *("OutOfcpu", "OutOfmemory", "OutOfephemeral-storage", "OutOfpods"),
        *("PodOSNotSupported", "PodOSSelectorNodeLabelDoesNotMatch", "SupplementalGroupsPolicyNotSupported"),
    )
)
"""Reasons that are counted by name. All others are combined, because there may be any number of them."""


def rejection_labels(reason: str) -> str:
    if reason in REJECTIONS:
        return reason
    return "OutOfExtendedResources" if reason.startswith("OutOf") else "Other"


def image_size(size_bytes: int) -> str:
    return next((name for name, least in IMAGE_SIZES.items() if size_bytes > least), "N/A")


CONTAINER_TYPES = {
    ContainerKind.INIT: "init_container",
    ContainerKind.SIDECAR: "init_container",
    ContainerKind.MAIN: "container",
    ContainerKind.EPHEMERAL: "ephemeral_container",
}


STATUS_FIELDS = {
    "initContainerStatuses": ContainerKind.INIT,
    "containerStatuses": ContainerKind.MAIN,
    "ephemeralContainerStatuses": ContainerKind.EPHEMERAL,
}


def _histogram(name: str, help: str, labels: str = "", bounds_s: Sequence[float] = SHORT_S) -> Histogram:
    return Histogram(f"kubelet_{name}", help, labels, bounds_s)


class AgentMetrics:
    def __init__(self) -> None:
        self.runtime = _histogram(
            "runtime_operations_duration_seconds", "Latency of runtime operations.", "operation_type", RUNTIME_S
        )
        self.runtime_errors = Counter(
            "kubelet_runtime_operations_errors_total", "Failed runtime operations.", "operation_type"
        )
        self.relist = _histogram("pleg_relist_duration_seconds", "Duration of a relist of all containers.")
        self.relist_interval = _histogram("pleg_relist_interval_seconds", "Interval between relists.")
        self.sync = _histogram("pod_worker_duration_seconds", "Duration of a pod sync.", "operation_type")
        self.start = _histogram(
            "pod_start_duration_seconds", "Time from first seeing a pod until its containers run.", bounds_s=START_S
        )
        self.start_total = _histogram(
            "pod_start_total_duration_seconds",
            "Time from the creation of a pod until its containers run.",
            bounds_s=START_S,
        )
        self.sandboxes = _histogram("run_podsandbox_duration_seconds", "Time to create a sandbox.", "runtime_handler")
        self.sandbox_errors = Counter(
            "kubelet_run_podsandbox_errors_total", "Sandboxes that could not be created.", "runtime_handler"
        )
        self.pulls = _histogram(
            "image_pull_duration_seconds",
            "Duration of image pulls, including the time in the queue.",
            "image_size_in_bytes",
            PULL_S,
        )
        self.rejections = Counter("kubelet_admission_rejections_total", "Pods that were not taken.", "reason")
        self.mounts = Histogram(
            "storage_operation_duration_seconds",
            "Duration of volume operations.",
            "volume_plugin operation_name status migrated",
            MOUNT_S,
        )
        self.started_pods = Counter("kubelet_started_pods_total", "Sandboxes created.", "")
        self.started_pod_errors = Counter("kubelet_started_pods_errors_total", "Sandboxes that could not be.", "")
        self.started_containers = Counter("kubelet_started_containers_total", "Containers begun.", "container_type")
        self.container_errors = Counter(
            "kubelet_started_containers_errors_total", "Containers that could not be.", "code container_type"
        )
        self.terminated_containers = Counter(
            "kubelet_terminated_containers_total", "Containers that terminated.", "container_type exit_code reason"
        )
        self.evictions = Counter("kubelet_evictions", "Evicted pods, by eviction signal.", "eviction_signal")
        self.preemptions = Counter(
            "kubelet_preemptions", "Pods preempted for critical pods, by resource.", "preemption_signal"
        )
        self.provider_errors = Counter(
            "kubelet_credential_provider_plugin_errors_total", "Errors of credential providers.", "plugin_name"
        )
        self.providers = _histogram(
            "credential_provider_plugin_duration", "Latency of credential providers.", "plugin_name"
        )
        self.probes = Counter(
            "prober_probe_total",
            "Probes by result.",
            "probe_type result container pod namespace pod_uid",
        )
        self.probe_durations = Histogram(
            "prober_probe_duration_seconds", "Duration of probes.", "probe_type container pod namespace", SHORT_S
        )

    def forget_probes(self, pod: Object) -> None:
        self.probes.remove(pod_uid=uid_of(pod))
        self.probe_durations.remove(pod=name_of(pod), namespace=namespace_of(pod))

    def count_ends(self, old: Object, new: Object) -> None:
        """Count the containers that the pod's new status shows as ended, and the old one does not."""
        for field, kind in STATUS_FIELDS.items():
            known = {status["name"] for status in old.get(field) or () if "terminated" in status["state"]}
            for status in new.get(field) or ():
                if (end := status["state"].get("terminated")) and status["name"] not in known:
                    self.terminated_containers.add(CONTAINER_TYPES[kind], str(end["exitCode"]), end.get("reason", ""))

    def families(self) -> Iterator[Family]:
        """The metrics of /metrics."""
        operations = self.runtime.family
        yield operations
        yield Family(
            "kubelet_runtime_operations_total",
            "counter",
            "Runtime operations.",
            lambda: [(labels, sum(found.counts)) for labels, found in operations.read()],  # type: ignore[union-attr]
        )
        for series in (
            *(self.relist, self.relist_interval, self.sync, self.start, self.start_total),
            *(self.sandboxes, self.pulls, self.mounts, self.providers),
        ):
            yield series.family
        for counter in (
            self.runtime_errors,
            self.started_pods,
            self.started_pod_errors,
            self.started_containers,
            self.container_errors,
            self.terminated_containers,
            self.evictions,
            self.preemptions,
            self.sandbox_errors,
            self.rejections,
            self.provider_errors,
        ):
            yield counter.family

    def probe_families(self) -> Iterator[Family]:
        """The metrics of /metrics/probes."""
        yield self.probes.family
        yield self.probe_durations.family
