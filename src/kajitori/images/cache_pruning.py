"""Frees the caches of `image build`: our own, and buildah's. Functions raise CommandError and OSError."""

import shutil
from collections.abc import Collection

from kajitori.images.buildah.program import Buildah
from kajitori.images.cache import buildah_folder, open_cache

_WORTH_BYTES_MIN = 1 << 20
"""Every build leaves a few small entries, which alone are no reason for a question."""


def measure_caches(kept_digests: Collection[str]) -> int:
    """The bytes that `free_caches` would free; 0 if that is not worth it."""
    with open_cache() as cache:
        size_bytes = sum(cache.list_unused(kept_digests).values())
    if buildah := _find_buildah():
        size_bytes += buildah.stored_bytes()
    return size_bytes if size_bytes >= _WORTH_BYTES_MIN else 0


def free_caches(kept_digests: Collection[str]) -> None:
    with open_cache() as cache:
        cache.remove(cache.list_unused(kept_digests))
    if buildah := _find_buildah():
        with buildah.exclusively():
            buildah.prefer_overlay()
            buildah.empty()


def _find_buildah() -> Buildah | None:
    is_used = shutil.which("buildah") and (buildah_folder() / "storage").exists()
    return Buildah(buildah_folder()) if is_used else None
