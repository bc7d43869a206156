"""The data of this machine's local-path volumes in a backup: a tar archive of its own inside the backup.

All functions raise OSError or CommandError.
"""

import asyncio
import os
import subprocess
import tarfile
import tempfile
import time
from pathlib import Path

from kajitori.api.local_path import IMAGE_FILE
from kajitori.app.state.data_dir import volume_directories
from kajitori.app.state.layout import Layout
from kajitori.app.state.locks import is_running
from kajitori.cli.console import progress
from kajitori.cli.interface import CommandError
from kajitori.kit import tar
from kajitori.kit.mounts import remove_tree, unmount_under

MEMBER = "volumes.tar"
_DRAFT = ".restore"


def add_volumes(layout: Layout, backup: tarfile.TarFile, scratch: Path) -> None:
    """`scratch` is a directory with room for an uncompressed copy."""
    directories = [path for path in volume_directories(layout) if not path.name.startswith(".")]
    if not directories:
        progress("this machine has no volumes")
        return
    if mounted := [path.name for path in directories if _is_mounted(path / IMAGE_FILE)]:
        if is_running(layout):
            raise CommandError(
                f"volumes with an enforced size cannot be saved while pods use them ({', '.join(mounted)}): stop "
                "these pods, or the cluster with `kajitori down`"
            )
        os.sync()
    progress(f"saving {len(directories)} volume(s)")
    with tempfile.NamedTemporaryFile(prefix=".kajitori-", dir=scratch) as packed:
        asyncio.run(tar.pack(layout.volumes, [path.name for path in directories], packed.fileno()))
        backup.add(packed.name, MEMBER)


def _is_mounted(image: Path) -> bool:
    if image.is_symlink() or not image.is_file():
        return False
    return bool(subprocess.run(["losetup", "--associated", str(image)], capture_output=True, check=False).stdout)


def restore_volumes(layout: Layout, packed: Path) -> None:
    """Volumes that the backup does not have stay. Those that it replaces are moved aside, on the same file system."""
    draft = layout.volumes / _DRAFT
    remove_tree(draft)
    draft.mkdir(mode=0o700, parents=True)
    try:
        progress("restoring volumes")
        with packed.open("rb") as file:
            asyncio.run(tar.unpack(file.fileno(), draft))
        # The mounts of stopped pods would keep showing the replaced data. Kubelets mount them again, as after a reboot.
        for node in layout.node_folders():
            unmount_under(layout.node(node).root / "kubelet" / "pods")
        aside = layout.volumes / f".before-restore.{time.strftime('%Y%m%d-%H%M%S')}-{os.urandom(2).hex()}"
        for restored in sorted(draft.iterdir()):
            present = layout.volumes / restored.name
            if os.path.lexists(present):
                aside.mkdir(mode=0o700, exist_ok=True)
                present.rename(aside / restored.name)
            restored.rename(present)
        if aside.exists():
            progress(f"the replaced volumes are in {aside}; delete it when you no longer need it")
    finally:
        remove_tree(draft)
