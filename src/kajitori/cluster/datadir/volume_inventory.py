"""The inventory of this machine's volumes: where the data of each really is, from the objects and the disk.

A PersistentVolume records an absolute path, which cannot be changed. It normally leads to the volume's entry in
`volumes/`, but not after the data directory was moved or copied. The objects cannot be read on a stopped worker or
before the datastore runs, so the nodes keep a list of them (`volume_objects`). All functions raise OSError.
"""

import json
import os
import shlex
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from kajitori.cluster.datadir.layout import VOLUME_MARK, Layout
from kajitori.kit.errors import CommandError
from kajitori.kit.files import replace_file
from kajitori.kit.lists import list_first

NAMES_SHOWN = 3


@dataclass(frozen=True, slots=True)
class VolumeObject:
    """The facts about a provisioned PersistentVolume. The last segment of `path` is its name."""

    path: str
    claim: str = ""
    """NAMESPACE/NAME"""
    has_type_local: bool = False
    has_data: bool = True
    """False before its directory is created, and while it is being removed."""


@dataclass(frozen=True, slots=True)
class Volume:
    """`entry` is the volume's place in `volumes/`. Retained data, drafts and the files of nodes have no `declared`."""

    entry: Path
    declared: VolumeObject | None = None

    @property
    def name(self) -> str:
        return self.entry.name

    @property
    def title(self) -> str:
        return f"claim {self.declared.claim}" if self.declared and self.declared.claim else self.name

    @property
    def directory(self) -> Path:
        """The directory that pods use."""
        return Path(self.declared.path) if self.declared else self.entry

    @property
    def is_hidden(self) -> bool:
        """Whether this is a draft, or data that was set aside."""
        return self.name.startswith(".")

    @property
    def is_present(self) -> bool:
        return os.path.lexists(self.directory)

    @property
    def is_lost(self) -> bool:
        return self.declared is not None and self.declared.has_data and not self.is_present

    @property
    def is_elsewhere(self) -> bool:
        return not is_same_place(self.directory, self.entry)

    @property
    def is_misplaced(self) -> bool:
        """Whether the data directory has a copy that pods would not use."""
        return self.is_elsewhere and os.path.lexists(self.entry)


def take_inventory(layout: Layout, objects: Iterable[VolumeObject] | None = None) -> list[Volume]:
    """Return all volumes that have an object or an entry, by name. Without `objects`, the nodes' list is used."""
    declared = {Path(each.path).name: each for each in (read_volume_list(layout) if objects is None else objects)}
    entries = {path.name for path in layout.volumes.iterdir()} - {"lost+found"} if layout.volumes.is_dir() else set()
    names = sorted(name for name in {*declared, *entries} if VOLUME_MARK not in name)
    return [Volume(layout.volumes / name, declared.get(name)) for name in names]


def read_volume_list(layout: Layout) -> list[VolumeObject]:
    """A missing or damaged list is empty. A node writes it again when it starts, and checks each volume itself."""
    try:
        return [VolumeObject(**each) for each in json.loads(layout.volume_list.read_bytes())]
    except (FileNotFoundError, ValueError, TypeError):
        return []


def write_volume_list(layout: Layout, objects: Iterable[VolumeObject]) -> None:
    content = json.dumps([asdict(each) for each in sorted(objects, key=lambda each: each.path)]).encode()
    if not layout.volume_list.exists() or layout.volume_list.read_bytes() != content:
        replace_file(layout.volume_list, content, durable=True)


def is_same_place(one: Path, other: Path) -> bool:
    """Whether both paths lead to the same directory, through links or bind mounts. It need not exist."""
    try:
        return one == other or one.samefile(other)
    except OSError:
        return os.path.realpath(one) == os.path.realpath(other)


def describe_missing_disk(layout: Layout) -> str:
    """Return the message about a link `volumes` that leads nowhere; empty if there is none."""
    if not layout.volumes.is_symlink() or layout.volumes.is_dir():
        return ""
    place = layout.root / layout.volumes.readlink()
    return (
        f"the disk of the volumes is missing: mount it, so that {place} exists; if it is lost, mount a new one, run "
        f"`mkdir -p -m 700 {shlex.quote(str(place))}`, and restore a backup"
    )


def describe_misplaced(volumes: Sequence[Volume]) -> str:
    """Return the message about a moved or copied data directory, with its fixes; empty if no volume is misplaced."""
    first = next((each for each in volumes if each.is_misplaced), None)
    if first is None:
        return ""
    there, here = first.directory.parent, first.entry.parent
    affected = [each for each in volumes if each.directory.parent == there and each.is_misplaced]
    subject, link = f"volumes ({list_titles(affected)})", link_command(first, volumes)
    twice = [str(each.entry) for each in affected if each.is_present]
    if not twice:
        return (
            f"{subject} are in {here}, but pods use {there}, because the data directory was moved or copied. If a disk "
            f"with newer data belongs there, mount it; otherwise run `{link}`"
        )
    aside = str(here / ".unused")
    discard = f"mkdir -p {shlex.quote(aside)} && {shlex.join(('mv', *twice, aside))}"
    return (
        f"{subject} exist twice, because the data directory was copied. Pods use those in {there}, so those in {here} "
        f"lack everything that was written since. Either continue in {there}, which you must then keep: `{discard}`; "
        f"or stop the cluster, and switch to {here}: `{link}`"
    )


def link_command(volume: Volume, volumes: Iterable[Volume]) -> str:
    """Return the shell command that makes the paths of `volume` and of its neighbours lead into the data directory.
    It deletes nothing, and first brings over the neighbours that the data directory lacks."""
    there, here = volume.directory.parent, volume.entry.parent
    steps: list[tuple[object, ...]] = [("mkdir", "-p", there.parent)]
    if os.path.lexists(there):
        neighbours = (each for each in volumes if each.directory.parent == there and each.is_present)
        lacking = [each.directory for each in neighbours if not os.path.lexists(each.entry)]
        steps = [("mkdir", "-p", here), ("cp", "-a", *lacking, here)] if lacking else []
        steps.append(("mv", "-T", there, f"{there}.old"))
    steps.append(("ln", "-sT", here, there))
    return " && ".join(shlex.join(map(str, step)) for step in steps)


def list_titles(volumes: Sequence[Volume]) -> str:
    return list_first((each.title for each in volumes), NAMES_SHOWN)


def reject_misplaced(volumes: Sequence[Volume]) -> None:
    """Raises CommandError: only the owner knows which copy of a volume has the data that counts."""
    if problem := describe_misplaced(volumes):
        raise CommandError(problem)


def check_volume_path(layout: Layout, path: Path) -> None:
    """Raises OSError if the path of a provisioned volume does not lead to its copy in the data directory."""
    if Volume(layout.volumes / path.name, VolumeObject(str(path))).is_misplaced:
        raise OSError(
            f"the volume's path {path} does not lead to its copy in {layout.volumes}, because the data directory was "
            "moved or copied: `kajitori status` on that machine prints the fix"
        )
