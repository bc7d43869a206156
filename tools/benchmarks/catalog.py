"""Every benchmark of `./run bench NAME`. A benchmark is a function that parses its own options and prints a table."""

from collections.abc import Callable
from dataclasses import dataclass
from pkgutil import resolve_name


@dataclass(frozen=True, slots=True)
class Benchmark:
    function: str
    summary: str

    def load(self) -> Callable[[], None]:
        main: Callable[[], None] = resolve_name(f"tools.benchmarks.{self.function}")
        return main


BENCHMARKS = {
    "summary": Benchmark("summary:main", "the main figures in one run, beside upstream's (needs root)"),
    "node": Benchmark("overview:main", "start-up, idle cost and latency of one node; with --upstream, a full one"),
    "install": Benchmark("install_size:main", "disk space of the installed control plane"),
    "inner-loop": Benchmark("node.inner_loop:main", "from a changed source file to its pod, beside kind's way"),
    "usage-record": Benchmark("node.usage_record:main", "disk, memory and CPU time that the usage record takes"),
    "backup": Benchmark("backup:main", "backup and restore of a volume, beside tar with zstd"),
    "scheduled-backups": Benchmark("scheduled_backups:main", "time and space of twelve backups, beside plain restic"),
    "csi": Benchmark("node.csi:main", "time that a CSI volume adds to the start of a pod"),
    "api": Benchmark("overview:main", "applies, patches, creates and reads, compared with upstream"),
    "reads": Benchmark("apiserver.reads:main", "CPU time of a GET, by stage"),
    "writes": Benchmark("apiserver.writes:main", "CPU time of a create, by stage"),
    "journal": Benchmark("apiserver.journal:main", "write throughput with and without the journal, side by side"),
    "processes": Benchmark("apiserver.processes:main", "one API server process and two, with projections"),
    "pauses": Benchmark("apiserver.pauses:main", "how long large responses delay other requests"),
    "flat_cost": Benchmark("apiserver.flat_cost:main", "cost of a write as the number of objects grows"),
    "servers": Benchmark("overview:main", "three API servers on one etcd cluster"),
    "failover": Benchmark("overview:main", "how long writes pause when an API server fails"),
    "loops": Benchmark("overview:main", "CPU time of the controllers per workload, with default sizes"),
    "workloads": Benchmark("controlplane.workloads:main", "the same, with options"),
    "deployments": Benchmark("controlplane.deployments:main", "pods per second that Deployments create"),
    "rollout": Benchmark("controlplane.rollout:main", "a rolling update behind a Service, compared with upstream"),
    "lifecycles": Benchmark("controlplane.lifecycles:main", "Jobs, rolling updates and namespace deletion"),
    "beside": Benchmark("controlplane.beside:main", "the last two, alternating with upstream's control plane"),
    "bystander": Benchmark("controlplane.bystander:main", "delay of one namespace by a mistake in another"),
    "scale": Benchmark("controlplane.scale:main", "150,000 pods on 5,000 simulated nodes, with restarts"),
    "growth": Benchmark("controlplane.growth:main", "costs with ten times the objects, or ten times the pods"),
    "custom-resources": Benchmark("controlplane.custom_resources:main", "CRDs and large objects, beside upstream"),
    "against": Benchmark("against:main", "the main workloads of this checkout and of another commit, in turns"),
    "shortcuts": Benchmark("shortcuts:main", "the gain of each shortcut"),
    "scheduler": Benchmark("controlplane.scheduler:main", "scheduling throughput without an API server"),
    "drain": Benchmark("controlplane.drain:main", "scheduling throughput through the API, compared with upstream"),
    "devices": Benchmark("controlplane.devices:main", "scheduling throughput for pods with DRA claims"),
    "queues": Benchmark("queues:main", "the laboratory's queue policies on 100,000 jobs of a batch system"),
    "single-requests": Benchmark("single_requests:main", "the laboratory's single requests, compared with SimPy"),
    "real-calls": Benchmark("real_calls:main", "calls between three services, in the model and in real containers"),
    "test-clusters": Benchmark("controlplane.test_clusters:main", "start-up time and memory of test clusters"),
    "dashboard": Benchmark("dashboard:main", "the dashboard in Chromium, with 10,000 pods"),
    "playground": Benchmark("playground:main", "download, start-up and commands of the playground in Chromium"),
    "why": Benchmark("why:main", "a scan of 10,000 pods by kajitori why"),
    "commands": Benchmark("commands:main", "user, why, backups and notify, for 20 and 200 namespaces"),
    "copy": Benchmark("controlplane.copying:main", "kajitori test --from, for 10,000 pods in a cluster or a dump"),
    "links": Benchmark("overview:main", "throughput and latency between pods on different machines"),
    "services": Benchmark("network.services:main", "connections through a ClusterIP, and endpoint changes"),
    "policies": Benchmark("network.policies:main", "packet latency and update cost of NetworkPolicies"),
    "dns": Benchmark("network.dns:main", "DNS queries per second and their latency"),
    "ingress": Benchmark("network.ingress:main", "Ingress requests per second, compared with nginx"),
    "exposed": Benchmark("network.exposed:main", "cost of a change with many exposed Services"),
}
