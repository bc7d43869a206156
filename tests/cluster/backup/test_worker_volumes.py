"""A worker saves and restores its own volumes, and reports which it has saved."""

import io
import tarfile
from dataclasses import replace
from pathlib import Path

import pytest

from kajitori.api.objects.local_path import NODE_ANNOTATION
from kajitori.cluster.backup import restore as restoring
from kajitori.cluster.backup.archive import STANDARD_STREAM
from kajitori.cluster.backup.coverage import claim_backups
from kajitori.cluster.backup.restore import restore, restore_volumes
from kajitori.cluster.backup.save import back_up, stream_backup
from kajitori.cluster.backup.scheduled import make_scheduled_backup
from kajitori.cluster.datadir.backups import has_schedule
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, require_record, write_record
from kajitori.cluster.datadir.saved_volumes import saved_annotation
from kajitori.kit.errors import CommandError
from tests.support.doubles import stub

WORKER = ClusterRecord(joined_as="worker", control_plane=False)
FILE = "volumes/pvc-1/notes"


@pytest.fixture
def layout(tmp_path: Path) -> Layout:
    found = Layout(tmp_path / "old")
    (found.root / FILE).parent.mkdir(parents=True)
    (found.root / FILE).write_text("saved")
    found.pki.mkdir()
    write_record(found, WORKER)
    return found


def test_only_a_complete_stream_is_restored(layout: Layout, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    output, new = io.BytesIO(), tmp_path / "new"
    stream_backup(layout.root, output, volumes=True)
    assert not list(layout.backups.iterdir())
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(output.getvalue()[:-4])))
    with pytest.raises(CommandError, match="incomplete"):
        restore_volumes(new, STANDARD_STREAM)
    assert not new.exists()
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(output.getvalue())))
    assert "--name worker" in restore_volumes(new, STANDARD_STREAM)
    assert (new / FILE).read_text() == "saved"
    assert [path.name for path in new.iterdir()] == ["volumes"]


def test_a_restore_in_place_keeps_the_replaced_data(layout: Layout, tmp_path: Path) -> None:
    back_up(layout.root, tmp_path / "backup", volumes=True)
    (layout.root / FILE).write_text("later")
    restore_volumes(layout.root, tmp_path / "backup", keep_volumes=False)
    assert (layout.root / FILE).read_text() == "saved"
    assert [path.read_text() for path in layout.volumes.glob(".before-restore.*/pvc-1/notes")] == ["later"]
    assert require_record(layout) == WORKER


def test_the_backup_has_no_keys_and_fits_no_other_machine(layout: Layout, tmp_path: Path) -> None:
    back_up(layout.root, archive := tmp_path / "backup", volumes=True)
    with tarfile.open(archive) as file:
        assert {name.partition("/")[0] for name in file.getnames()} == {"saved-volumes", "cluster.json"}
    with pytest.raises(CommandError, match="add --only-volumes"):
        restore(tmp_path / "new", archive)
    write_record(layout, replace(WORKER, joined_as="other"))
    with pytest.raises(CommandError, match="volumes of worker, not of other"):
        restore_volumes(layout.root, archive)


def test_a_claim_counts_as_saved_only_after_its_machine_has_saved_it(layout: Layout) -> None:
    own = layout.node("worker")
    own.root.mkdir(parents=True)
    with Path("/dev/full").open("wb", buffering=0) as full, pytest.raises(CommandError, match="not sent completely"):
        stream_backup(layout.root, full, volumes=True)
    assert not saved_annotation(own)
    assert has_schedule(WORKER) and not has_schedule(replace(WORKER, backup_volumes=False))
    make_scheduled_backup(layout, 1_800_000_000.0)
    nodes = [{"metadata": {"name": "worker", "annotations": saved_annotation(own)}}]
    for name, node, is_saved in (("pvc-1", "worker", True), ("pvc-2", "worker", False), ("pvc-1", "other", False)):
        metadata = {"name": name, "annotations": {NODE_ANNOTATION: node}}
        volume = {"metadata": metadata, "spec": {"claimRef": {"name": "data"}}, "status": {"phase": "Bound"}}
        [found] = claim_backups(ClusterRecord(), nodes, [volume])
        assert (found.time is not None) == is_saved


@pytest.mark.parametrize(("is_running", "reason"), [(True, "is running: stop this machine"), (False, "has no volumes")])
def test_volumes_stay_if_the_machine_runs_or_the_backup_has_none(layout, monkeypatch, is_running, reason):
    (layout.volumes).rename(aside := layout.root.parent / "aside")
    output = io.BytesIO()
    stream_backup(layout.root, output, volumes=True)
    aside.rename(layout.volumes)
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(output.getvalue())))
    stub(monkeypatch, restoring, "is_running", is_running)
    with pytest.raises(CommandError, match=reason):
        restore_volumes(layout.root, STANDARD_STREAM, yes=True)
    assert (layout.root / FILE).read_text() == "saved"


def test_each_streamed_backup_reports_its_size(layout):
    for output in (io.BytesIO(), io.BytesIO()):
        assert stream_backup(layout.root, output, volumes=True) == len(output.getvalue())
