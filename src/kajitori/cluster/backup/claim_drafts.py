"""The place in which `restore --claim` prepares a volume, on the volumes' disk. All functions raise OSError."""

import asyncio
import math
from pathlib import Path

from kajitori.cluster.datadir.layout import Layout
from kajitori.kit import durability, tar
from kajitori.kit.waiting import waiting_for
from kajitori.kubelet.volumes.copy_check import verify_copy


def make_draft(layout: Layout) -> Path:
    layout.volumes.mkdir(mode=0o700, exist_ok=True)
    layout.volumes_draft.mkdir(mode=0o700)
    return layout.volumes_draft


def copy_to_draft(layout: Layout, source: Path) -> Path:
    """Return a verified copy of a volume's directory."""
    copy = make_draft(layout) / source.name
    copy.mkdir()
    with waiting_for(f"the copy of {source}"), durability.syncing_file_system(copy):
        asyncio.run(tar.copy_tree(source, copy))
        verify_copy(source, copy, since_s=math.inf)
    return copy
