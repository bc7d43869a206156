"""Decides whether pods may use the copy of the volumes that is in place, and words the fixes. All functions raise
OSError."""

import errno
import os
import shlex
from enum import Enum, auto
from pathlib import Path

from kajitori.cluster.datadir.layout import VOLUME_MARK, Layout
from kajitori.cluster.datadir.volume_inventory import describe_missing_disk, take_inventory
from kajitori.cluster.datadir.volume_mark import Mark, read_expected, read_mark


class CopyState(Enum):
    """How the copy that is in place relates to the one that pods used last."""

    CURRENT = auto()
    """It is that copy or a later one, or the machine has no data to miss."""
    BEING_MOVED = auto()
    UNMARKED = auto()
    COPIED_BEFORE_STOP = auto()
    """It was copied while pods ran, or after a power failure. The marks cannot show which."""
    FOREIGN = auto()
    OLDER = auto()
    DIVERGED = auto()


_DIFFERENCES = {
    CopyState.UNMARKED: "they are missing, or have no mark",
    CopyState.FOREIGN: "they belong to another cluster or machine",
    CopyState.OLDER: "they are older",
    CopyState.DIVERGED: "they have another history",
}


def copy_state(layout: Layout) -> CopyState:
    """Compare the mark of the copy in place with the one that the data directory expects."""
    if is_move_unfinished(layout):
        return CopyState.BEING_MOVED
    expected = read_expected(layout)  # first, because a node that advances the marks writes it last
    found = read_mark(layout.volumes)
    if expected is None or expected.accepts(found) or not has_volume_data(layout):
        return CopyState.CURRENT
    if found is None:
        return CopyState.UNMARKED
    if found.id == expected.id:  # the right mark, in another file
        return CopyState.COPIED_BEFORE_STOP
    if found.cluster != expected.cluster:
        return CopyState.FOREIGN
    return CopyState.OLDER if expected.is_after(found) else CopyState.DIVERGED


def describe_unusable(layout: Layout) -> str:
    """Return why pods must wait for the volumes, with the fix; empty if they need not."""
    return describe_missing_disk(layout) or describe_wrong_copy(layout) or describe_read_only(layout)


def describe_wrong_copy(layout: Layout) -> str:
    """Return the message about a copy that may lack the newest data; empty for the expected one."""
    state = copy_state(layout)
    if state is CopyState.CURRENT:
        return ""
    if state is CopyState.BEING_MOVED:
        return "a move of the volumes was interrupted: `kajitori up` completes it"
    problem = f"the volumes in {layout.volumes.resolve()} are not the expected copy"
    choice = choice_command(layout, layout.volumes)
    if state is CopyState.COPIED_BEFORE_STOP:
        return (
            f"{problem}: they were copied while they were in use, or after a power failure. If no pod has run since "
            f"the copy began, it lacks nothing: run `{choice}`. Otherwise, mount the disk with the original"
        )
    found = read_mark(layout.volumes)
    age = f" ({found.describe_age()})" if found else ""
    return (
        f"{problem}: {_DIFFERENCES[state]}{age}. Mount the disk with the copy that was "
        f"{_describe_age(read_expected(layout))}, or restore a backup; to continue without that copy's data, run "
        f"`{choice}`"
    )


def _describe_age(mark: Mark | None) -> str:
    return mark.describe_age() if mark else "of unknown age"


def has_volume_data(layout: Layout) -> bool:
    """Whether this machine has volumes, or should have."""
    return any(each.is_lost or (each.is_present and not each.is_hidden) for each in take_inventory(layout))


def is_move_unfinished(layout: Layout) -> bool:
    """Whether a move has freed the name `volumes` for its draft. A copy gets its mark when it is complete."""
    draft = layout.move_draft
    return not os.path.lexists(layout.volumes) and (draft.is_symlink() or (draft / VOLUME_MARK).exists())


def choice_command(layout: Layout, directory: Path) -> str:
    """Return the shell command that makes this copy the expected one. It writes only to the data directory."""
    words = ("cp", directory / VOLUME_MARK) if read_mark(directory) else ("rm", "-f")
    return shlex.join(map(str, (*words, layout.expected_mark)))


def describe_copy(directory: Path) -> str:
    """Return the place of a copy, and its age."""
    return f"{directory.resolve()} ({_describe_age(read_mark(directory))})"


def describe_read_only(layout: Layout) -> str:
    if not layout.volumes.is_dir() or not _is_read_only(layout.volumes):
        return ""
    move = "stop this machine, and run `kajitori up --volume-dir DIR`" if layout.record.exists() else "add --volume-dir"
    return (
        f"the disk of the volumes is read-only ({layout.volumes.resolve()}): see `dmesg`, and remount it; if it is "
        f"failing, move the volumes to another disk: {move}"
    )


def _is_read_only(directory: Path) -> bool:
    """After an error, ext4 may reject writes although its mount is still listed as writable."""
    try:
        os.close(os.open(directory / VOLUME_MARK, os.O_WRONLY))
    except OSError as error:
        return error.errno == errno.EROFS or not os.access(directory, os.W_OK)
    return False
