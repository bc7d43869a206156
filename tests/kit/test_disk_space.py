"""Our own work stops a quarter above the eviction threshold."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from kajitori.kit.disk_space import MIB, NoSpace, SpaceLimit
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.volumes.copying.directory import CopySpace
from kajitori.kubelet.volumes.copying.source import Usage


def use_disk(monkeypatch, total_mib, free_mib, inodes=1000, free_inodes=1000):
    disk = SimpleNamespace(f_frsize=MIB, f_blocks=total_mib, f_bavail=free_mib, f_files=inodes, f_favail=free_inodes)
    monkeypatch.setattr("os.statvfs", lambda _: disk)


@pytest.mark.parametrize(
    ("total_mib", "hard", "soft", "reserved_mib"),
    [
        (1600, None, {}, 100),
        (100_000, None, {}, 1280),
        (100_000, {"nodefs.available": "0%"}, {}, 1280),
        (100_000, {"nodefs.available": "10%", "memory.available": "50%"}, {}, 12_500),
        (100_000, {"imagefs.available": "2Gi"}, {"nodefs.available": "4Gi"}, 5120),
    ],
)
def test_the_room_ends_above_the_nodes_threshold(tmp_path, monkeypatch, total_mib, hard, soft, reserved_mib):
    use_disk(monkeypatch, total_mib, reserved_mib + 20)
    node = {"node_name": "n", "node_ips": (), "root_dir": tmp_path, "containerd": None}
    space = KubeletConfig(**node, eviction_hard=hard, eviction_soft=soft).space_limit
    space.require(tmp_path, 20 * MIB, "a copy")
    with pytest.raises(NoSpace, match=f"^a copy needs 21 MiB in {tmp_path}, but only 20 MiB are free"):
        space.require(tmp_path, 20 * MIB + 1, "a copy")


@pytest.mark.parametrize(
    ("free_mib", "size_mib", "written_mib", "fits"),
    [
        (90, 10, 0, True),
        (90, 11, 0, False),
        (40, 10, 0, True),
        (40, 11, 0, False),
        (40, 1, 10, False),
        (900, 800, 0, True),
    ],
)
def test_objects_may_take_a_part_of_what_is_left_but_cross_no_threshold(
    tmp_path, monkeypatch, free_mib, size_mib, written_mib, fits
):
    use_disk(monkeypatch, 1600, free_mib)
    with nullcontext() if fits else pytest.raises(NoSpace):
        SpaceLimit().require_essential(tmp_path, size_mib * MIB, "objects", written_bytes=written_mib * MIB)


def test_another_disk_has_only_the_default_threshold(tmp_path, monkeypatch):
    use_disk(monkeypatch, 1600, 120)
    assert SpaceLimit("/proc", node_percent=50.0).room_bytes(tmp_path) == 20 * MIB


def test_inodes_count_where_their_number_is_fixed(tmp_path, monkeypatch):
    use_disk(monkeypatch, 1600, 1600, 0, 0)
    SpaceLimit().require(tmp_path, 0, "a copy", files=11)
    use_disk(monkeypatch, 1600, 1600, 1000, 60)
    with pytest.raises(NoSpace, match=r"needs 11 inodes .* only 10"):
        SpaceLimit().require(tmp_path, 0, "a copy", files=11)


async def test_copies_in_progress_count(tmp_path, monkeypatch):
    use_disk(monkeypatch, 1600, 120)
    space, usage = CopySpace(SpaceLimit()), Usage(10 * MIB, 1)
    for _ in range(2):
        async with space.promised(usage, tmp_path), space.promised(usage, tmp_path):
            with pytest.raises(OSError, match=r"^no space left on the node: the copy needs 30 MiB"):
                await space.promised(usage, tmp_path).__aenter__()
