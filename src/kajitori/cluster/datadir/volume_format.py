"""The format of the data directory, which depends on the volumes that it holds.

A version rejects a format that it does not know. The format is the lowest that describes the directory now, so a
machine that uses no newer feature can be rolled back.
"""

import os
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.volume_copies import is_current_copy
from kajitori.cluster.datadir.volume_inventory import describe_missing_disk, take_inventory

PLAIN_VOLUMES = 1
"""Every volume is a directory with its files."""
MANAGED_VOLUMES = 2
"""A volume is a disk image, or is still being copied. Some versions that read only format 1 would start its pods on the
image's directory, or on an empty one."""
OWN_NODES = 6
"""Nodes have their own files or options. Earlier versions would start pods on empty directories, or on the host's."""
LOCAL_VOLUMES = 8
"""A node has provisioned volumes of type `local`, which earlier versions would neither mount nor clone correctly."""


def volume_format(layout: Layout) -> int:
    """Return the lowest format that describes the volumes; the highest without their disk. Raises OSError."""
    volumes = take_inventory(layout)
    has_local = any(each.declared and each.declared.has_type_local for each in volumes)
    if has_local or _has_marks(layout) or describe_missing_disk(layout) or not is_current_copy(layout):
        return LOCAL_VOLUMES
    if any(each.name.startswith("node-") and os.path.lexists(each.entry / "paths.json") for each in volumes):
        return OWN_NODES
    return MANAGED_VOLUMES if any(_is_managed(each.directory) for each in volumes) else PLAIN_VOLUMES


def _has_marks(layout: Layout) -> bool:
    """Release 3bfc2367 kept a file for each volume of type `local`. These count until there is a list of volumes."""
    return not layout.volume_list.exists() and any(layout.root.glob("nodes/*/kubelet/local-volumes/*"))


def _is_managed(directory: Path) -> bool:
    if directory.name.startswith("."):
        return directory.name.startswith(".pvc-") and directory.name.endswith(".draft")
    return holds_image(directory)


def holds_image(directory: Path) -> bool:
    """Whether the directory is that of a volume with an enforced size."""
    from kajitori.api.objects.local_path import IMAGE_FILE, SIZE_FILE  # most commands need nothing of the API

    files = (directory / IMAGE_FILE, directory / SIZE_FILE)
    return os.access(directory, os.X_OK) and all(path.is_file() for path in files)
