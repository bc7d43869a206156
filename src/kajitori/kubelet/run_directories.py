"""Gives each node of a cluster without a sandbox its own copy of the directories that pods create in /run.

A DaemonSet keeps its sockets in such a directory, so its pods would otherwise replace each other's. The first node
uses the machine's /run, and marks the directories that it creates. The others share only the unmarked entries.
"""

import os
import tempfile
from contextlib import suppress
from pathlib import Path

RUN = Path("/run")
_MARK = "trusted.kajitori.node"
"""An extended attribute, because the directory outlasts its cluster and its content belongs to the pods."""
_ALWAYS_SHARED = frozenset({"containerd", "kajitori", "netns"})


def locate_in_run(own_run: Path, path: Path) -> Path | None:
    """The place of `path` in `own_run`, a further node's /run. None if the node uses the machine's file."""
    if (entry := _entry_of(path)) is None:
        return None
    is_own = os.path.lexists(own_run / entry.name) or not os.path.lexists(entry) or _is_marked(entry)
    return own_run / path.relative_to(RUN) if is_own else None


def claim_in_run(directory: Path) -> None:
    """Call this before a volume creates `directory` on the machine. Without extended attributes, it stays shared."""
    if (entry := _entry_of(directory)) is None or os.path.lexists(entry):
        return
    # Another node must never see the directory without its mark.
    with suppress(OSError), tempfile.TemporaryDirectory(dir=RUN) as scratch:
        draft = Path(scratch, entry.name)
        draft.mkdir(mode=0o755)
        os.setxattr(draft, _MARK, b"first")
        draft.rename(entry)


def _entry_of(path: Path) -> Path | None:
    """The entry of /run that contains the path, if it can belong to a node."""
    if RUN not in path.parents:
        return None
    name = path.relative_to(RUN).parts[0]
    return None if name in _ALWAYS_SHARED else RUN / name


def _is_marked(entry: Path) -> bool:
    with suppress(OSError):
        return _MARK in os.listxattr(entry)
    return False
