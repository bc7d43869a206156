"""Puts the machine's CNI plugins into a node's /opt/cni/bin, without replacing those of an installer.

They begin as symbolic links, which serve the runtime at once and also on a full disk. Copies then replace the links,
which lead nowhere inside an installer's pod. Through a hard link, an installer would overwrite the machine's plugin.
"""

import asyncio
import json
import logging
import os
import shutil
from pathlib import Path

from kajitori.kit.durability import sync_path
from kajitori.kit.files import draft_of, replace_file

logger = logging.getLogger(__name__)

_COPIES = ".kajitori-copies"
"""A file with the size and time of each copy, by which it is distinguished from an installer's program."""


async def provide_plugins(installed: Path, bin_dir: Path) -> None:
    """Link and copy the plugins. A failure is only logged, because pods start without the copies."""
    try:
        link_plugins(installed, bin_dir)
        await asyncio.to_thread(_copy_plugins, installed, bin_dir)
    except OSError as error:
        logger.warning("cannot copy the CNI plugins from %s to %s: %s", installed, bin_dir, error)


def link_plugins(installed: Path, bin_dir: Path) -> None:
    """Link the plugins that the node's directory lacks. Raises OSError."""
    bin_dir.mkdir(parents=True, exist_ok=True)
    for plugin in _list_plugins(installed):
        link = bin_dir / plugin.name
        if link.is_symlink() and not link.exists():  # the machine's plugins have moved
            link.unlink()
        if not os.path.lexists(link):
            link.symlink_to(plugin)


def _copy_plugins(installed: Path, bin_dir: Path) -> None:
    """Replace our links, and our copies of plugins that the machine has upgraded since."""
    if os.statvfs(bin_dir).f_flag & os.ST_NOEXEC:
        raise OSError("its file system is mounted with noexec")
    try:
        copies = dict(json.loads((bin_dir / _COPIES).read_bytes()))
    except FileNotFoundError, ValueError, TypeError:
        copies = {}
    for plugin in _list_plugins(installed):
        target = bin_dir / plugin.name
        if not _needs_copy(plugin, target, copies.get(plugin.name)):
            continue
        with draft_of(target) as draft:
            shutil.copy2(plugin, draft)
            sync_path(draft)  # after a power cut, half a copy would count as an installer's program
            if _needs_copy(plugin, target, copies.get(plugin.name)):  # an installer may have been faster
                copies[plugin.name] = _stamp(draft)
                draft.replace(target)
                replace_file(bin_dir / _COPIES, json.dumps(copies).encode())


def _list_plugins(directory: Path) -> list[Path]:
    return [path for path in sorted(directory.iterdir()) if path.is_file() and not path.name.startswith(".")]


def _needs_copy(plugin: Path, target: Path, copied: str | None) -> bool:
    if target.is_symlink():
        return target.readlink() == plugin
    return _stamp(target) == copied and _stamp(plugin) != copied


def _stamp(file: Path) -> str:
    status = file.stat()
    return f"{status.st_size} {int(status.st_mtime)}"
