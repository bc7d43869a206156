"""Disk space that is set aside in files, for a program that must write in order to free a full disk."""

import os
from pathlib import Path

PIECE_BYTES = 2 << 20
"""A reserve has several pieces, because a container that still runs may take the one that has just been released."""


class DiskReserve:
    """Its state is only in its files, so one process can fill it and another release it. Methods raise OSError."""

    def __init__(self, directory: Path, pieces: int) -> None:
        """Nothing is reserved while `directory` does not exist."""
        self._directory = directory
        self._pieces = [directory / f"reserve-{number}" for number in range(pieces)]

    def held_bytes(self) -> int:
        return sum(map(_size_bytes, self._pieces))

    def fill(self, bytes_max: float = float("inf")) -> None:
        """Write the pieces that are missing, as far as `bytes_max` allows."""
        if not self._directory.is_dir():
            return
        content = b""
        for piece in self._pieces:
            if _size_bytes(piece) < PIECE_BYTES <= bytes_max:
                content = content or os.urandom(PIECE_BYTES)  # zeros would take no space if the file system compresses
                piece.write_bytes(content)
                bytes_max -= PIECE_BYTES

    def release(self, needed_bytes: int = 1) -> bool:
        """Delete pieces until they add up to this size. Returns whether any was left."""
        released_bytes = 0
        for piece in self._pieces:
            if released_bytes >= needed_bytes:
                break
            released_bytes += _size_bytes(piece)
            piece.unlink(missing_ok=True)
        return released_bytes > 0


def _size_bytes(piece: Path) -> int:
    try:
        return piece.stat().st_size
    except FileNotFoundError:
        return 0
