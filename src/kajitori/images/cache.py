"""Built images and their layers, kept for the next build. Those that were not used for longest go first."""

import contextlib
import hashlib
import os
import shutil
import time
from pathlib import Path

from kajitori.images.oci import Layer
from kajitori.kit.files import replace_file

KEPT_BYTES_MAX = 5 * 2**30
_IN_USE_S = 3600.0
"""How long an image is kept at least: a command may still load it."""


def cache_folder() -> Path:
    root = os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
    return Path(root) / "kajitori" / "images"


def buildah_folder() -> Path:
    """Raises OSError."""
    directory = cache_folder().absolute().with_name("buildah")
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    return directory


def cache_key(*parts: str) -> str:
    return hashlib.sha256(os.fsencode("\0".join(parts))).hexdigest()[:16]


def use_layer(path: Path) -> Layer:
    """Return a layer of the cache. Its digest is computed once, and kept in a file of its own."""
    status = path.stat()
    # A layer of packages has other bytes each time that it is built.
    digest = path.with_suffix(f".{status.st_size}-{status.st_mtime_ns}.sha256")
    if not digest.exists():
        replace_file(digest, Layer.of(path).digest.encode(), durable=True)
    mark_used(path)
    mark_used(digest)
    return Layer(path, digest.read_text())


def mark_used(path: Path) -> None:
    os.utime(path, ns=(time.time_ns(), path.stat().st_mtime_ns))


def trim(cache: Path) -> None:
    """Removes what is too much, and what builds left that were killed."""
    found = []
    for path in cache.iterdir():
        with contextlib.suppress(FileNotFoundError):  # another build ends
            status = path.stat()
            found.append((max(status.st_atime, status.st_mtime), status.st_size, path))
    total = sum(size for _, size, _ in found)
    for used_s, size, path in sorted(found):
        if used_s > time.time() - _IN_USE_S:
            break
        if path.is_dir():
            shutil.rmtree(path, ignore_errors=True)
        elif total > KEPT_BYTES_MAX or path.name.startswith("."):
            path.unlink(missing_ok=True)
            total -= size
