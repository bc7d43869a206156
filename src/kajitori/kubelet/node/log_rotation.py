"""Rotates container logs: the file is renamed, and the runtime reopens the log.

Older files are compressed, except for the newest of them, which somebody may still be reading.
"""

import asyncio
import gzip
import shutil
from datetime import UTC, datetime
from pathlib import Path

from kajitori.kubelet.runtime.interface import Runtime, RuntimeFailure

PACKED, DRAFT = ".gz", ".tmp"


def is_too_large(path: Path, bytes_max: int) -> bool:
    try:
        return path.stat().st_size > bytes_max
    except FileNotFoundError:
        return False


def rotated_files(path: Path) -> list[Path]:
    """The files moved aside before, oldest first (the names sort by time)."""
    return sorted(file for file in path.parent.glob(f"{path.name}.*") if file.suffix != DRAFT)


async def rotate(path: Path, container_id: str, runtime: Runtime, files_max: int, now_s: float) -> None:
    """Leaves at most `files_max` files, the current one included."""
    await asyncio.to_thread(pack_old, path, files_max)
    stamp = datetime.fromtimestamp(now_s, UTC).strftime("%Y%m%d-%H%M%S")
    aside = path.with_name(f"{path.name}.{stamp}")
    _move(path, aside)
    try:
        await runtime.reopen_log(container_id)
    except RuntimeFailure:
        # The runtime still writes to the file under its new name: put it back and try again at the next beat.
        _move(aside, path)
        raise


def _move(path: Path, to: Path) -> None:
    path.rename(to)


def pack_old(path: Path, files_max: int) -> None:
    """Delete the oldest files to allow one more, and compress the remaining ones."""
    for draft in path.parent.glob(f"{path.name}.*{DRAFT}"):
        draft.unlink(missing_ok=True)
    old = rotated_files(path)
    kept = max(files_max - 2, 0)
    for file in old[: len(old) - kept]:
        file.unlink(missing_ok=True)
    for file in old[len(old) - kept :]:
        if file.suffix != PACKED:
            _pack(file)


def _pack(file: Path) -> None:
    draft = file.with_name(f"{file.name}{DRAFT}")
    with file.open("rb") as plain, gzip.open(draft, "wb", compresslevel=6) as packed:
        shutil.copyfileobj(plain, packed)
    draft.rename(file.with_name(f"{file.name}{PACKED}"))
    file.unlink()
