"""Keeps a file for each local-path volume of type `local` on this node, from which the data directory's format follows.

Earlier versions know only the type hostPath: they would show a pod the image of a sized volume instead of its files.
"""

import asyncio
from collections.abc import Callable
from pathlib import Path

from kajitori.api.meta import Object, name_of
from kajitori.api.objects import local_path
from kajitori.kit.files import replace_file

MARKS = "local-volumes"
"""The directory of these files, in the kubelet's root directory."""


class LocalPathMarks:
    def __init__(self, root_dir: Path, node_name: str, changed: Callable[[], None]) -> None:
        """`changed` is called in a thread, and may raise OSError."""
        self._directory = root_dir / MARKS
        self._node_name = node_name
        self._changed = changed

    def concerns(self, volume: Object) -> bool:
        return local_path.has_type_local(volume) and local_path.node_of(volume) == self._node_name

    async def reconcile(self, volume: Object) -> None:
        await asyncio.to_thread(self._update, volume)

    def _update(self, volume: Object) -> None:
        mark = self._directory / name_of(volume)
        if local_path.awaits_cleanup(volume, self._node_name):
            # The cleanup reports the change after it has freed the disk, which may be too full for that now.
            mark.unlink(missing_ok=True)
            return
        if not mark.exists():
            replace_file(mark, b"", durable=True)
        self._changed()
