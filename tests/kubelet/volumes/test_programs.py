"""The programs that mount, format, expand and copy volumes. Stand-ins replace them, so this needs no root."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from kajitori.api.objects.local_path import IMAGE_FILE, SIZE_FILE
from kajitori.kubelet.volumes import disk_image, host_mounts
from kajitori.kubelet.volumes.copying import directory
from kajitori.kubelet.volumes.copying.source import Source
from kajitori.kubelet.volumes.image import CtrImageMounter, ImageMountFailed
from kajitori.kubelet.volumes.payload import MissingPart
from kajitori.kubelet.volumes.problems import ExpansionFailed
from tests.support.doubles import stub
from tests.support.programs import FAILURES, Operation, fake_programs

MIB = 2**20
IMAGE, DRAFT = f"volume/{IMAGE_FILE}", f"volume/.{IMAGE_FILE}.draft"
FIND_DEVICE = f"losetup --noheadings --output NAME --associated {IMAGE}"
MOUNT_IMAGE = f"mount -t ext4 -o loop,discard {IMAGE} pod/v"
PROBE = "blkid -p -s TYPE -s PTTYPE -o export disk"
GROW_MOUNTED = [FIND_DEVICE, "losetup --set-capacity bin/losetup", "resize2fs bin/losetup 2048K"]
COPYING = {
    "losetup": "",
    "cp": '/bin/cp "$3" "$4"',
    "e2fsck": "",
    "resize2fs": 'printf new 1<> "$1"',
    "debugfs": "",
    "mount": "",
}


@pytest.fixture(autouse=True)
def as_root(monkeypatch):
    for module in (disk_image, host_mounts):
        monkeypatch.setattr(module, "in_user_namespace", lambda: False)
    monkeypatch.setattr(disk_image, "is_mount", lambda path: path.name == "mounted")
    monkeypatch.setattr(disk_image, "_may_grow_mounted", lambda: False)


def make_volume(path):
    (path / "volume").mkdir()
    (path / IMAGE).write_bytes(b"old".ljust(MIB))
    (path / "volume" / SIZE_FILE).write_text(str(MIB))
    return path / "volume"


def describe_volume(path):
    """The start and the size of the image, and the recorded size."""
    assert {each.name for each in (path / "volume").iterdir()} == {IMAGE_FILE, SIZE_FILE}
    content = (path / IMAGE).read_bytes()
    return content[:3], len(content) / MIB, int((path / "volume" / SIZE_FILE).read_text()) / MIB


async def enter(context):
    async with context:
        pass


def mount_disk(path, *options):
    return host_mounts.mount_device(path / "disk", path / "pod/v", "ext4", options)


def grow_disk(kind, command):
    programs = f"blkid {command.split()[0]}"
    operation = Operation(
        lambda path: host_mounts.grow_device(path / "disk", path / "v"),
        ExpansionFailed,
        programs,
        {"blkid": f"echo {kind}"},
    )
    return operation, ["blkid -p -s TYPE -o value disk", command]


OPERATIONS = {
    "nfs": (
        Operation(
            lambda path: host_mounts.mount_by_host("s:/x", path / "pod/v", "nfs", ["ro", "hard"]), MissingPart, "mount"
        ),
        ["mount -t nfs -o hard,ro s:/x pod/v"],
    ),
    "empty disk": (
        Operation(mount_disk, MissingPart, "blkid mkfs.ext4 mount", {"blkid": "exit 2"}, ("blkid exit 2",)),
        [PROBE, "mkfs.ext4 -F -m0 disk", "mount -t ext4 disk pod/v"],
    ),
    "read-only disk": (
        Operation(lambda path: mount_disk(path, "ro"), MissingPart, "blkid mount"),
        [PROBE, "mount -t ext4 -o ro disk pod/v"],
    ),
    "ext3": grow_disk("ext3", "resize2fs disk"),
    "ext4": grow_disk("ext4", "resize2fs disk"),
    "xfs": grow_disk("xfs", "xfs_growfs -d v"),
    "btrfs": grow_disk("btrfs", "btrfs filesystem resize max v"),
    "create image": (
        Operation(lambda path: disk_image.create_image(path, MIB), OSError, "mkfs.ext4"),
        [f"mkfs.ext4 -q -F -m0 -T default -E lazy_journal_init=1 {IMAGE_FILE}"],
    ),
    "check image": (Operation(disk_image.check_image, OSError, "e2fsck"), [f"e2fsck -f -n {IMAGE_FILE}"]),
    "mount image": (
        Operation(lambda path: disk_image.mount_image(make_volume(path), path / "pod/v", MIB), OSError, "mount"),
        [MOUNT_IMAGE],
    ),
    "unmount image": (
        Operation(lambda path: disk_image.unmount_image(path / "mounted"), OSError, "umount"),
        ["umount mounted"],
    ),
    "grow image": (
        Operation(
            lambda path: disk_image.grow_mounted_image(make_volume(path), 2 * MIB),
            OSError,
            "losetup resize2fs",
            {"losetup": 'echo "$0"'},
        ),
        GROW_MOUNTED,
    ),
    "image volume": (
        Operation(
            lambda path: CtrImageMounter(path / "socket", "native").mount("i", path / "pod/v"), ImageMountFailed, "ctr"
        ),
        ["ctr --address socket --namespace k8s.io images mount --snapshotter native i pod/v"],
    ),
    "flush": (Operation(lambda path: Source(path / "v").mark_changes(), OSError, "sync"), ["sync --file-system v"]),
}


@pytest.mark.parametrize("name", OPERATIONS)
async def test_operation_runs_these_commands(tmp_path, name):
    operation, commands = OPERATIONS[name]
    assert await operation.run(tmp_path) == commands


@pytest.mark.parametrize("name", OPERATIONS)
async def test_failure_is_reported(tmp_path, name):
    await OPERATIONS[name][0].assert_failures_are_reported(tmp_path)


@pytest.mark.parametrize("probe", ["echo TYPE=xfs", "echo PTTYPE=gpt", "exit 1", "exit 4", "exit 8", "kill -KILL $$"])
async def test_disk_is_formatted_only_if_it_is_known_to_be_empty(tmp_path, probe):
    with (
        fake_programs(tmp_path, {"blkid": probe, "mkfs.ext4": "", "mount": "exit 32"}) as list_calls,
        pytest.raises(MissingPart),
    ):
        await mount_disk(tmp_path)
    assert "mkfs" not in str(list_calls())
    assert not (tmp_path / "pod/v").exists()


async def test_unused_image_is_expanded_as_a_copy(tmp_path):
    with fake_programs(tmp_path, COPYING, ("e2fsck", 1), "exit 1") as list_calls:  # it has repaired something
        await disk_image.mount_image(make_volume(tmp_path), tmp_path / "pod/v", 2 * MIB)
    assert describe_volume(tmp_path) == (b"new", 2, 2)
    assert list_calls() == [
        FIND_DEVICE,
        f"cp --reflink=auto --preserve=mode {IMAGE} {DRAFT}",
        f"e2fsck -f -p {DRAFT}",
        f"resize2fs {DRAFT} 2048K",
        f"debugfs -w -R rmdir lost+found {DRAFT}",
        f"e2fsck -f -n {DRAFT}",
        MOUNT_IMAGE,
    ]


@pytest.mark.parametrize("call", [("cp", 1), ("e2fsck", 1), ("resize2fs", 1), ("debugfs", 1), ("e2fsck", 2)])
@pytest.mark.parametrize("failure", FAILURES[1:])
async def test_failed_expansion_leaves_the_image_as_it_was(tmp_path, call, failure):
    with fake_programs(tmp_path, COPYING, call, failure) as list_calls:
        await disk_image.mount_image(make_volume(tmp_path), tmp_path / "pod/v", 2 * MIB)
    assert describe_volume(tmp_path) == (b"old", 1, 1)
    assert list_calls()[-1] == MOUNT_IMAGE


async def test_image_in_use_is_not_replaced_or_shrunk(tmp_path):
    volume = make_volume(tmp_path)
    with fake_programs(tmp_path, COPYING | {"losetup": 'echo "$0"'}) as list_calls:
        await disk_image.mount_image(volume, tmp_path / "pod/v", 2 * MIB)
        await disk_image.mount_image(volume, tmp_path / "mounted", 2 * MIB)
        for size_bytes in (MIB, MIB // 2):
            await disk_image.grow_mounted_image(volume, size_bytes)
    assert list_calls() == [FIND_DEVICE, MOUNT_IMAGE]
    assert describe_volume(tmp_path) == (b"old", 1, 1)


async def test_kernel_expands_the_image_where_it_may(tmp_path, monkeypatch):
    monkeypatch.setattr(disk_image, "_may_grow_mounted", lambda: True)
    with fake_programs(
        tmp_path, {"losetup": '[ $count = 1 ] || echo "$0"', "mount": "", "resize2fs": ""}
    ) as list_calls:
        await disk_image.mount_image(make_volume(tmp_path), tmp_path / "pod/v", 2 * MIB)
    assert list_calls() == [FIND_DEVICE, MOUNT_IMAGE, *GROW_MOUNTED]
    assert describe_volume(tmp_path) == (b"old", 2, 2)


async def test_write_that_did_not_reach_the_disk_fails_the_copy(tmp_path, monkeypatch):
    monkeypatch.setattr(directory, "sync_file_system", Mock(side_effect=OSError(5, "lost")))
    with pytest.raises(OSError, match=r"did not reach the disk \(lost\)"):
        await enter(directory.flushed(tmp_path))


async def test_an_image_is_private_and_on_disk_before_and_after_its_file_system_grows(tmp_path, monkeypatch):
    """After a power loss, a file system that is larger than its image cannot be mounted."""
    steps = []
    stub(monkeypatch, disk_image, "in_user_namespace", False)
    stub(monkeypatch, disk_image, "_run", effect=lambda program, *_, **__: steps.append(program))
    stub(monkeypatch, disk_image, "_record_size", effect=lambda _, size_bytes: steps.append(size_bytes))
    stub(monkeypatch, disk_image.durability, "sync_path", effect=steps.append)
    await disk_image.create_image(tmp_path, MIB)
    await disk_image._grow_mounted(tmp_path, 2 * MIB, "loop", 0)
    image = tmp_path / IMAGE_FILE
    assert steps == ["mkfs.ext4", MIB, image, "losetup", "resize2fs", Path("loop"), 2 * MIB]
    assert (image.stat().st_mode & 0o777, image.stat().st_size) == (0o600, 2 * MIB)
