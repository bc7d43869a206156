"""Whatever happens to a directory during its copy, the copy equals its last state, or is marked as live."""

import asyncio
import mmap
import os
import tempfile
import threading
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.kit.disk_space import MIB, NoSpace, SpaceLimit
from kajitori.kit.mounts import MOUNTINFO, filesystem_of
from kajitori.kubelet.volumes.copying import moment, source
from kajitori.kubelet.volumes.copying.changes import TICK_S, Changes
from kajitori.kubelet.volumes.copying.directory import Directory
from kajitori.kubelet.volumes.copying.listings import apply_listings, encode_listings
from kajitori.kubelet.volumes.copying.moment import Copy, Site, copy_at_one_moment
from kajitori.kubelet.volumes.copying.source import Source
from kajitori.kubelet.volumes.copying.staged_file import StagedFile
from tests.support.doubles import write_files
from tests.support.trees import Writer, describe


@pytest.fixture(autouse=True)
def _only_real_changes(monkeypatch):
    monkeypatch.setattr(source, "_flush", AsyncMock())
    monkeypatch.setattr(source, "_MARGIN_S", TICK_S)
    monkeypatch.setattr(moment, "find_quota_settings", lambda container: container.has_cgroup)


class Disturbed(Directory):
    """Calls a function whenever it has read a piece of the first pass, and at its end."""

    def __init__(self, target, disturb):
        target.mkdir()
        super().__init__(target)
        self.__dict__.update(disturb=disturb, sizes=[])

    async def take_files(self, archive):
        with tempfile.TemporaryFile() as file, open(archive, "rb", closefd=False) as pipe:
            while piece := pipe.read(1 << 19):
                file.write(piece)
                self.disturb()
            self.sizes.append(file.tell())
            file.seek(0)
            await super().take_files(file.fileno())

    async def add_changes(self, listings, archive):
        with tempfile.TemporaryFile() as file, open(archive, "rb", closefd=False) as pipe:
            self.sizes.append(file.write(pipe.read()))
            file.seek(0)
            await super().add_changes(listings, file.fileno())


@dataclass
class Pods:
    """One container that writes to all directories. Each of its holds lasts for `passes` questions about it."""

    has_cgroup: bool = True
    passes: int = 8
    holds: int = 0
    is_held: bool = False
    is_renewed: threading.Event = field(default_factory=threading.Event)
    duration_s = 1.0

    def find_writers(self, _places):
        return [self]

    @asynccontextmanager
    async def holding(self, containers):
        self.holds, self.is_held, self.containers, self.left = self.holds + 1, True, containers, self.passes
        yield self
        self.is_held = False

    @contextmanager
    def renewing(self, interval_s):
        timer = asyncio.get_running_loop().call_later(interval_s, self.is_renewed.set)
        yield
        timer.cancel()

    @property
    def is_active(self):
        self.left -= 1
        return self.left >= 0


async def copy_all(tmp_path, disturbances, pods=None, *, may_hold=True, report=lambda *_: None):
    """Copy each named directory to `NAME.copy`."""
    await asyncio.sleep(2 * TICK_S)
    copies = []
    for name, disturb in disturbances.items():
        origin = Source(tmp_path / name)
        copies.append(Copy(origin, await origin.measure(), Disturbed(tmp_path / f"{name}.copy", disturb), may_hold))
    containers = pods or Mock(**{"find_writers.return_value": []})
    await copy_at_one_moment(copies, Site(containers, SpaceLimit(), [tmp_path], report))
    assert not list(tmp_path.glob(".*")), "no temporary file is left"
    return copies


def before_each(monkeypatch, method, step):
    original = getattr(Changes, method)
    monkeypatch.setattr(Changes, method, lambda self: (step(), original(self))[1])


@pytest.mark.sweep
@pytest.mark.parametrize("seed", range(int(os.environ.get("KAJITORI_SEEDS", "48"))))
async def test_the_copy_has_the_last_state(tmp_path, monkeypatch, seed):
    """The tree changes during the first pass, and before each of the next passes."""
    (top := tmp_path / "top").mkdir()
    writer = Writer(top, Random(seed))
    writer.change(60)
    later = [writer.random.choice((1, 4)) for _ in range(seed % 4)]
    before_each(monkeypatch, "refresh", lambda: later and writer.change(later.pop()))
    (copy,) = await copy_all(tmp_path, {"top": lambda: writer.change(writer.random.choice((1, 4)))}, Pods(passes=50))
    assert (copy.error, copy.why_live) == (None, "")
    assert describe(tmp_path / "top.copy") == describe(top)


@pytest.mark.parametrize("seed", range(8))
def test_a_staged_file_follows_writes_holes_and_truncations(tmp_path, seed):
    random, staged = Random(seed), StagedFile(tmp_path / "staged", lambda _: None)
    with (tmp_path / "file").open("w+b", buffering=0) as file:
        for _ in range(40):
            offset = random.choice((random.randrange(2 * MIB), random.randrange(8) << 18, random.randrange(64) << 15))
            if random.random() < 0.4:
                file.truncate(offset)
            else:
                os.pwrite(file.fileno(), random.choice((b"\0", b"x", b"y")) * random.choice((1, 70_000)), offset)
            staged.update(file.fileno(), os.fstat(file.fileno()).st_size)
            assert staged.path.read_bytes() == (tmp_path / "file").read_bytes()


def test_a_staged_file_gets_only_the_blocks_that_differ(tmp_path):
    staged = StagedFile(tmp_path / "staged", lambda _: None)
    with (tmp_path / "file").open("w+b", buffering=0) as file:
        size_bytes = file.write(Random(1).randbytes(40 * MIB))
        staged.update(file.fileno(), size_bytes)
        for offset in (5, 39 * MIB):
            os.pwrite(file.fileno(), b"row", offset)
        assert staged.update(file.fileno(), size_bytes) <= 64 << 10
    assert staged.path.read_bytes() == (tmp_path / "file").read_bytes()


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


async def test_a_directory_at_rest_is_read_once_and_the_last_pass_has_only_changes(tmp_path):
    write_files(tmp_path / "idle", {"a/b": "x"})
    (copy,) = await copy_all(tmp_path, {"idle": lambda: None}, pods := Pods())
    assert len(copy.receiver.sizes) == 1

    top = write_files(tmp_path / "busy", {"photos/large": "x" * 400_000, "log": ""})
    (copy,) = await copy_all(tmp_path, {"busy": lambda: write_files(top, {"log": "more", "photos/new": ""})}, pods)
    assert describe(tmp_path / "busy.copy") == describe(top) and copy.receiver.sizes[1] < 400_000
    assert not pods.holds, "changes that end by themselves need no hold"


async def test_a_large_file_that_is_being_written_is_sent_once(tmp_path):
    top = write_files(tmp_path / "top", {"[table]": "x" * 9 * MIB, "t": ""})
    (copy,) = await copy_all(tmp_path, {"top": lambda: None}, Pods())
    assert describe(tmp_path / "top.copy") == describe(top) and sum(copy.receiver.sizes) < 10 * MIB


async def test_directories_that_belong_together_are_of_one_moment(tmp_path):
    data, log = (write_files(tmp_path / name, {"file": "1"}) for name in ("data", "log"))
    await copy_all(tmp_path, {"data": lambda: None, "log": lambda: write_files(data, {"file": "2"})})
    assert (tmp_path / "data.copy/file").read_text() == "2"
    assert describe(tmp_path / "log.copy") == describe(log)


async def test_a_quiet_file_that_changes_and_vanishes_around_the_last_pass_is_noticed(tmp_path, monkeypatch):
    top, steps = write_files(tmp_path / "top", {"old/file": "1", "log": ""}), []
    before_each(monkeypatch, "confirm", lambda: steps or steps.append((top / "old/file").unlink()))
    await copy_all(tmp_path, {"top": (top / "log").touch})
    assert describe(tmp_path / "top.copy") == describe(top)


async def test_writes_through_a_memory_mapping_are_noticed(tmp_path, monkeypatch):
    if filesystem_of(tmp_path, MOUNTINFO.read_bytes()) in ("tmpfs", "overlay"):
        pytest.skip("this file system does not notice them")
    top, rows = write_files(tmp_path / "top", {"table": "0"}), list(b"321")
    with (top / "table").open("r+b") as file, mmap.mmap(file.fileno(), 0) as table:
        before_each(monkeypatch, "refresh", lambda: rows and table.__setitem__(0, rows.pop()))
        await copy_all(tmp_path, {"top": (top / "table").touch})
    assert (tmp_path / "top.copy/table").read_text() == "3"


def keep_writing(monkeypatch, top, may_write):
    def write():
        if may_write():
            with (top / "rows").open("a") as rows:
                rows.write("row\n")

    before_each(monkeypatch, "refresh", write)
    return {"top": write}


async def test_a_writer_that_never_rests_is_held_once_and_told(tmp_path, monkeypatch):
    top, pods, report = write_files(tmp_path / "top", {"rows": ""}), Pods(), Mock()
    (copy,) = await copy_all(tmp_path, keep_writing(monkeypatch, top, lambda: not pods.is_held), pods, report=report)
    assert (copy.why_live, pods.holds) == ("", 1) and describe(tmp_path / "top.copy") == describe(top)
    report.assert_called_once_with(pods, 1.0)


async def test_a_writer_that_is_held_with_the_lock_of_a_file_is_let_go(tmp_path, monkeypatch):
    top, pods = write_files(tmp_path / "top", {"rows": ""}), Pods()

    def wait_for_lock():
        if pods.is_held and not pods.is_renewed.wait(60):
            pods.left = 0

    before_each(monkeypatch, "refresh", wait_for_lock)
    (copy,) = await copy_all(tmp_path, keep_writing(monkeypatch, top, lambda: not pods.is_held), pods)
    assert (copy.why_live, pods.holds) == ("", 1) and describe(tmp_path / "top.copy") == describe(top)


@pytest.mark.parametrize(
    ("pods", "may_hold", "holds", "reason"),
    [
        (Pods(), True, 3, "while their writers were held"),
        (Pods(passes=0), True, 1, "could not be compared within a hold"),
        (Pods(), False, 0, "the claim forbids"),
        (Pods(has_cgroup=False), True, 0, "without cgroups"),
    ],
)
async def test_without_a_moment_the_copy_is_whole_but_live(tmp_path, monkeypatch, pods, may_hold, holds, reason):
    top = write_files(tmp_path / "top", {"rows": "", "photo": "x"})
    (copy,) = await copy_all(tmp_path, keep_writing(monkeypatch, top, lambda: True), pods, may_hold=may_hold)
    assert copy.error is None and reason in copy.why_live and pods.holds == holds
    assert describe(tmp_path / "top.copy") == describe(top)


async def test_changes_without_room_leave_a_live_copy_with_all_files_and_spoil_no_other(tmp_path, monkeypatch):
    large = write_files(tmp_path / "large", {"skipped": "x" * 9 * MIB, "quiet": "x"})
    small = write_files(tmp_path / "small", {"file": ""})

    def reject(*_):
        raise NoSpace("no room")

    monkeypatch.setattr(StagedFile, "update", reject)
    copies = await copy_all(tmp_path, {"large": lambda: None, "small": lambda: (small / "new").mkdir()}, Pods())
    assert [(each.error, each.why_live) for each in copies] == [(None, "no room"), (None, "")]
    assert [describe(Path(f"{each}.copy")) for each in (large, small)] == [describe(large), describe(small)]


def test_no_listing_deletes_outside_the_copy(tmp_path):
    outside = write_files(tmp_path / "outside", {"file": ""})
    copy = write_files(tmp_path / "copy", {"a/b": "", "gone/c": "", "kept": ""})
    (copy / "link").symlink_to(outside)
    paths = (b"./link", b"./../outside", os.fsencode(outside), b"./a")
    apply_listings(copy, encode_listings(dict.fromkeys(paths, ()) | {b".": [b"kept"]}))
    assert (outside / "file").exists() and sorted(path.name for path in copy.rglob("*")) == ["a", "kept"]
