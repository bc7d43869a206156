"""Applies Container Device Interface (CDI) specs through CRI, which works on every version of containerd.

CRI can express variables, bind mounts, existing device nodes and groups. Specs that need more, such as hooks, are left
to the runtime.
"""

import logging
import os
import stat
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from kajitori.api.meta import Object
from kajitori.api.yaml_documents import load_yaml
from kajitori.kubelet.devices.edits import ContainerEdits, DeviceProblem
from kajitori.kubelet.runtime.interface import Device, Mount

logger = logging.getLogger(__name__)

SPEC_BYTES_MAX = 16 * 1024 * 1024
_SUPPORTED = frozenset({"env", "mounts", "deviceNodes", "additionalGids"})
_PROPAGATION = {"rslave": "HostToContainer", "rshared": "Bidirectional"}
_MOUNT_OPTIONS = frozenset({"ro", "rw", "bind", "rbind", "private", "rprivate", *_PROPAGATION})


class NeedsRuntime(DeviceProblem):
    """The spec needs something that CRI cannot express."""


def resolve(names: Sequence[str], directories: Sequence[Path], on_host: Callable[[str], Path]) -> ContainerEdits:
    """The edits of the named devices. Later directories take precedence. Raises DeviceProblem."""
    found: dict[str, list[tuple[Path, Object, Object]]] = {}
    for directory in directories:
        here: dict[str, list[tuple[Path, Object, Object]]] = {}
        for path, spec in _specs(directory):
            for device in spec["devices"]:
                here.setdefault(f"{spec['kind']}={device['name']}", []).append((path, spec, device))
        found |= here
    if missing := [name for name in names if name not in found]:
        places = " or ".join(map(str, directories))
        raise DeviceProblem(f"unresolvable CDI devices {', '.join(missing)}: no valid spec in {places} defines them")
    edits, applied = ContainerEdits(), set()
    for name in names:
        (path, spec, device), *others = found[name]
        if others:
            raise DeviceProblem(f"CDI device {name} is defined twice, in {path} and {others[0][0]}")
        try:
            for holder in (device,) if path in applied else (spec, device):
                _apply(holder.get("containerEdits") or {}, edits, on_host)
        except NeedsRuntime as what:
            raise NeedsRuntime(f"CDI device {name} uses {what}") from None
        except (KeyError, TypeError, ValueError, AttributeError) as error:
            raise DeviceProblem(f"CDI device {name}: invalid containerEdits in {path}: {error!r}") from None
        applied.add(path)
    return edits


def _specs(directory: Path) -> Iterator[tuple[Path, Object]]:
    """A faulty file is skipped, so that it affects only its own devices."""
    for path in sorted((*directory.glob("*.json"), *directory.glob("*.yaml"))):
        try:
            if not path.is_file() or path.stat().st_size > SPEC_BYTES_MAX:
                raise ValueError(f"not a regular file of at most {SPEC_BYTES_MAX} bytes")
            spec = load_yaml(path.read_bytes())
            if not (spec["kind"] and spec["devices"] and all(device["name"] for device in spec["devices"])):
                raise ValueError("it needs a kind and devices with names")
        except Exception as error:
            logger.warning("ignoring the CDI spec %s: %r", path, error)
        else:
            yield path, spec


def _apply(wanted: Object, edits: ContainerEdits, on_host: Callable[[str], Path]) -> None:
    if others := sorted(name for name, value in wanted.items() if value and name not in _SUPPORTED):
        raise NeedsRuntime(", ".join(others))
    edits.env |= dict(entry.split("=", 1) for entry in wanted.get("env") or ())
    edits.mounts += [_mount(each, on_host) for each in wanted.get("mounts") or ()]
    edits.devices += [_device(each) for each in wanted.get("deviceNodes") or ()]
    edits.groups += [int(group) for group in wanted.get("additionalGids") or () if group]


def _mount(mount: Object, on_host: Callable[[str], Path]) -> Mount:
    options = set(mount.get("options") or ())
    if others := sorted(options - _MOUNT_OPTIONS):
        raise NeedsRuntime(f"the mount options {', '.join(others)}")
    if mount.get("type") not in (None, "", "bind", "none"):
        raise NeedsRuntime(f"a mount of type {mount['type']}")
    source = on_host(mount["hostPath"])
    if not source.exists():  # the runtime would create an empty directory
        raise DeviceProblem(f"the host path {source} of a CDI mount does not exist")
    propagation = next((mode for option, mode in _PROPAGATION.items() if option in options), "None")
    return Mount(mount["containerPath"], str(source), "ro" in options, propagation)


def _device(node: Object) -> Device:
    source = node.get("hostPath") or node["path"]
    try:
        found = Path(source).stat()
    except OSError:
        raise NeedsRuntime(f"the device node {source} that the host does not have") from None
    actual = {
        "type": "b" if stat.S_ISBLK(found.st_mode) else "c",
        "major": os.major(found.st_rdev),
        "minor": os.minor(found.st_rdev),
        "uid": found.st_uid,
        "gid": found.st_gid,
        "fileMode": stat.S_IMODE(found.st_mode),
    }
    asked = node | ({"fileMode": node["fileMode"] & 0o7777} if node.get("fileMode") else {})
    if differing := [name for name, value in actual.items() if asked.get(name) not in (None, "", value)]:
        raise NeedsRuntime(f"a {differing[0]} that differs from the host's {source}")
    return Device(node["path"], source, node.get("permissions") or "rwm")
