"""Disk space that the node sets aside for containerd, which must write in order to stop or remove a container.

On a file system without a free block, no eviction could ever complete.
"""

import os
from pathlib import Path

PIECES, PIECE_BYTES = 4, 2 << 20
"""Several pieces, because a container that still runs may take the one that has just been released."""


class DiskReserve:
    def __init__(self, directory: Path) -> None:
        """`directory` is on containerd's file system. Nothing is reserved while it does not exist."""
        self._directory = directory
        self._pieces = [directory / f"reserve-{number}" for number in range(PIECES)]

    def fill(self) -> None:
        """Write the pieces that are missing. Raises OSError."""
        if not self._directory.is_dir():
            return
        for piece in self._pieces:
            if not piece.exists() or piece.stat().st_size < PIECE_BYTES:
                piece.write_bytes(os.urandom(PIECE_BYTES))  # zeros would take no space if the file system compresses

    def release_piece(self) -> None:
        """Delete one piece, if any is left. Raises OSError."""
        for piece in self._pieces:
            if piece.exists():
                piece.unlink()
                return
