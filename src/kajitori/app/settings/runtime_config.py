"""Reads `--runtime-config`, which turns API versions on and off."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from kajitori.api.registry import built_in
from kajitori.api.resource import Resource
from kajitori.api.served import in_version
from kajitori.configuration.section import BadConfiguration

_BETAS = {
    "admissionregistration.k8s.io/v1beta1": ("mutatingadmissionpolicies", "mutatingadmissionpolicybindings"),
    "networking.k8s.io/v1beta1": ("ipaddresses", "servicecidrs"),
    "resource.k8s.io/v1beta2": ("deviceclasses", "resourceclaims", "resourceclaimtemplates", "resourceslices"),
    "storage.k8s.io/v1beta1": ("volumeattributesclasses",),
}
"""The versions that are off by default and have the fields of v1. Upstream's other ones are not implemented."""
_WILDCARDS = ("api/all", "api/ga", "api/beta", "api/alpha")
_ESSENTIAL = ("", "apiextensions.k8s.io", "apiregistration.k8s.io", "rbac.authorization.k8s.io")
"""The groups that the API server itself needs."""
_METRICS = "metrics.k8s.io/v1beta1"
"""The built-in replacement of metrics-server. It is on by default, although it is a beta version."""
_VALUES = {"": True, "true": True, "false": False}


@dataclass(frozen=True, slots=True)
class ServedVersions:
    resources: tuple[Resource, ...] = field(default_factory=built_in)
    ignored: tuple[str, ...] = ()
    """Messages about the settings that are not implemented."""
    resource_metrics: bool = True


def read_runtime_config(entries: Sequence[str]) -> ServedVersions:
    """The versions to serve; a specific key wins over a general one. Raises BadConfiguration."""
    if not entries:
        return ServedVersions()
    wanted: dict[str, bool] = {}
    for entry in entries:
        key, _, value = entry.partition("=")
        if value.lower() not in _VALUES:
            raise BadConfiguration(f"--runtime-config {entry}: the value must be true or false")
        wanted["v1" if key in ("api/v1", "/v1") else key] = _VALUES[value.lower()]
    served, ignored, known = [], [], {*_WILDCARDS, _METRICS}
    for resource in (*built_in(), *_betas()):
        is_beta = resource not in built_in()
        keys = (f"{resource.api_version}/{resource.plural}", resource.api_version)
        known.update(keys)
        key = next((key for key in (*keys, "api/beta" if is_beta else "api/ga", "api/all") if key in wanted), "")
        if not wanted.get(key, True) and resource.group in _ESSENTIAL:
            ignored.append(f"--runtime-config {key}=false is ignored for {resource.api_version}: the server needs it")
        elif not wanted.get(key, not is_beta):
            continue
        served.append(resource)
    for key in (key for key, is_on in wanted.items() if is_on):
        if key not in known:
            ignored.append(f"--runtime-config {key} is ignored: this API version is not implemented")
        elif key in _WILDCARDS and key != "api/ga":
            ignored.append(f"--runtime-config {key}: no alpha version is served, nor resource.k8s.io/v1beta1")
    ignored += (f"--runtime-config {key} is ignored: name only {_METRICS}" for key in wanted if f"{_METRICS}/" in key)
    metrics = next((wanted[key] for key in (_METRICS, "api/beta", "api/all") if key in wanted), True)
    return ServedVersions(tuple(served), tuple(dict.fromkeys(ignored)), metrics)


def _betas() -> Iterator[Resource]:
    for resource in built_in():
        for api_version, plurals in _BETAS.items():
            if api_version.startswith(f"{resource.group}/") and resource.plural in plurals and resource.version == "v1":
                yield in_version(resource, api_version.partition("/")[2])
