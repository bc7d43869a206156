"""The data directory has format 8 exactly while a node has provisioned volumes of type `local`."""

import pytest

from kajitori.api.objects import local_path
from kajitori.api.objects.machines import SIMULATED, VOLUMES_DIR
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.cluster.datadir.volume_objects import own_volumes
from kajitori.controllers.volumes.local_path_volume import make_volume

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
def test_the_class_selects_the_type_and_only_the_volumes_machine_lists_it(parameters, node, wanted):
    volume = provision(parameters, node)
    assert volume["spec"].keys() & {"local", "hostPath"} == {wanted}
    assert local_path.path_of(volume) == "/volumes/pvc-1"
    assert [each.path for each in own_volumes(ClusterRecord(), [volume])] == ["/volumes/pvc-1"]
    assert not own_volumes(ClusterRecord(joined_as="other"), [volume])
    assert not own_volumes(ClusterRecord(nodes=0), [volume])
