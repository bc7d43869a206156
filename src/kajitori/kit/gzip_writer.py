"""Writes one gzip stream as fast as a disk takes it, also if the data is already compressed."""

import zlib
from collections.abc import Callable

from isal import isal_zlib

_HEADER = b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"
"""RFC 1952: deflate, without a name or a time."""
_LAST_BLOCK = b"\x03\x00"
_RAW_DEFLATE = -15
_LEVEL = 1
_STORED_BLOCK_BYTES = 0xFFFF
_SAMPLE_BYTES, _SAMPLE_EVERY_BYTES = 2048, 1 << 16
_WORTHWHILE_RATIO = 0.95


class GzipWriter:
    """Each write is compressed by itself, or stored if a sample of it does not shrink. So write large pieces."""

    def __init__(self, write: Callable[[bytes], object]) -> None:
        self._write = write
        self._size = self._checksum = 0
        write(_HEADER)

    def write(self, data: bytes) -> None:
        self._size += len(data)
        self._checksum = isal_zlib.crc32(data, self._checksum)
        self._write(_deflate(data) if _shrinks(data) else _store(data))

    def finish(self) -> None:
        """A stream without this end is rejected by every reader."""
        self._write(_LAST_BLOCK + self._checksum.to_bytes(4, "little") + (self._size % 2**32).to_bytes(4, "little"))


def _shrinks(data: bytes) -> bool:
    sample = b"".join(data[at : at + _SAMPLE_BYTES] for at in range(0, len(data), _SAMPLE_EVERY_BYTES))
    return len(isal_zlib.compress(sample, _LEVEL)) < _WORTHWHILE_RATIO * len(sample)


def _deflate(data: bytes) -> bytes:
    compressor = isal_zlib.compressobj(_LEVEL, wbits=_RAW_DEFLATE)
    return b"".join((compressor.compress(data), compressor.flush(zlib.Z_SYNC_FLUSH)))


def _store(data: bytes) -> bytes:
    """Return stored blocks (RFC 1951, 3.2.4). ISA-L has no level for them, and zlib's copies the data twice more."""
    view = memoryview(data)
    parts: list[bytes | memoryview] = []
    for at in range(0, len(data), _STORED_BLOCK_BYTES):
        block = view[at : at + _STORED_BLOCK_BYTES]
        parts += (b"\0" + len(block).to_bytes(2, "little") + (len(block) ^ 0xFFFF).to_bytes(2, "little"), block)
    return b"".join(parts)
