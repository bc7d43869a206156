"""Reads an administrator's settings for runtimes and registries from the host's own containerd configuration.

Each node runs a containerd of its own, whose file is rewritten at each start. Runtimes for RuntimeClasses (gVisor,
Kata, NVIDIA), mirrors, private CAs and logins of registries are taken from the files that their manuals name:
/etc/containerd/config.toml with its imports, and /etc/containerd/certs.d.
"""

import logging
from collections.abc import Iterator, Mapping
from copy import deepcopy
from dataclasses import dataclass, field
from glob import iglob
from pathlib import Path
from typing import Any

logger = logging.getLogger(__name__)

HOST_CONFIG = Path("/etc/containerd/config.toml")
CERTIFICATES = "/etc/containerd/certs.d"
RUNC = "io.containerd.runc.v2"
BY_SYSTEMD = "SystemdCgroup"
Table = dict[str, Any]
_RUNTIME_PLUGINS = ("io.containerd.cri.v1.runtime", "io.containerd.grpc.v1.cri", "cri")
IMAGE_PLUGINS = ("io.containerd.cri.v1.images", "io.containerd.grpc.v1.cri", "cri")
"""Names of the same settings in versions 3, 2 and 1 of the configuration."""


@dataclass(frozen=True, slots=True)
class HostContainerd:
    runtimes: Mapping[str, Table] = field(default_factory=dict)
    """Runtimes by the handler that a RuntimeClass names, without our own."""
    default_runtime: str = ""
    registry: Table = field(default_factory=dict)


def read_host_containerd(path: Path, own_runtime: str, *, systemd_cgroups: bool = False) -> HostContainerd:
    """An unreadable file must not keep containers from running: it is left out, and the log says why."""
    found = _read(path)
    runtimes = {
        name: _fitted(runtime, systemd_cgroups=systemd_cgroups)
        for name, runtime in found.runtimes.items()
        if name != own_runtime
    }
    default = found.default_runtime if found.default_runtime in runtimes else ""
    return HostContainerd(runtimes, default, found.registry)


def uses_systemd_cgroups(path: Path) -> bool:
    """Whether the host's own containerd leaves cgroups to systemd."""
    return any((runtime.get("options") or {}).get(BY_SYSTEMD) is True for runtime in _read(path).runtimes.values())


def _read(path: Path) -> HostContainerd:
    found = HostContainerd()
    for file, document in _documents(path, set()):
        try:
            found = _joined(found, document.get("plugins") or {})
        except (AttributeError, TypeError) as error:
            logger.warning("%s is ignored: it is not a containerd configuration (%s)", file, error)
    return found


def _joined(found: HostContainerd, plugins: Table) -> HostContainerd:
    runtimes, registry, default = dict(found.runtimes), dict(found.registry), found.default_runtime
    for name in _RUNTIME_PLUGINS:
        settings = (plugins.get(name) or {}).get("containerd") or {}
        runtimes |= {handler: dict(runtime) for handler, runtime in (settings.get("runtimes") or {}).items()}
        default = settings.get("default_runtime_name") or default
    for name in IMAGE_PLUGINS:
        registry |= (plugins.get(name) or {}).get("registry") or {}
    return HostContainerd(runtimes, default, registry)


def _documents(path: Path, seen: set[Path]) -> Iterator[tuple[Path, Table]]:
    """The file and its imports, which override it."""
    seen.add(path)
    try:
        text = path.read_text()
        import tomllib

        document = tomllib.loads(text)
    except FileNotFoundError:
        return
    except (OSError, ValueError) as error:
        logger.warning("%s is ignored: %s", path, error)
        return
    yield path, document
    for pattern in document.get("imports") or ():
        for name in sorted(iglob(str(path.parent / str(pattern)))):  # noqa: PTH207 -- a pattern may be absolute
            if Path(name) not in seen:
                yield from _documents(Path(name), seen)


def _fitted(runtime: Table, *, systemd_cgroups: bool) -> Table:
    """Adapts a runtime to the cgroups of this node's pods."""
    found = deepcopy(runtime)
    if systemd_cgroups and found.get("runtime_type") == RUNC:
        found["options"] = {**(found.get("options") or {}), BY_SYSTEMD: True}
    elif (found.get("options") or {}).get(BY_SYSTEMD):
        found["options"][BY_SYSTEMD] = False
    return found
