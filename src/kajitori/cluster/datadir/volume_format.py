"""The format of the data directory, which depends on the volumes that it holds.

A version rejects a format that it does not know. The format is the lowest that describes the directory now, so a
machine that uses no newer feature can be rolled back.
"""

import os
from pathlib import Path

PLAIN_VOLUMES = 1
"""Every volume is a directory with its files."""
MANAGED_VOLUMES = 2
"""A volume is a disk image, or is still being copied. Some versions that read only format 1 would start its pods on the
image's directory, or on an empty one."""
OWN_NODES = 6
"""Nodes have their own files or options. Earlier versions would start pods on empty directories, or on the host's."""
LOCAL_VOLUMES = 8
"""A node has provisioned volumes of type `local`, which earlier versions would neither mount nor clone correctly."""


def volume_format(volumes: Path) -> int:
    """`volumes` is that directory in the data directory. Raises OSError."""
    if any(volumes.parent.glob("nodes/*/kubelet/local-volumes/*")):  # see `kubelet.node.local_path_marks`
        return LOCAL_VOLUMES
    if any(volumes.glob("node-*/paths.json")):
        return OWN_NODES
    found = volumes.iterdir() if volumes.is_dir() else ()
    return MANAGED_VOLUMES if any(map(_is_managed, found)) else PLAIN_VOLUMES


def _is_managed(directory: Path) -> bool:
    if directory.name.startswith("."):
        return directory.name.startswith(".pvc-") and directory.name.endswith(".draft")
    return holds_image(directory)


def holds_image(directory: Path) -> bool:
    """Whether the directory is that of a volume with an enforced size."""
    from kajitori.api.objects.local_path import IMAGE_FILE, SIZE_FILE  # most commands need nothing of the API

    files = (directory / IMAGE_FILE, directory / SIZE_FILE)
    return os.access(directory, os.X_OK) and all(path.is_file() for path in files)
