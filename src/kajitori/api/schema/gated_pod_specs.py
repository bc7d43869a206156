"""The two gates whose removal from a pod spec is more than that of a field."""

from collections.abc import Callable, Iterator, Mapping

from kajitori.api.meta import Object

_LISTS = ("containers", "initContainers", "ephemeralContainers")


def _drop_image_volumes(spec: Object) -> bool:
    names = {volume.get("name") for volume in spec.get("volumes") or () if volume.get("image") is not None}
    if names:
        _keep(spec, "volumes", lambda volume: volume.get("image") is None)
        for _, container in _containers(spec):
            _keep(container, "volumeMounts", lambda mount: mount.get("name") not in names)
    return bool(names)


def _drop_restart_rules(spec: Object) -> bool:
    """A sidecar keeps its policy."""
    dropped = False
    for field, container in _containers(spec):
        is_sidecar = field == "initContainers" and container.get("restartPolicy") == "Always"
        for name in ("restartPolicyRules",) if is_sidecar else ("restartPolicy", "restartPolicyRules"):
            dropped |= container.pop(name, None) is not None
    return dropped


def _containers(spec: Object) -> Iterator[tuple[str, Object]]:
    return ((field, container) for field in _LISTS for container in spec.get(field) or ())


def _keep(holder: Object, field: str, wanted: Callable[[Object], bool]) -> None:
    if kept := list(filter(wanted, holder.get(field) or ())):
        holder[field] = kept
    else:
        holder.pop(field, None)


DROPS: Mapping[str, Callable[[Object], bool]] = {
    "ContainerRestartRules": _drop_restart_rules,
    "ImageVolume": _drop_image_volumes,
}
"""Each function changes a spec for its gate, and returns whether it did."""
