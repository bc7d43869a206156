"""Provisioned volumes in a data directory, without any process. Tests also run this with the code of old commits."""

import json
from dataclasses import replace
from pathlib import Path

from kajitori.api.kinds.core import PERSISTENT_VOLUME
from kajitori.api.objects import local_path
from kajitori.apiserver.store.documents import key_in_store
from kajitori.app.commands.volume_place import place_volumes
from kajitori.cluster.backup.volume_data import read_objects
from kajitori.cluster.datadir.record import ClusterRecord, require_record, write_record
from kajitori.cluster.datadir.restore_commit import recover
from kajitori.cluster.datadir.volume_inventory import reject_misplaced, take_inventory
from kajitori.cluster.datadir.volume_objects import record_volumes
from tests.support.cluster.used_directory import serve
from tests.support.doubles import write_files

RECORD = ClusterRecord()


def stored(layout):
    return [volume for _, volume in read_objects(layout.store, "persistentvolumes")]


def rows(layout):
    """The file that a pod of the first volume sees."""
    return Path(local_path.path_of(stored(layout)[0]), "rows")


def add_volume(layout, name, volume_type="hostPath"):
    notes = {local_path.PROVISIONED_BY_ANNOTATION: local_path.PROVISIONER, local_path.NODE_ANNOTATION: "node-1"}
    directory = write_files(layout.volumes / f"pvc-{name}", {"rows": "first"})
    spec = {
        volume_type: {"path": str(directory)},
        "claimRef": {"namespace": "shop", "name": name},
        "persistentVolumeReclaimPolicy": "Delete",
    }
    volume = {"metadata": {"name": directory.name, "annotations": notes}, "spec": spec, "status": {"phase": "Bound"}}
    serve(layout, key_in_store(PERSISTENT_VOLUME, "", directory.name), value=json.dumps(volume).encode())
    record_volumes(layout, RECORD, stored(layout))


def start(layout, **options):
    """The steps of `up` that concern volumes."""
    recover(layout)
    before = require_record(layout)
    reject_misplaced(take_inventory(layout))
    write_record(layout, place_volumes(layout, before, replace(before, **options)))
