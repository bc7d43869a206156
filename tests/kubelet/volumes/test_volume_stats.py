"""The usage of claims whose volumes share the node's disk."""

import asyncio
from unittest.mock import Mock

from kajitori.api.kinds.core import PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM
from kajitori.api.objects import local_path
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.node import directory_sizes
from kajitori.kubelet.node.volume_stats import VolumeStats
from tools.harness.fakes.csi import using
from tools.harness.fakes.node import fake_node, pod_object


async def stats_of_claim(directory, annotations):
    async with fake_node() as node:
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "volumeName": "pv"}
        claim = await node.client.create(
            PERSISTENT_VOLUME_CLAIM, {"metadata": {"name": "data"}, "spec": spec}, "default"
        )
        reference = {key: claim["metadata"][key] for key in ("namespace", "name", "uid")}
        spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "claimRef": reference}
        metadata = {"name": "pv", "annotations": annotations}
        await node.client.create(
            PERSISTENT_VOLUME, {"metadata": metadata, "spec": spec | {"hostPath": {"path": str(directory)}}}
        )
        await node.client.update(PERSISTENT_VOLUME_CLAIM, claim | {"status": {"phase": "Bound"}}, subresource="status")
        await node.create(pod_object(**using("data")))
        (worker,) = node.kubelet.workers.values()
        assert worker.volumes
        return (await VolumeStats(node.clock, node.kubelet.sizes).of({"uid": worker.volumes.values()}))["uid"]


def test_a_plain_volume_uses_what_its_files_use(tmp_path):
    (tmp_path / "file").write_bytes(b"x" * 100_000)
    (found,) = asyncio.run(stats_of_claim(tmp_path, {local_path.PROVISIONED_BY_ANNOTATION: local_path.PROVISIONER}))
    assert 100_000 <= found["usedBytes"] < 200_000
    assert (found["pvcRef"]["name"], found["inodesUsed"]) == ("data", 2)


def test_another_directory_of_the_host_has_no_statistics(tmp_path):
    assert asyncio.run(stats_of_claim(tmp_path, {})) == []


def mounted(volume, path, persistent=None):
    use = Mock(pod={"metadata": {"name": "p", "namespace": "d"}}, volume=volume, persistent=persistent, is_block=False)
    return Mock(use=use, path=path, plugin=Mock(reports_stats=False))


async def test_volumes_are_measured_by_their_kind_and_a_shared_claim_once(tmp_path, monkeypatch):
    monkeypatch.setattr(directory_sizes, "count_in_slices", counts := Mock(wraps=directory_sizes.count_in_slices))
    for name in ("scratch", "claim", "first", "second"):
        (tmp_path / name).mkdir()
    claim = {"name": "data", "persistentVolumeClaim": {"claimName": "own"}}
    annotations = {local_path.PROVISIONED_BY_ANNOTATION: local_path.PROVISIONER}
    shared = {"metadata": {"annotations": annotations}, "spec": {"local": {"path": str(tmp_path / "claim")}}}
    pods = {
        "a": [
            mounted({"name": "gone", "emptyDir": {}}, tmp_path / "gone"),
            mounted({"name": "scratch", "emptyDir": {}}, tmp_path / "scratch"),
            mounted({"name": "host", "hostPath": {}}, tmp_path),
            mounted(claim, tmp_path / "first", shared),
        ],
        "b": [mounted(claim, tmp_path / "second", shared)],
    }
    clock = VirtualClock()
    found = await VolumeStats(clock, directory_sizes.DirectorySizes(clock)).of(pods)
    assert {uid: [(each["name"], each["inodesUsed"]) for each in volumes] for uid, volumes in found.items()} == {
        "a": [("scratch", 1), ("data", 1)],
        "b": [("data", 1)],
    }
    assert found["b"][0]["pvcRef"] == {"name": "own", "namespace": "d"}
    assert sorted(call.args[0].name for call in counts.call_args_list) == ["claim", "gone", "scratch"]
