"""/metrics of the node: what its agent runs, does and uses, under upstream's names."""

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from cryptography import x509

from kajitori.api.meta import Object
from kajitori.api.objects.pods import is_static
from kajitori.client.events import DROPPED
from kajitori.kit import process_metrics
from kajitori.kit.exposition import Family, Labels, Sample
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.node.volume_stats import claims_of
from kajitori.kubelet.pods.state import PodState

_VOLUMES = {
    "capacityBytes": ("capacity_bytes", "Capacity in bytes of the volume"),
    "availableBytes": ("available_bytes", "Number of available bytes in the volume"),
    "usedBytes": ("used_bytes", "Number of used bytes in the volume"),
    "inodes": ("inodes", "Maximum number of inodes in the volume"),
    "inodesFree": ("inodes_free", "Number of free inodes in the volume"),
    "inodesUsed": ("inodes_used", "Number of used inodes in the volume"),
}


def agent_families(
    config: KubeletConfig, pods: Iterable[PodState], volumes: Mapping[str, list[Object]], now_s: float
) -> Iterator[Family]:
    """`volumes` are the volumes of each pod, by its uid."""
    pods = list(pods)
    states = Counter(runs[0].state.name.lower() for pod in pods for runs in pod.containers.values() if runs)

    def gauge(name: str, help: str, *samples: Sample) -> Family:
        return Family(name, "gauge", help, lambda: samples)

    version: Labels = {"git_version": config.version, "platform": "linux"}
    yield gauge("kubernetes_build_info", "Always 1; the labels say which version runs.", (version, 1))
    yield gauge("kubelet_node_name", "Always 1; the label names the node.", ({"node": config.node_name}, 1))
    running = sum(pod.sandbox is not None for pod in pods)
    yield gauge("kubelet_running_pods", "Pods that have a running sandbox", ({}, running))
    yield gauge(
        "kubelet_running_containers",
        "Containers by their state",
        *(({"container_state": state}, number) for state, number in sorted(states.items())),
    )
    bound = "Pods that are bound to this node and not finished"
    static = sum(is_static(pod.pod) for pod in pods)
    origins: tuple[Sample, ...] = ({"static": "false"}, len(pods) - static), ({"static": "true"}, static)
    yield gauge("kubelet_active_pods", bound, *origins)
    yield gauge("kubelet_desired_pods", "Pods assigned to this node", *origins)
    claims = list(claims_of(volumes))
    for key, (name, help) in _VOLUMES.items():
        samples = [
            ({"namespace": namespace, "persistentvolumeclaim": claim}, found[key]) for namespace, claim, found in claims
        ]
        yield gauge(f"kubelet_volume_stats_{name}", help, *samples)
    for side, file in (("server", config.serving_certificate), ("client", config.client_certificate)):
        if file is not None:
            left = f"Seconds until the kubelet's {side} certificate expires"
            yield gauge(f"kubelet_certificate_manager_{side}_ttl_seconds", left, ({}, _lifetime_s(file, now_s)))
    yield DROPPED.family
    yield from process_metrics.families()


def _lifetime_s(certificate: Path, now_s: float) -> float:
    """The time until a certificate expires. It is infinite for an unreadable one, which must not fail the scrape."""
    try:
        return x509.load_pem_x509_certificate(certificate.read_bytes()).not_valid_after_utc.timestamp() - now_s
    except OSError, ValueError:
        return math.inf
