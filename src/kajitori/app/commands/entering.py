"""Moves a command into its cluster's sandbox. It imports `sandboxed` only where there can be one."""

import os
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path

from kajitori.kit.system.support import HAS_CONTAINERS


def enter_sandbox(data_dir: Path, *, start: bool = False, stops: bool = False, writes: Path | None = None) -> None:
    """If the cluster is in a sandbox, run this command there and exit."""
    from kajitori.cluster.datadir.layout import Layout

    if os.path.isdir(Layout(data_dir).sandbox.root):  # noqa: PTH112 - `Path` raises for another user's directory
        from kajitori.app.commands.sandboxed import enter

        enter(data_dir, start=start, stops=stops, writes=writes)


def releasing_name(data_dir: Path) -> AbstractContextManager[None]:
    if not HAS_CONTAINERS:
        return nullcontext()
    from kajitori.app.commands import sandboxed

    return sandboxed.releasing_name(data_dir)
