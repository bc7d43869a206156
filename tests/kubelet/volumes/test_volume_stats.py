"""The usage of claims whose volumes share the node's disk."""

import asyncio

from kajitori.api.kinds.core import PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM
from kajitori.api.objects import local_path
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
        return (await VolumeStats(node.clock).of({"uid": (worker.state.pod, worker.volumes)}))["uid"]


def test_a_plain_volume_uses_what_its_files_use(tmp_path):
    (tmp_path / "file").write_bytes(b"x" * 100_000)
    (found,) = asyncio.run(stats_of_claim(tmp_path, {local_path.PROVISIONED_BY_ANNOTATION: local_path.PROVISIONER}))
    assert 100_000 <= found["usedBytes"] < 200_000
    assert (found["pvcRef"]["name"], found["inodesUsed"]) == ("data", 2)


def test_another_directory_of_the_host_has_no_statistics(tmp_path):
    assert asyncio.run(stats_of_claim(tmp_path, {})) == []
