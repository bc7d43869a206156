"""Users' files are counted at any depth, once for each directory, and a large one delays no other."""

import asyncio
import os

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kit.mounts import remove_tree
from kajitori.kubelet.node import directory_sizes
from kajitori.kubelet.node.directory_sizes import DirectorySize, DirectorySizes, count_in_slices

MIB = 1 << 20


def count(directory):
    return list(count_in_slices(directory))[-1]


def test_a_file_counts_once_and_a_link_without_its_target(tmp_path):
    (tmp_path / "v/inner").mkdir(parents=True)
    (tmp_path / "v/inner/file").write_bytes(b"x" * MIB)
    (tmp_path / "v/again").hardlink_to(tmp_path / "v/inner/file")
    (tmp_path / "outside").write_bytes(b"x" * MIB)
    (tmp_path / "v/link").symlink_to(tmp_path)
    size = count(tmp_path / "v")
    assert (size.size_bytes // MIB, size.inodes, size.is_whole) == (1, 4, True)
    assert count(tmp_path / "missing") == DirectorySize(0, 0, is_whole=True)


def test_a_file_below_the_longest_possible_path_counts(tmp_path):
    here = os.open(tmp_path, os.O_RDONLY)
    for _ in range(2500):
        os.mkdir("a", dir_fd=here)
        above, here = here, os.open("a", os.O_RDONLY, dir_fd=here)
        os.close(above)
    with open("file", "wb", opener=lambda name, flags: os.open(name, flags, dir_fd=here)) as file:
        file.write(b"x" * MIB)
    os.close(here)
    try:
        size = count(tmp_path)
    finally:
        remove_tree(tmp_path / "a")
    assert (size.size_bytes >= MIB, size.inodes, size.is_whole) == (True, 2502, True)


def test_a_count_that_loses_its_way_is_not_whole(tmp_path, monkeypatch):
    monkeypatch.setattr(directory_sizes, "SLICE_ENTRIES", 1)
    (tmp_path / "v/a/b").mkdir(parents=True)
    slices = count_in_slices(tmp_path / "v")
    next(slices), next(slices)
    (tmp_path / "v/a").rename(tmp_path / "elsewhere")
    assert not list(slices)[-1].is_whole


@pytest.fixture
def counted(monkeypatch):
    """The names of the counted directories. That of `endless` never ends."""
    names = []

    def count_in_slices(path):
        names.append(path.name)
        while path.name == "endless":
            yield DirectorySize(MIB, 1)
        yield DirectorySize(len(names), 1, is_whole=True)

    monkeypatch.setattr(directory_sizes, "count_in_slices", count_in_slices)
    return names


async def test_all_who_ask_share_one_count_until_it_is_too_old(tmp_path, counted):
    clock, path = VirtualClock(), tmp_path / "shared"
    sizes = DirectorySizes(clock)

    async def ask():
        return (await sizes.measure([path], age_max_s=60, wait_s=1))[path].size_bytes

    assert await asyncio.gather(ask(), ask(), ask()) == [1, 1, 1]
    await clock.advance(59)
    assert await ask() == 1
    await clock.advance(1)
    assert await ask() == 2


async def test_endless_directories_give_partial_sizes_and_delay_no_other(tmp_path, counted):
    sizes = DirectorySizes(VirtualClock())
    endless, small = [tmp_path / str(number) / "endless" for number in range(5)], tmp_path / "small"
    waiting = asyncio.ensure_future(sizes.measure(endless, age_max_s=0, wait_s=2))
    while counted.count("endless") < len(endless):
        await asyncio.sleep(0)
    assert (await sizes.measure([small], age_max_s=0, wait_s=2))[small].is_whole
    sizes.close()
    assert set((await waiting).values()) == {DirectorySize(MIB, 1, is_whole=False)}
