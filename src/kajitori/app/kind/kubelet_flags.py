"""The kubelet's flags that have a field in KubeletConfiguration. A malformed value stays text, which `up` rejects."""

from collections.abc import Callable
from functools import partial

_join = ",".join


def _parse_number(items: list[str]) -> object:
    return int(text) if (text := _join(items)).removeprefix("-").isdecimal() else text


def _parse_bool(items: list[str]) -> object:
    return {"true": True, "false": False}.get(_join(items).lower(), _join(items))


def _parse_map(items: list[str], separator: str = "=") -> object:
    return dict(item.partition(separator)[::2] for item in items)


KUBELET_FLAGS: dict[str, tuple[str, Callable[[list[str]], object]]] = {
    "allowed-unsafe-sysctls": ("allowedUnsafeSysctls", list),
    "cluster-dns": ("clusterDNS", list),
    "container-log-max-files": ("containerLogMaxFiles", _parse_number),
    "container-log-max-size": ("containerLogMaxSize", _join),
    "cpu-cfs-quota": ("cpuCFSQuota", _parse_bool),
    "cpu-manager-policy": ("cpuManagerPolicy", _join),
    "eviction-hard": ("evictionHard", partial(_parse_map, separator="<")),
    "image-gc-high-threshold": ("imageGCHighThresholdPercent", _parse_number),
    "image-gc-low-threshold": ("imageGCLowThresholdPercent", _parse_number),
    "kube-reserved": ("kubeReserved", _parse_map),
    "max-pods": ("maxPods", _parse_number),
    "pod-max-pids": ("podPidsLimit", _parse_number),
    "reserved-cpus": ("reservedSystemCPUs", _join),
    "seccomp-default": ("seccompDefault", _parse_bool),
    "serialize-image-pulls": ("serializeImagePulls", _parse_bool),
    "system-reserved": ("systemReserved", _parse_map),
}
"""For each flag, its field, and the function that makes the field's value from the flag's comma-separated items."""
