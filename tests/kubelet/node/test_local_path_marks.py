"""The data directory has format 8 exactly while a node has provisioned volumes of type `local`."""

from functools import partial

import pytest

from kajitori.api.objects import local_path
from kajitori.api.objects.machines import SIMULATED, VOLUMES_DIR
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import ClusterRecord, require_record, update_format, write_record
from kajitori.cluster.nodes.configurations import kubelet_config
from kajitori.controllers.volumes.local_path_volume import make_volume
from kajitori.kubelet.node.local_path_marks import LocalPathMarks

CLAIM = {"metadata": {"name": "data", "uid": "1"}, "spec": {"resources": {"requests": {"storage": "1Gi"}}}}
OUR_NODE = {"annotations": {VOLUMES_DIR: "/volumes"}}


def provision(parameters, node):
    storage_class = {"metadata": {"name": "any"}, "parameters": parameters}
    return make_volume(CLAIM, storage_class, {"metadata": {"name": "node-1", **node}}, "/volumes")


@pytest.mark.parametrize(
    ("parameters", "node", "wanted"),
    [
        ({}, OUR_NODE, "hostPath"),
        ({"volumeType": "hostPath"}, OUR_NODE, "hostPath"),
        ({"volumeType": "local"}, OUR_NODE, "local"),
        ({"volumeType": "local"}, {"labels": {SIMULATED: "true"}}, "local"),
        ({"volumeType": "local"}, {}, "hostPath"),  # upstream's kubelet would never create the directory
    ],
)
def test_the_class_selects_the_type_and_only_local_volumes_are_marked(parameters, node, wanted, tmp_path):
    volume = provision(parameters, node)
    assert volume["spec"].keys() & {"local", "hostPath"} == {wanted}
    assert local_path.path_of(volume) == "/volumes/pvc-1"
    assert LocalPathMarks(tmp_path, "node-1", print).concerns(volume) == (wanted == "local")
    assert not LocalPathMarks(tmp_path, "node-2", print).concerns(volume)


async def test_the_format_follows_the_volumes(tmp_path):
    layout, record = Layout(tmp_path), ClusterRecord()
    write_record(layout, record)
    marks = LocalPathMarks(kubelet_config(layout, record, "node-1").root_dir, "node-1", partial(update_format, layout))
    volume = provision({"volumeType": "local"}, OUR_NODE)
    await marks.reconcile(volume)
    assert require_record(layout).format == 8
    volume["metadata"] |= {"deletionTimestamp": "2026-01-01T00:00:00Z", "finalizers": [local_path.CLEANUP_FINALIZER]}
    await marks.reconcile(volume)
    update_format(layout)
    assert require_record(layout).format == 1
