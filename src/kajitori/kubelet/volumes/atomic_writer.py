"""Writes a volume's files atomically: readers open them through the link `..data`, which one rename replaces."""

import contextlib
import os
import shutil
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from posixpath import normpath

from kajitori.kubelet.volumes.ownership import own_by_group
from kajitori.kubelet.volumes.payload import Payload

DATA = "..data"
NEW_DATA = "..data_tmp"


def write_payload(directory: Path, payload: Payload, group: int | None, now_s: float) -> bool:
    """Returns whether anything changed. With `group`, the files belong to it, and it may read them (fsGroup)."""
    payload = {normpath(name): file for name, file in payload.items()}
    current = directory / DATA
    is_outdated = not (current.exists() and _holds(current, payload))
    try:
        if is_outdated:
            _write_version(directory, payload, group, now_s)
        _link_names(directory, payload)  # an earlier write may have been interrupted before this
    finally:
        _remove_unused_versions(directory)
    return is_outdated


def _write_version(directory: Path, payload: Payload, group: int | None, now_s: float) -> None:
    stamp = datetime.fromtimestamp(now_s, UTC).strftime("..%Y_%m_%d_%H_%M_%S.")
    fresh = Path(tempfile.mkdtemp(prefix=stamp, dir=directory))
    fresh.chmod(0o755)
    for name, file in payload.items():
        path = fresh / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(file.content)
        path.chmod(file.mode)
        if file.owner is not None:
            os.chown(path, file.owner, -1)
    if group is not None:
        own_by_group(directory, group, read_only=True)
    link = directory / NEW_DATA
    link.unlink(missing_ok=True)
    link.symlink_to(fresh.name)
    link.rename(directory / DATA)


def _remove_unused_versions(directory: Path) -> None:
    current = (directory / DATA).resolve().name
    for version in directory.glob("..????_??_??_??_??_??.*"):
        if version.name != current:
            shutil.rmtree(version, ignore_errors=True)


def _holds(current: Path, payload: Payload) -> bool:
    found = {str(path.relative_to(current)) for path in current.rglob("*") if path.is_file()}
    if found != set(payload):
        return False
    return all((current / name).read_bytes() == file.content for name, file in payload.items())


def _link_names(directory: Path, payload: Payload) -> None:
    tops = {name.split("/", 1)[0] for name in payload}
    for entry in directory.iterdir():
        if entry.is_symlink() and not entry.name.startswith("..") and entry.name not in tops:
            with contextlib.suppress(FileNotFoundError):
                entry.unlink()
    for top in tops:
        link = directory / top
        # A directory with that name is a place where another volume is mounted.
        if not link.is_symlink() and not link.exists():
            link.symlink_to(f"{DATA}/{top}")
