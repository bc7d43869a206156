"""What a backup does with each volume, and that the volumes in backups of the first format open whole."""

import io
import json
import os
import subprocess
import tarfile
from random import Random

import pytest

from kajitori.api.objects.local_path import IMAGE_FILE, SIZE_FILE
from kajitori.cluster.backup import restore as restoring
from kajitori.cluster.backup import save_volumes, volumes
from kajitori.cluster.backup.archive import open_archive
from kajitori.cluster.backup.restore import _moves_whole, restore
from kajitori.cluster.backup.save import back_up, stream_backup
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import write_record
from kajitori.cluster.datadir.space_limit import write_space_limit
from kajitori.cluster.datadir.volume_inventory import take_inventory
from kajitori.kit import tar
from kajitori.kit.disk_space import MIB, SpaceLimit
from kajitori.kit.errors import CommandError
from kajitori.kit.mounts import place_of
from tests.support.cluster.used_directory import used_directory
from tests.support.cluster.volumes import RECORD, add_volume
from tests.support.doubles import stub, write_files


@pytest.fixture
def layout(tmp_path, monkeypatch):
    stub(monkeypatch, restoring, "release_volumes")
    write_record(layout := used_directory(tmp_path / "data"), RECORD)
    layout.node("node-1").root.mkdir(parents=True)
    for name in "ab":
        add_volume(layout, name)
    return layout


def restored_rows(archive, root):
    restore(root, archive)
    return {path.parent.name: path.read_text() for path in Layout(root).volumes.glob("*/rows")}


def test_a_volume_that_cannot_be_copied_at_one_moment_fails_alone(layout, tmp_path, monkeypatch):
    pack_listed = tar.pack_listed

    async def pack_and_write(directory, *arguments):
        if directory.name == "pvc-a":
            (directory / f"more-{len(list(directory.iterdir()))}").touch()
        return await pack_listed(directory, *arguments)

    monkeypatch.setattr(tar, "pack_listed", pack_and_write)
    os.utime(layout.volumes / "pvc-a")
    monkeypatch.setattr("kajitori.kubelet.volumes.copying.source._MARGIN_S", 3600)
    with pytest.raises(CommandError, match=r"lacks these volumes:\n  claim shop/a: its files keep changing[^\n]*$"):
        back_up(layout.root, tmp_path / "archive")
    assert restored_rows(tmp_path / "archive", tmp_path / "new") == {"pvc-b": "first"}
    assert not (tmp_path / "new/volumes/pvc-a").exists(), "the pieces of the failed copy are no volume"


def test_a_volume_can_be_extracted_with_tar_alone(layout, tmp_path):
    content = Random(1).randbytes(3 * MIB)
    (layout.volumes / "pvc-a/large").write_bytes(content)
    back_up(layout.root, tmp_path / "archive")
    subprocess.run("tar -xOf archive saved-volumes/pvc-a/files | tar -x", shell=True, cwd=tmp_path, check=True)
    assert (tmp_path / "large").read_bytes() == content


def test_nothing_is_written_past_the_eviction_threshold_but_a_pipe_needs_no_room(layout, tmp_path, monkeypatch):
    (layout.volumes / "pvc-a/large").write_bytes(Random(1).randbytes(3 * MIB))
    monkeypatch.setattr("kajitori.kubelet.volumes.copying.source._MARGIN_S", -1)  # nothing is being written
    monkeypatch.setattr(SpaceLimit, "room_bytes", lambda *_: 2 * MIB)
    needs = r"needs 4 MiB in .*, but only 2 MiB are free above the eviction threshold"
    with pytest.raises(CommandError, match=needs):
        back_up(layout.root, tmp_path / "archive")
    assert [path.name for path in tmp_path.iterdir()] == ["data"]
    with (tmp_path / "redirected").open("wb") as file, pytest.raises(CommandError, match=needs):
        stream_backup(layout.root, file)
    assert not (tmp_path / "redirected").stat().st_size

    stream_backup(layout.root, pipe := io.BytesIO())
    (tmp_path / "archive").write_bytes(pipe.getvalue())
    with pytest.raises(CommandError, match=needs):
        restore(tmp_path / "new", tmp_path / "archive")
    assert not (tmp_path / "new/cluster.json").exists()
    restore(layout.root, tmp_path / "archive", keep_volumes=True)


def test_the_threshold_that_the_owner_has_set_for_the_nodes_holds(layout, tmp_path):
    write_space_limit(layout, SpaceLimit(str(layout.root), node_percent=100.0))
    with pytest.raises(CommandError, match="only 0 MiB are free above the eviction threshold"):
        back_up(layout.root, tmp_path / "archive")
    back_up(layout.root, tmp_path / "archive", volumes=False)
    restore(layout.root, tmp_path / "archive")


def test_small_files_count_with_their_content(layout, tmp_path, monkeypatch):
    write_files(layout.volumes / "pvc-a", {str(number): "x" for number in range(1000)})
    monkeypatch.setattr("kajitori.kubelet.volumes.copying.source._MARGIN_S", -1)
    monkeypatch.setattr(SpaceLimit, "room_bytes", lambda *_: 2 * MIB)
    assert back_up(layout.root, tmp_path / "archive") < MIB


def test_the_volumes_of_one_container_are_copied_together(layout):
    add_volume(layout, "c")
    add_volume(layout, "d")
    measured = save_volumes.plan_volumes(layout, take_inventory(layout)).included
    a, b, c, d = (place_of(each.volume.directory) for each in measured)
    mounts = [[a, c._replace(path=c.path / "sub-path")], [c, d], [b], [place_of(layout.root)]]
    groups = save_volumes._group_by_containers(measured, mounts)
    assert [[each.volume.name for each in group] for group in groups] == [["pvc-a", "pvc-c", "pvc-d"], ["pvc-b"]]


def write_first_format(layout, archive, entries):
    """`entries` has the path of each member of the one archive that had all volumes."""
    with tarfile.open(packed := archive.with_name("volumes.tar"), "w") as file:
        for name, path in entries.items():
            file.add(path, name)
    with tarfile.open(archive, "w:gz") as file:
        for path in (layout.pki, layout.store, packed, layout.record):
            file.add(path, path.name)
    return archive


@pytest.mark.parametrize("name", ["pvc-a", "./pvc-a"])
def test_a_backup_of_the_first_format_has_its_volumes(layout, tmp_path, name):
    image = write_files(tmp_path / "image", {IMAGE_FILE: "x" * 5000, SIZE_FILE: "1"})
    archive = write_first_format(layout, tmp_path / "archive", {name: layout.volumes / "pvc-a", "pvc-b": image})
    with open_archive(archive, SpaceLimit(), tmp_path) as opened:
        opened.unpack(Layout(write_files(tmp_path / "saved", {"other": ""})))
        assert {name: each.is_image for name, each in opened.volumes.items()} == {"pvc-a": False, "pvc-b": True}
    assert restored_rows(archive, tmp_path / "new") == {"pvc-a": "first"}


def test_a_link_in_such_a_backup_does_not_replace_a_volume(layout, tmp_path):
    (tmp_path / "link").symlink_to("disk")
    archive = write_first_format(layout, tmp_path / "archive", dict.fromkeys(("pvc-a", "pvc-c"), tmp_path / "link"))
    restore(layout.root, archive, keep_volumes=False)
    assert ((layout.volumes / "pvc-a/rows").read_text(), (layout.volumes / "pvc-c").is_symlink()) == ("first", True)


@pytest.mark.parametrize(("name", "reason"), [("..", "has a volume named"), ("pvc-c", "no files of volume pvc-c")])
def test_a_record_that_does_not_fit_its_archive_is_rejected(layout, tmp_path, name, reason):
    saved = {"saved_volumes": {name: {"disk_bytes": 1, "entries": 1, "is_image": False}}}
    layout.record.write_text(json.dumps(json.loads(layout.record.read_text()) | saved))
    with tarfile.open(tmp_path / "archive", "w:gz") as file:
        for path in (layout.pki, layout.store, layout.record):
            file.add(path, path.name)
    with pytest.raises(CommandError, match=reason):
        restore(tmp_path / "new", tmp_path / "archive")


def test_restore_plans_no_move_of_a_file_that_the_backup_lacks(tmp_path):
    assert _moves_whole(tmp_path / "missing", tmp_path / "target") == []


def test_restore_replaces_a_linked_volume_but_no_mount_point(layout, tmp_path, monkeypatch, capsys):
    (volume := layout.volumes / "pvc-a").symlink_to(volume.rename(tmp_path / "disk"))
    back_up(layout.root, tmp_path / "archive")
    with monkeypatch.context() as mounted, pytest.raises(CommandError, match="is a mount point"):
        mounted.setattr(volumes, "is_mount", (layout.volumes / "pvc-b").__eq__)
        restore(layout.root, tmp_path / "archive", keep_volumes=False)
    restore(layout.root, tmp_path / "archive", keep_volumes=False)
    assert f"target {tmp_path / 'disk'} is unchanged" in capsys.readouterr().err
    assert not volume.is_symlink() and (volume / "rows").read_text() == "first"
