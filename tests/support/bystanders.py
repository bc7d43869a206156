"""Checks that a clean-up removes its own files and no others."""

import inspect
import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any


@dataclass(frozen=True)
class CleanUp:
    """`act` takes a directory with the files `removed` and `kept`. An entry `link -> target` is a symbolic link."""

    act: Callable[[Path], Any]
    removed: list[str]
    kept: list[str]

    async def assert_only_own_files_are_removed(self, root: Path) -> None:
        """Each file also gets a twin below a similar top directory."""
        kept = {*self.kept, *(entry.replace("/", "-2/", 1) for entry in self.removed)}
        for entry in (*self.removed, *kept):
            name, _, target = entry.partition(" -> ")
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            if target:
                (root / name).symlink_to(root / target)
            else:
                (root / name).write_text(name)
        if inspect.isawaitable(result := self.act(root)):
            await result
        assert {entry for entry in (*self.removed, *kept) if os.path.lexists(root / entry.partition(" -> ")[0])} == kept
        assert all((root / entry).read_text() == entry for entry in kept if " -> " not in entry)
