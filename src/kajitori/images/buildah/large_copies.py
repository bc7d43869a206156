"""Skips a large COPY whose files are unchanged. buildah finds its cached layer only by reading them all."""

import json
import os
import stat
import time
from collections.abc import Iterator

from kajitori.images.buildah.copies import add_copy
from kajitori.images.buildah.script import Script
from kajitori.images.cache import ImageCache, cache_key, mark_used
from kajitori.images.dockerfile.context import Context
from kajitori.images.dockerfile.copy_step import is_url
from kajitori.images.dockerfile.steps import Copy
from kajitori.images.file_digests import FileDigests
from kajitori.kit.files import replace_file

LARGE_BYTES_MIN = 16 << 20
"""For less, the additional run of buildah takes longer than the copy."""
_ENTRY_BYTES = 16 << 10
"""Copying an entry takes as long as copying this much content."""


class LargeCopies:
    """Methods raise CommandError, Rejected and OSError."""

    def __init__(self, context: Context, cache: ImageCache, *, is_reused: bool) -> None:
        self._context = context
        self._cache = cache
        self._is_reused = is_reused
        self._digests = FileDigests(cache.directory / f"digests-{cache_key(str(context.root))}.json", time.time())

    def describe(self, step: Copy) -> str:
        """A key for all that the step copies; "" unless that is much, and comes from the context alone."""
        if step.origin or step.keeps_parents or any(map(is_url, step.sources)):
            return ""
        # A copy is named after the path that matched, which may be one of several links to a file.
        matches = [
            (path, self._context.resolve(path)) for each in step.sources for path in self._context.matching(each)
        ]
        statuses = {path: (self._context.root / path).lstat() for _, top in matches for path in self._list_paths(top)}
        if sum(each.st_size + _ENTRY_BYTES for each in statuses.values()) < LARGE_BYTES_MIN:
            return ""
        settings = (step.sources, matches, step.destination, step.chown, step.chmod, step.excluded, step.documents)
        entries = (f"{path} {status.st_mode} {self._content_of(path, status)}" for path, status in statuses.items())
        return cache_key(step.instruction.keyword, repr(settings), *entries)

    def add(self, script: Script, step: Copy, inputs: str) -> None:
        """Continue the script from the image that this step gave last time, or else build the step."""
        workspace = script.workspace
        record = self._cache.directory / f"copy-{cache_key(script.build_base(), str(workspace.count), inputs)}.json"
        known = json.loads(record.read_bytes()) if self._is_reused and mark_used(record) else None
        if known and workspace.buildah.image(known["image"]):
            script.skip(step.instruction, known["image"], known["directories"])
            return

        add_copy(script, step, self._context, None)
        result = {"image": script.build(), "directories": workspace.count}
        # A file that changed meanwhile may be in the image with either content.
        if self.describe(step) == inputs:
            replace_file(record, json.dumps(result).encode(), durable=True)

    def save(self) -> None:
        self._digests.save()

    def _list_paths(self, top: str) -> Iterator[str]:
        yield top
        if (self._context.root / top).is_dir():
            yield from self._context.below(top)

    def _content_of(self, path: str, status: os.stat_result) -> str:
        if stat.S_ISREG(status.st_mode):
            return self._digests.get(str(self._context.root / path), status)
        return str((self._context.root / path).readlink()) if stat.S_ISLNK(status.st_mode) else ""
