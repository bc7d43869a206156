"""How etcd gets the reserve on a full disk."""

import asyncio
from types import SimpleNamespace

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.etcd import full_disk
from kajitori.kit.clock import VirtualClock
from kajitori.kit.disk_reserve import PIECE_BYTES, DiskReserve
from tests.support.doubles import running

MIB = 1 << 20


class Disk:
    """A full disk with a reserve of 128 MiB. While a pod writes, it takes whatever is free."""

    def __init__(self, root, monkeypatch):
        self.layout, self.reserve = Layout(root), DiskReserve(root, 64)
        self.clock, self.stopping = VirtualClock(), asyncio.Event()
        self.other_bytes, self.is_written = 872 * MIB, False
        for number in range(64):
            self.allocate(root / f"reserve-{number}", PIECE_BYTES)
        monkeypatch.setattr(full_disk, "shutil", SimpleNamespace(disk_usage=self.measure))

    def allocate(self, path, size):
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("wb") as file:
            file.truncate(size)

    def measure(self, _):
        if self.is_written:
            self.other_bytes = 1000 * MIB - self.reserve.held_bytes()
        used = self.other_bytes + self.reserve.held_bytes()
        return SimpleNamespace(used=used, free=1000 * MIB - used)

    def start(self):
        return running(full_disk.make_room(self.layout, self.reserve, self.clock, self.stopping))


@pytest.fixture
def disk(tmp_path, monkeypatch):
    return Disk(tmp_path, monkeypatch)


@pytest.mark.parametrize(("free_mib", "has_segment", "held_mib"), [(5, False, 128), (0, True, 118), (0, False, 56)])
async def test_etcd_gets_what_it_needs_only_on_a_full_disk(disk, free_mib, has_segment, held_mib):
    disk.other_bytes -= free_mib * MIB
    if has_segment:
        disk.allocate(disk.layout.etcd.data / "member/wal/0.tmp", 64_000_000)
    async with disk.start() as (task,):
        await disk.clock.advance(3)
        assert task.done() and disk.reserve.held_bytes() == held_mib * MIB


async def test_the_reserve_is_kept_from_a_pod_that_still_writes(disk):
    disk.is_written = True
    async with disk.start() as (task,):
        await disk.clock.advance(115)
        assert not task.done() and disk.reserve.held_bytes() == 112 * MIB
        disk.is_written = False
        await disk.clock.advance(15)
        assert task.done() and disk.measure(None).free == 72 * MIB


@pytest.mark.parametrize(("is_stopped", "held_mib"), [(True, 126), (False, 0)])
async def test_the_wait_ends_at_a_stop_or_with_the_reserve(disk, is_stopped, held_mib):
    disk.is_written = True
    async with disk.start() as (task,):
        await disk.clock.advance(5)
        if is_stopped:
            disk.stopping.set()
        await disk.clock.advance(1000)
        assert task.done() and disk.reserve.held_bytes() == held_mib * MIB
