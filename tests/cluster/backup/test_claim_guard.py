"""The guard of claims with the real controllers, kubelet and commands. `tests/support/cluster/claims.py` searches at
random; these are the cases that it lacks, and the wording."""

import errno
import json
import re
import shutil
from dataclasses import replace
from unittest.mock import Mock

import pytest

from kajitori.api.kinds.apps import STATEFUL_SET
from kajitori.api.kinds.core import PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM, POD
from kajitori.api.kinds.storage import STORAGE_CLASS
from kajitori.app.components.machine_report import volume_problem
from kajitori.cluster.backup import claim_choice
from kajitori.cluster.datadir import claim_history
from kajitori.cluster.datadir.layout import CLAIM_HISTORY, VOLUME_MARK
from kajitori.cluster.datadir.record import require_record, write_record
from kajitori.kit.errors import CommandError
from tests.support.cluster.claim_site import NAMESPACE, SETTLE_S, Site, claim_spec, database, storage_class
from tests.support.cluster.volumes import start
from tests.support.doubles import stub

NAME = "data-db-0"
CLAIM = f"{NAMESPACE}/{NAME}"
TIME = r"last mounted at \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC"


@pytest.fixture
def site(tmp_path):
    """A database that was backed up on `site.old`, and has continued on `site.new` after a deletion of its claim."""
    with Site(tmp_path / "data") as site:
        site.up()
        site.ask(lambda client: client.create(STORAGE_CLASS, storage_class("Retain")))
        site.ask(lambda client: client.create(STATEFUL_SET, database(1)))
        site.wait()
        site.old, site.archive = write(site, "old"), tmp_path / "backup"
        site.back_up(site.archive)
        replace_claim(site)
        site.new = write(site, "new")
        yield site


def write(site, text):
    directory = site.mounts()["db-0"]
    (directory / "rows").write_text(text)
    return directory


def rows(site):
    """Return what the application has; None if it waits."""
    site.wait(SETTLE_S)
    directory = site.mounts().get("db-0")
    return directory and "".join(file.read_text() for file in directory.glob("rows"))


def replace_claim(site, *objects):
    site.patch_set("db", {"replicas": 0})
    site.ask(lambda client: client.delete(PERSISTENT_VOLUME_CLAIM, NAME, NAMESPACE))
    site.wait()
    for resource, obj in objects:
        site.ask(
            lambda client, resource=resource, obj=obj: client.create(
                resource, obj, obj["metadata"].get("namespace", "")
            )
        )
    site.wait()
    site.patch_set("db", {"replicas": 1})


def claim(**spec):
    return PERSISTENT_VOLUME_CLAIM, {"metadata": {"name": NAME, "namespace": NAMESPACE}, "spec": claim_spec(**spec)}


def restore_objects(site):
    site.down()
    site.restore(site.archive, "--keep-volumes", "--yes")


def commands_in(text):
    return re.findall("`(kajitori restore .*?)`", text)


def run_earlier_release(site):
    """It writes the mark without the fields that it does not know."""
    mark = json.loads((file := site.layout.volumes / VOLUME_MARK).read_bytes())
    del mark["has_history"]
    file.write_text(json.dumps(mark))


def test_restore_the_event_and_status_name_both_copies_with_the_same_commands(site):
    restore_objects(site)
    assert "keep their present data" not in site.said
    site.up()
    assert rows(site) is None
    for text in (site.said, site.failed_mount("db-0"), site.status()):
        assert re.search(rf"has {site.old.name} \({TIME}\), but its pods used {site.new.name} later \({TIME}\)", text)
        assert [each.split()[2] for each in commands_in(text)] == [str(site.new), str(site.old)]
    assert volume_problem(site.layout) == "one of its claims is not bound to its newest data"


@pytest.mark.parametrize(("choice", "expected"), [(0, "new"), (1, "old")])
@pytest.mark.parametrize("is_worker", [False, True])
def test_the_owner_can_choose_before_the_start_and_without_an_api_server(site, choice, expected, is_worker):
    restore_objects(site)
    record = require_record(site.layout)
    if is_worker:
        write_record(site.layout, replace(record, joined_as="node-1", control_plane=False))
    site.type(commands_in(site.said)[choice])
    write_record(site.layout, record)
    site.up()
    assert rows(site) == expected and site.status() == "ok"
    assert sorted(file.read_text() for file in site.layout.volumes.glob("pvc-*/rows")) == ["new", "old"]


@pytest.mark.parametrize("renames", [0, 1, 2])
def test_after_an_interrupted_choice_the_pod_has_the_newer_data_or_waits(site, monkeypatch, renames):
    restore_objects(site)
    done = []

    def rename(source, target):
        if len(done) < renames:
            done.append(source.rename(target))
        if len(done) == renames:
            raise OSError("power failure")

    with monkeypatch.context() as patched, pytest.raises(CommandError, match="power failure"):
        patched.setattr(claim_choice, "durability", type("Disk", (), {"rename": rename}))
        site.type(commands_in(site.said)[0])
    site.up()
    if renames < 2:
        assert rows(site) is None
        site.type(commands_in(site.status())[0])
    assert rows(site) == "new"


def test_a_declined_choice_changes_nothing(site, monkeypatch):
    restore_objects(site)
    stub(monkeypatch, claim_choice, "confirm", effect=CommandError("canceled"))
    for command in commands_in(site.said):
        with pytest.raises(CommandError, match="canceled"):
            site.type(command)
    site.up()
    assert rows(site) is None and (site.new / "rows").exists()


def test_a_rollback_is_confirmed_with_the_claims_name_and_says_where_the_newer_data_stays(site):
    site.down()
    site.restore(site.archive, "--replace-volumes")
    assert f"Some claims ({CLAIM}) have newer data" in site.said
    assert re.search(rf"{site.new.name} \({TIME}\), which has newer data of claim {CLAIM}", site.said)
    site.up()
    assert rows(site) == "old"


def test_a_backup_without_volumes_confirms_no_rollback_of_data(site, tmp_path):
    site.back_up(tmp_path / "objects", volumes=False)
    replace_claim(site)
    write(site, "newest")
    site.down()
    site.restore(tmp_path / "objects", "--yes")
    site.up()
    assert rows(site) is None


def test_on_a_new_machine_a_retired_directory_is_called_older_and_gets_no_command(site, tmp_path):
    site.ask(lambda client: client.delete(PERSISTENT_VOLUME, site.old.name))
    site.wait()
    site.back_up(tmp_path / "later")
    site.down()
    shutil.rmtree(site.layout.root)
    site.restore(tmp_path / "later")
    assert re.search(rf"{site.old.name} \({TIME}\), which has older data of claim {CLAIM}", site.said)
    assert not commands_in(site.said)
    site.up()
    assert rows(site) == "new"
    site.patch_set("db", {"replicas": 0})
    with pytest.raises(
        CommandError, match=rf"{site.new.name} \(claim {CLAIM}, {TIME}, bound at the time of the backup"
    ):
        site.restore(tmp_path / "later", "--claim", CLAIM)


def test_a_restore_of_only_the_volumes_names_the_claim_that_will_not_use_them(site):
    site.down()
    site.restore(site.archive, "--only-volumes", "--replace-volumes")
    assert f"the claim {CLAIM} will not use the restored {site.old.name}" in site.said
    (command,) = commands_in(site.said)
    site.up()
    assert rows(site) == "new"
    site.patch_set("db", {"replicas": 0})
    site.type(command)
    site.patch_set("db", {"replicas": 1})
    assert rows(site) == "old"


def test_a_released_volume_that_the_owner_binds_again_does_not_wait(site):
    site.ask(lambda client: client.patch(PERSISTENT_VOLUME, site.old.name, {"spec": {"claimRef": None}}))
    replace_claim(site, claim(volumeName=site.old.name))
    assert rows(site) == "old"


def test_saved_objects_of_an_earlier_directory_wait(site):
    saved = site.ask(lambda client: client.get(PERSISTENT_VOLUME, site.old.name))
    site.ask(lambda client: client.delete(PERSISTENT_VOLUME, site.old.name))
    metadata = {"name": site.old.name, "annotations": saved["metadata"]["annotations"]}
    volume = {"metadata": metadata, "spec": saved["spec"] | {"claimRef": None}}
    replace_claim(site, (PERSISTENT_VOLUME, volume), claim(volumeName=site.old.name))
    assert rows(site) is None
    site.type(commands_in(site.status())[1])
    assert rows(site) == "old"


def test_a_waiting_claim_does_not_stop_another(site):
    restore_objects(site)
    site.up()
    site.patch_set("db", {"replicas": 2})
    assert list(site.mounts()) == ["db-1"] and len(site.list(POD)) == 2


def test_the_history_moves_with_the_volumes(site, tmp_path):
    restore_objects(site)
    (tmp_path / "disk").mkdir()
    start(site.layout, volume_dir=str(tmp_path / "disk"))
    site.up()
    assert rows(site) is None


def test_after_a_rollback_and_a_second_upgrade_no_pod_waits(site):
    """The earlier release has run the application on the older directory, which the history does not show."""
    restore_objects(site)
    run_earlier_release(site)
    site.up()
    assert rows(site) == "old" and site.status() == "ok"


def test_a_claim_without_pods_is_guarded_from_the_upgrade_on(site):
    site.patch_set("db", {"replicas": 0})
    site.down()
    run_earlier_release(site)
    (site.layout.volumes / CLAIM_HISTORY).unlink()
    site.up()
    restore_objects(site)
    site.up()
    assert rows(site) is None


def test_newer_data_with_a_volume_of_its_own_is_copied_before_the_start(site, tmp_path):
    site.back_up(tmp_path / "later")
    restore_objects(site)
    site.type(commands_in(site.said)[0])
    site.up()
    site.wait(SETTLE_S)
    write(site, "newest")
    site.down()
    site.restore(tmp_path / "later", "--keep-volumes", "--yes")
    site.type(commands_in(site.status())[0])
    site.up()
    assert rows(site) == "newest" == (site.old / "rows").read_text()


def test_after_a_confirmed_rollback_an_application_that_the_backup_lacks_starts_afresh(tmp_path):
    with Site(tmp_path / "data") as site:
        site.up()
        site.ask(lambda client: client.create(STORAGE_CLASS, storage_class("Delete")))
        site.back_up(tmp_path / "backup")
        site.ask(lambda client: client.create(STATEFUL_SET, database(1)))
        site.wait()
        experiment = write(site, "experiment")
        site.down()
        site.restore(tmp_path / "backup", "--replace-volumes", "--yes")
        assert f"Some claims ({CLAIM}) have newer data" in site.said
        site.up()
        site.ask(lambda client: client.create(STATEFUL_SET, database(1)))
        assert rows(site) == "" and (experiment / "rows").exists()


def test_a_full_disk_stops_no_restart_but_a_change_that_it_cannot_record(site, monkeypatch):
    with monkeypatch.context() as patched:
        patched.setattr(claim_history, "replace_file", Mock(side_effect=OSError(errno.ENOSPC, "full")))
        site.down()
        site.up()
        assert rows(site) == "new"
        replace_claim(site)
        assert rows(site) is None and "free some space" in site.failed_mount("db-0")
    site.wait(120)
    assert rows(site) == ""
