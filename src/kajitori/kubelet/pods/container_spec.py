"""The complete definition of one container for the runtime: everything is resolved, nothing is left to decide."""

import hashlib
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace

from kajitori.api.meta import Object, name_of, namespace_of, uid_of
from kajitori.api.objects.pods import ContainerKind
from kajitori.api.values.expansion import Expander
from kajitori.kubelet.devices.edits import ContainerEdits
from kajitori.kubelet.pods.resizing import note
from kajitori.kubelet.runtime import labels
from kajitori.kubelet.runtime.interface import (
    ContainerConfig,
    ContainerRecord,
    Device,
    Mount,
    Namespaces,
    Resources,
    Security,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Resolved:
    """The inputs for a container's configuration that must be looked up first, such as its image and environment."""

    image: str
    attempt: int
    kind: ContainerKind
    environment: Mapping[str, str]
    mounts: tuple[Mount, ...]
    devices: tuple[Device, ...]
    resources: Resources
    security: Security
    namespaces: Namespaces
    termination_host_path: str
    edits: ContainerEdits


def pod_labels(pod: Object) -> dict[str, str]:
    return {labels.POD_NAME: name_of(pod), labels.POD_NAMESPACE: namespace_of(pod), labels.POD_UID: uid_of(pod)}


def container_hash(container: Object) -> str:
    """A hash that changes when the container must be recreated: it covers name and image."""
    essence = json.dumps({"name": container["name"], "image": container["image"]}, sort_keys=True)
    return hashlib.sha256(essence.encode()).hexdigest()[:8]


def has_changed(container: Object, record: ContainerRecord) -> bool:
    """Whether the spec's `container` has another image than the existing one (`record`), which must be replaced."""
    hash_at_creation = record.annotations.get(labels.CONTAINER_HASH, "")
    return hash_at_creation != "" and hash_at_creation != container_hash(container)


def log_path(container: str, attempt: int) -> str:
    """The log's path below the sandbox's log directory."""
    return f"{container}/{attempt}.log"


def _by_path[Placed: (Mount, Device)](added: Iterable[Placed], but: Iterable[Placed]) -> list[Placed]:
    """Return the `added` mounts or devices, one per container path, without the paths that `but` already uses.

    Several allocated devices may add the same path, and the container's own volumes take precedence.
    """
    taken = {each.container_path for each in but}
    by_path = {each.container_path: each for each in added if each.container_path not in taken}
    return list(by_path.values())


def container_config(pod: Object, container: Object, resolved: Resolved) -> ContainerConfig:
    """Build the runtime's configuration for a container. `resolved.edits` are the additions for its devices."""
    environment, edits, security = resolved.environment, resolved.edits, resolved.security
    grace = pod["spec"].get("terminationGracePeriodSeconds")
    expander = Expander(environment)
    return ContainerConfig(
        name=container["name"],
        attempt=resolved.attempt,
        image=resolved.image,
        command=tuple(expander.expand(word) for word in container.get("command") or ()),
        args=tuple(expander.expand(word) for word in container.get("args") or ()),
        working_dir=container.get("workingDir") or "",
        env=tuple({**environment, **edits.env}.items()),
        mounts=(*resolved.mounts, *_by_path(edits.mounts, but=resolved.mounts)),
        devices=(*resolved.devices, *_by_path(edits.devices, but=resolved.devices)),
        cdi_devices=tuple(edits.cdi_devices),
        labels={**pod_labels(pod), labels.CONTAINER_NAME: container["name"]},
        annotations={
            **edits.annotations,
            labels.CONTAINER_HASH: container_hash(container),
            labels.RESTART_COUNT: str(resolved.attempt),
            labels.TERMINATION_PATH: container.get("terminationMessagePath") or "",
            labels.TERMINATION_POLICY: container.get("terminationMessagePolicy") or "File",
            labels.TERMINATION_HOST_PATH: resolved.termination_host_path,
            labels.CONTAINER_RESOURCES: note(pod, container),
            labels.CONTAINER_KIND: str(resolved.kind),
            labels.POD_GRACE_PERIOD: str(30 if grace is None else grace),
        },
        log_path=log_path(container["name"], resolved.attempt),
        stdin=bool(container.get("stdin")),
        stdin_once=bool(container.get("stdinOnce")),
        tty=bool(container.get("tty")),
        resources=resolved.resources,
        security=replace(security, supplemental_groups=(*security.supplemental_groups, *edits.groups)),
        namespaces=resolved.namespaces,
    )
