"""Whatever happens to a directory during its first pass, the copy equals its last state, or the copy fails."""

import asyncio
import os
import shutil
import stat
import tempfile
from collections import defaultdict
from contextlib import suppress
from random import Random
from unittest.mock import AsyncMock

import pytest

from kajitori.kit.disk_space import NoSpace
from kajitori.kubelet.runtime import pause
from kajitori.kubelet.runtime.pause import Containers
from kajitori.kubelet.volumes.copying import moment, source
from kajitori.kubelet.volumes.copying.directory import _Directory, remove_paths
from kajitori.kubelet.volumes.copying.moment import Copy, copy_at_one_moment
from kajitori.kubelet.volumes.copying.source import Source
from tests.support.doubles import write_files

TICK_S = 0.012
"""Change times come from a real clock, which may be this coarse."""
NAMES = ("a", "b", "c", "-d", "line\nbreak", "\udcff")


@pytest.fixture(autouse=True)
def _only_real_changes(monkeypatch):
    monkeypatch.setattr(source, "_flush", AsyncMock())
    monkeypatch.setattr(source, "_MARGIN_S", TICK_S)
    monkeypatch.setattr(pause, "PAUSE_MAX_S", 60.0)


def describe(top):
    """Return all that a copy must keep, by path."""
    found, names = {}, defaultdict(set)
    for path in (top, *(parent / name for parent, _, _ in walk(top) for name in os.listdir(parent))):  # noqa: PTH208
        status, name = path.lstat(), str(path.relative_to(top))
        content = path.read_bytes() if stat.S_ISREG(status.st_mode) else path.is_symlink() and path.readlink()
        names[status.st_ino].add(name)
        found[name] = (status.st_mode, status.st_mtime_ns, hash(content), names[status.st_ino])
    return found


def walk(top):
    return sorted((type(top)(parent), folders, files) for parent, folders, files in os.walk(top))


class Writer:
    """Changes a tree at random. All files get one modification time, as in a reproducible build."""

    def __init__(self, top, random):
        self.top, self.random = top, random

    def path(self):
        return self.random.choice(walk(self.top))[0] / self.random.choice(NAMES)

    def change(self, times):
        steps = [self.write, self.write, self.mkdir, self.mkdir, self.remove, self.rename, self.swap, self.link]
        for step in self.random.choices([*steps, self.symlink, self.chmod], k=times):
            with suppress(OSError):
                step(self.path())

    def write(self, path):
        if not path.is_symlink():
            path.write_bytes(self.random.randbytes(self.random.choice((8, 8, 600_000))))
            os.utime(path, (0, 0))

    def mkdir(self, path):
        path.mkdir()
        self.write(path / "a")

    def remove(self, path):
        shutil.rmtree(path) if path.is_dir() and not path.is_symlink() else path.unlink()

    def rename(self, path):
        path.rename(self.path())

    def swap(self, path):
        other = path.with_name(self.random.choice(NAMES))
        aside = path.rename(path.with_name("aside"))
        other.rename(path)
        aside.rename(other)

    def link(self, path):
        os.link(path, self.path(), follow_symlinks=False)

    def symlink(self, path):
        path.symlink_to("absent")

    def chmod(self, path):
        if not path.is_symlink():
            path.chmod(self.random.choice((0o700, 0o750)))


class Disturbed:
    """Receives a copy, and calls a function whenever it has read a piece of the first pass, and at its end."""

    def __init__(self, target, disturb):
        target.mkdir()
        self.directory, self.disturb, self.has_last_pass = _Directory(target), disturb, False

    async def add_files(self, archive):
        with tempfile.TemporaryFile() as file, open(archive, "rb", closefd=False) as pipe:
            while piece := pipe.read(1 << 19):
                file.write(piece)
                self.disturb()
            file.seek(0)
            await self.directory.add_files(file.fileno())

    async def add_changes(self, removed, archive):
        self.has_last_pass = True
        await self.directory.add_changes(removed, archive)


async def copy_all(tmp_path, disturbances, open_temporary=lambda *_: tempfile.TemporaryFile()):  # noqa: SIM115
    """Copy each named directory to `NAME.copy`."""
    await asyncio.sleep(2 * TICK_S)
    copies = []
    for name, disturb in disturbances.items():
        origin = Source(tmp_path / name)
        copies.append(Copy(origin, await origin.measure(), Disturbed(tmp_path / f"{name}.copy", disturb)))
    await copy_at_one_moment(copies, Containers(tmp_path / "paused", tuple), open_temporary)
    return copies


@pytest.mark.sweep
@pytest.mark.parametrize("seed", range(int(os.environ.get("KAJITORI_SEEDS", "48"))))
async def test_the_copy_has_the_last_state(tmp_path, seed):
    (top := tmp_path / "top").mkdir()
    writer = Writer(top, Random(seed))
    writer.change(60)
    (copy,) = await copy_all(tmp_path, {"top": lambda: writer.change(writer.random.choice((1, 4)))})
    assert copy.error is None
    assert describe(tmp_path / "top.copy") == describe(top)


async def test_a_directory_that_was_away_during_the_first_pass_is_copied(tmp_path, monkeypatch):
    top = write_files(tmp_path / "top", {"data/table": "rows"})
    list_directories = Source.list_directories

    async def list_and_move(self):
        found = await list_directories(self)
        (top / "data").rename(tmp_path / "away")
        return found

    monkeypatch.setattr(Source, "list_directories", list_and_move)
    await copy_all(tmp_path, {"top": lambda: (tmp_path / "away").rename(top / "data")})
    assert describe(tmp_path / "top.copy") == describe(top)


async def test_a_directory_at_rest_needs_no_pause_and_the_last_pass_has_only_changes(tmp_path):
    write_files(tmp_path / "idle", {"a/b": "x"})
    (copy,) = await copy_all(tmp_path, {"idle": lambda: None})
    assert not copy.receiver.has_last_pass and not (tmp_path / "paused").exists()

    top, sizes = write_files(tmp_path / "busy", {"photos/large": "x" * 400_000, "log": ""}), []

    def open_temporary(size_bytes, _purpose):
        sizes.append(size_bytes)
        return tempfile.TemporaryFile()

    await copy_all(tmp_path, {"busy": lambda: write_files(top, {"log": "more", "photos/new": ""})}, open_temporary)
    assert describe(tmp_path / "busy.copy") == describe(top) and max(sizes) < 50_000


async def test_directories_that_belong_together_are_of_one_moment(tmp_path):
    data, log = (write_files(tmp_path / name, {"file": "1"}) for name in ("data", "log"))
    await copy_all(tmp_path, {"data": lambda: None, "log": lambda: write_files(data, {"file": "2"})})
    assert (tmp_path / "data.copy/file").read_text() == "2"
    assert describe(tmp_path / "log.copy") == describe(log)


async def test_changes_without_room_fail_before_the_pause_and_fail_no_other_directory(tmp_path):
    large, small = (write_files(tmp_path / name, {"file": ""}) for name in ("large", "small"))

    def open_temporary(size_bytes, purpose):
        if size_bytes > 100_000:
            raise NoSpace(f"{purpose} is too large")
        return tempfile.TemporaryFile()

    changes = {"large": lambda: write_files(large, {"file": "x" * 200_000}), "small": (small / "new").touch}
    errors = [str(each.error) for each in await copy_all(tmp_path, changes, open_temporary)]
    assert errors == ["the last pass over its changed files is too large: free some space", "None"]
    assert describe(tmp_path / "small.copy") == describe(small)


async def test_a_last_pass_that_outlasts_the_pause_fails(tmp_path, monkeypatch):
    monkeypatch.setattr(pause, "PAUSE_MAX_S", 0.05)
    monkeypatch.setattr(moment.tar, "pack_listed", lambda *_: asyncio.Event().wait())
    top = write_files(tmp_path / "top", {"file": ""})
    (copy,) = await copy_all(tmp_path, {"top": (top / "new").touch})
    assert "could not be copied again within a pause" in str(copy.error) and not copy.receiver.has_last_pass


def test_no_removal_leaves_the_copy(tmp_path):
    outside, copy = write_files(tmp_path / "outside", {"file": ""}), write_files(tmp_path / "copy", {"a/b": ""})
    (copy / "link").symlink_to(outside)
    remove_paths(copy, [b"./link/file", b"./../outside/file", os.fsencode(outside / "file"), b"", b"./a", b"./a/b"])
    assert (outside / "file").exists() and [path.name for path in copy.iterdir()] == ["link"]
