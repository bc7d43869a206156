"""Decides between a backup's volumes and those that the machine has, and prepares the marks of the result.

All functions run before the restore is committed, and raise OSError or CommandError. `saved` is the unpacked backup.
"""

import json
import os
import shlex
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from kajitori.cluster.backup.archive import MARK_FIELD, VOLUMES_MEMBER
from kajitori.cluster.datadir.data_dir import volume_directories
from kajitori.cluster.datadir.layout import VOLUME_MARK, VOLUMES_ON_DISK, Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.datadir.restore_commit import Move
from kajitori.cluster.datadir.volume_copies import describe_copy
from kajitori.cluster.datadir.volume_disk import was_used_by
from kajitori.cluster.datadir.volume_inventory import read_volume_list, take_inventory
from kajitori.cluster.datadir.volume_mark import (
    Expected,
    decode_mark,
    format_time,
    next_mark,
    read_expected,
    read_mark,
    write_expected,
    write_mark,
)
from kajitori.kit import tar
from kajitori.kit.durability import sync_path
from kajitori.kit.errors import CommandError


@dataclass(frozen=True, slots=True)
class Choice:
    """What the owner has said about volumes that exist twice."""

    keep: bool | None
    """True for --keep-volumes, False for --replace-volumes."""
    arguments: tuple[str, ...]
    """The other arguments of the command, for repeating it."""

    def command(self, *more: str) -> str:
        return shlex.join(("kajitori", "restore", *self.arguments, *more))


def saved_names(saved: Layout) -> set[str]:
    """Return the names of the backup's volumes, without unpacking them."""
    if not (packed := saved.root / VOLUMES_MEMBER).exists():
        return set()
    with packed.open("rb") as file:
        return {os.fsdecode(path.removeprefix(b"./").partition(b"/")[0]) for path in tar.paths_in(file.fileno())} - {""}


def present_in(directory: Path, names: Collection[str]) -> set[str]:
    return {name for name in names if os.path.lexists(directory / name)}


def describe_both(directory: Path, saved: Layout, names: Collection[str]) -> str:
    """Return the sentence about the volumes that exist twice; empty if none does."""
    if not (twice := present_in(directory, names)):
        return ""
    made = format_time(saved.record.stat().st_mtime)
    return f"{len(twice)} volume(s) exist twice: in {describe_copy(directory)}, and in the backup (made at {made})."


def require_choice(layout: Layout, saved: Layout, names: Collection[str], choice: Choice) -> None:
    """For a restore that repairs a loss: volumes that have survived it are usually newer than the backup's."""
    if both := describe_both(layout.volumes, saved, names):
        if choice.keep is None:
            raise _undecided(both, choice)
    elif choice.keep is not False and (volume_dir := require_record(saved).volume_dir):
        # The restore goes to another disk, but the earlier one is still there.
        place = Path(volume_dir, VOLUMES_ON_DISK)
        if (both := describe_both(place, saved, names)) and was_used_by(layout, place) and not layout.record.exists():
            raise _undecided(both, choice, "--volume-dir", volume_dir)


def _undecided(both: str, choice: Choice, *disk: str) -> CommandError:
    return CommandError(
        f"{both} To keep the disk's data, run `{choice.command(*disk, '--keep-volumes')}`; to return to the backup's, "
        f"run `{choice.command('--replace-volumes')}`. Neither command deletes data"
    )


def prepare_marks(layout: Layout, saved: Layout, installed: Collection[str], kept: Collection[str]) -> list[Move]:
    """Write the mark that will be expected into `saved`. Returns the move of the copy's new mark, if it gets one."""
    expected, found = read_expected(layout), read_mark(layout.volumes)
    has_copy = layout.volumes.is_symlink() or bool(volume_directories(layout))
    is_accepted = expected is None or expected.accepts(found)
    if expected is None and has_copy and not layout.record.exists() and (expected := _saved_mark(saved)):
        # Even --keep-volumes does not approve a copy from before the backup: the disk is probably not mounted.
        is_accepted = not (found and expected.is_after(found)) if kept else expected.accepts(found)
        if wanted := found if is_accepted else expected:
            write_expected(saved, wanted, keeps_branch=False)
            sync_path(saved.root)
    # A new mark on an older copy would also approve those of its volumes that stay.
    if not installed or not (is_accepted or _needed_names(layout, saved) <= set(installed)):
        return []
    mark = next_mark(expected or found, keeps_branch=False)
    write_mark(layout.volumes_draft, mark)
    write_expected(saved, mark, keeps_branch=True)
    sync_path(saved.root)
    return [(layout.volumes_draft / VOLUME_MARK, layout.volumes / VOLUME_MARK)]


def _saved_mark(saved: Layout) -> Expected | None:
    return decode_mark(str(json.loads(saved.record.read_bytes()).get(MARK_FIELD)))


def _needed_names(layout: Layout, saved: Layout) -> set[str]:
    """Return the present volumes that pods will use after the restore."""
    volumes = take_inventory(layout, read_volume_list(saved if saved.volume_list.exists() else layout))
    of_nodes = {layout.node_files(node) for node in require_record(saved).node_names}
    return {each.name for each in volumes if each.is_present and (each.declared or each.entry in of_nodes)}
