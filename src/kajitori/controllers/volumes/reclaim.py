"""Empties released volumes: directories on this machine, and volumes that a pod wipes (Recycle)."""

import asyncio
from pathlib import Path

from kajitori.api.meta import Object, ObjectKey, name_of
from kajitori.api.values import quantity
from kajitori.controllers.volumes.matching import capacity
from kajitori.kit.mounts import remove_tree

RECYCLER_NAMESPACE = "default"
RECYCLER_PREFIX = "recycler-for-"
RECYCLED_CLAIM = "kajitori.io/recycled-claim"
"""The annotation of a recycler pod with the uid of the claim whose data it wipes."""
RECYCLED = ("hostPath", "nfs")
"""Kinds of volume that can be wiped."""
_DELETED_BELOW = "tmp"
_IMAGE = "registry.k8s.io/build-image/debian-base:bookworm-v1.0.6"
_WIPE = 'test -e /scrub && find /scrub -mindepth 1 -delete && test -z "$(ls -A /scrub)" || exit 1'
_GIB = 1 << 30
_WIPE_S_MIN, _WIPE_S_MAX, _WIPE_S_PER_GIB = 60, 2**31 - 1, 30


async def remove_directory(path: str, root: Path = Path("/")) -> None:
    """Delete the directory of a released hostPath volume from the node whose files are in `root`. Raises OSError.

    As upstream, it rejects a path outside /tmp with PermissionError, so that a volume that was created by hand cannot
    cause the deletion of a machine's own data.
    """
    root = await asyncio.to_thread(root.resolve)
    folder = root / path.lstrip("/")
    # Resolve symlinks in the parent, which could lead out of /tmp. If the path itself is one, only the link is removed.
    parent = await asyncio.to_thread(folder.parent.resolve)
    if folder.name in ("", "..") or not parent.is_relative_to(root / _DELETED_BELOW):
        raise PermissionError(f"host_path deleter only supports /tmp/.+ but received provided {path}")
    await asyncio.to_thread(_remove, parent / folder.name)


def _remove(path: Path) -> None:
    if path.is_symlink() or path.is_file():
        path.unlink()
    else:
        remove_tree(path)


def recycler_key(volume: Object) -> ObjectKey:
    return ObjectKey(RECYCLER_NAMESPACE, f"{RECYCLER_PREFIX}{name_of(volume)}")


def recycler(volume: Object) -> Object:
    """The pod that wipes the volume."""
    key, spec = recycler_key(volume), volume["spec"]
    kind = next(kind for kind in RECYCLED if kind in spec)
    size = quantity.value(capacity(volume)) // _GIB
    container = {
        "name": "pv-recycler",
        "image": _IMAGE,
        "command": ["/bin/sh"],
        "args": ["-c", _WIPE],
        "volumeMounts": [{"name": "vol", "mountPath": "/scrub"}],
    }
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": key.name,
            "namespace": key.namespace,
            "annotations": {RECYCLED_CLAIM: spec["claimRef"]["uid"]},
        },
        "spec": {
            "activeDeadlineSeconds": min(max(_WIPE_S_MIN, size * _WIPE_S_PER_GIB), _WIPE_S_MAX),
            "restartPolicy": "Never",
            "volumes": [{"name": "vol", kind: spec[kind]}],
            "containers": [container],
        },
    }
