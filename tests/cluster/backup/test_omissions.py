"""`backup` and `restore` name what they leave out."""

import json
from dataclasses import replace

import pytest

from kajitori.api.kinds.core import NODE, PERSISTENT_VOLUME
from kajitori.api.objects.local_path import NODE_ANNOTATION
from kajitori.api.objects.machines import SIMULATED
from kajitori.apiserver.store.documents import key_in_store
from kajitori.cluster.backup.restore import restore
from kajitori.cluster.backup.save import back_up
from kajitori.cluster.datadir.record import write_record
from tests.support.cluster.used_directory import RECORD, serve, used_directory


@pytest.fixture
def layout(tmp_path):
    layout = used_directory(tmp_path / "data")
    flags = ("--token-auth-file=/lost/tokens", "--audit-log-path=/lost/log")
    write_record(layout, replace(RECORD, nodes=1, apiserver=flags, registry_ca=("a=/lost/ca",), backup_dir="/lost/nas"))
    for claim, node, labels in (("a", "node-1", {}), ("b", "two", {}), ("c", "fake", {SIMULATED: "true"})):
        serve(layout, key_in_store(NODE, "", node), value=json.dumps({"metadata": {"labels": labels}}).encode())
        spec = {"claimRef": {"namespace": "shop", "name": claim}}
        volume = {"metadata": {"annotations": {NODE_ANNOTATION: node}}, "spec": spec}
        serve(layout, key_in_store(PERSISTENT_VOLUME, "", f"pvc-{claim}"), value=json.dumps(volume).encode())
    serve(layout, key_in_store(PERSISTENT_VOLUME, "", "sealed"), value=b"k8s:enc:")
    (layout.volumes / "pvc-a").mkdir(parents=True)
    return layout


def omitted(capsys):
    return [line.split(": ")[1] for line in capsys.readouterr().err.splitlines() if line.startswith("not ")]


@pytest.mark.parametrize("volumes", [False, True])
def test_a_backup_and_its_restore_on_a_new_machine_name_what_is_missing(layout, tmp_path, capsys, volumes):
    back_up(layout.root, tmp_path / "backup", volumes=volumes)
    assert omitted(capsys) == [
        *([] if volumes else ["this machine's volumes (claim shop/a on node-1)"]),
        "volumes outside this data directory (claim shop/b on two, sealed)",
        "the files of other machines (two)",
        "files that options name (/lost/ca, /lost/tokens)",
        "loaded images",
    ]
    restore(tmp_path / "new", tmp_path / "backup")
    own = "" if volumes else "claim shop/a on node-1, "
    assert omitted(capsys) == [
        f"volumes whose data is not in this data directory ({own}claim shop/b on two, sealed)",
        "other machines (two)",
        "files that options name (/lost/ca, /lost/tokens)",
        "loaded images",
        "the backup disk is missing",
    ]


def test_a_restore_in_place_names_the_volumes_that_it_does_not_roll_back(layout, tmp_path, capsys):
    back_up(layout.root, tmp_path / "backup")
    restore(layout.root, tmp_path / "backup", keep_volumes=True)
    assert "volumes that keep their present data (claim shop/a on node-1)" in omitted(capsys)
