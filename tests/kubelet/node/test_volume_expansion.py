"""Growing `local` volumes that pods use, in upstream's steps and words."""

from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.errors import NotFound
from kajitori.api.kinds.core import EVENT, PERSISTENT_VOLUME, PERSISTENT_VOLUME_CLAIM
from kajitori.api.meta import Object, uid_of
from kajitori.api.objects.claim_resize import grown
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.node import volume_expansion
from kajitori.kubelet.node.volume_expansion import VolumeExpansion, wanted_size
from kajitori.kubelet.volumes import local
from kajitori.kubelet.volumes.host_mounts import growing_command
from kajitori.kubelet.volumes.problems import ExpansionFailed, ExpansionRejected, ExpansionWhileInUse
from tools.harness.fakes.node import FakeNode, fake_node, pod_object

pytestmark = pytest.mark.usefixtures("bind_local")

DEVICE, PLACE = Path("/dev/sdb"), Path("/mnt")
STORAGE = {"accessModes": ["ReadWriteOnce"], "storageClassName": "disks", "volumeMode": "Filesystem"}


@pytest.mark.parametrize(
    ("kind", "command"),
    [
        ("ext4", "resize2fs /dev/sdb"),
        ("ext3", "resize2fs /dev/sdb"),
        ("xfs", "xfs_growfs -d /mnt"),
        ("btrfs", "btrfs filesystem resize max /mnt"),
        ("vfat", ""),
    ],
)
def test_each_file_system_has_its_resize_program(kind: str, command: str) -> None:
    assert " ".join(growing_command(kind, DEVICE, PLACE)) == command


@pytest.mark.parametrize(
    ("status", "size"),
    [
        ({"capacity": {"storage": "1Gi"}}, "2Gi"),
        ({"capacity": {"storage": "2048Mi"}}, ""),
        ({"capacity": {"storage": "1Gi"}, "allocatedResources": {"storage": "2Gi"}}, ""),
        (
            {
                "capacity": {"storage": "1Gi"},
                "allocatedResources": {"storage": "1536Mi"},
                "allocatedResourceStatuses": {"storage": "NodeResizePending"},
            },
            "1536Mi",
        ),
        ({"capacity": {"storage": "1Gi"}, "allocatedResourceStatuses": {"storage": "ControllerResizeInProgress"}}, ""),
    ],
)
def test_controller_led_resize_waits_for_node_expansion(status: Object, size: str) -> None:
    assert wanted_size({"spec": {"capacity": {"storage": "2Gi"}}}, {"status": status}) == size


def test_resize_conditions_are_cleared_on_completion() -> None:
    other = {"type": "ModifyingVolume", "status": "True"}
    claim = {
        "status": {
            "capacity": {"storage": "1Gi"},
            "allocatedResourceStatuses": {"storage": "NodeResizeInProgress"},
            "conditions": [{"type": "FileSystemResizePending", "status": "True"}, other],
        }
    }
    assert grown(claim, "2Gi") == {"status": {"capacity": {"storage": "2Gi"}, "conditions": [other]}}


async def _with_volume(node: FakeNode, path: Path, **source: bool) -> None:
    """A pod that uses a volume of 1Gi."""
    size = {"storage": "1Gi"}
    spec = {**STORAGE, "resources": {"requests": size}, "volumeName": "disk"}
    meta = {"name": "data", "namespace": "default"}
    claim = await node.client.create(PERSISTENT_VOLUME_CLAIM, {"metadata": meta, "spec": spec})
    status = {"phase": "Bound", "capacity": size, "accessModes": STORAGE["accessModes"]}
    await node.client.update(PERSISTENT_VOLUME_CLAIM, {**claim, "status": status}, subresource="status")
    term = {"matchExpressions": [{"key": "kubernetes.io/os", "operator": "In", "values": ["linux"]}]}
    volume = {
        **STORAGE,
        "capacity": size,
        "local": {"path": str(path)},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
        "claimRef": {"namespace": "default", "name": "data", "uid": uid_of(claim)},
    }
    await node.client.create(PERSISTENT_VOLUME, {"metadata": {"name": "disk"}, "spec": volume})
    container = {"name": "main", "image": "app:1", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}
    volumes = [{"name": "v", "persistentVolumeClaim": {"claimName": "data", **source}}]
    await node.create(pod_object(containers=[container], volumes=volumes))


async def _grow(node: FakeNode) -> str:
    """Enlarge the volume to 2Gi, and return the capacity that the claim then shows."""
    await node.client.patch(PERSISTENT_VOLUME, "disk", {"spec": {"capacity": {"storage": "2Gi"}}})
    await node.advance(1)
    claim = await node.client.get(PERSISTENT_VOLUME_CLAIM, "data", "default")
    return str(claim["status"]["capacity"]["storage"])


async def test_a_claim_learns_that_its_volume_has_grown_while_a_pod_uses_it(tmp_path: Path) -> None:
    async with fake_node() as node:
        await _with_volume(node, tmp_path)
        assert (await node.pod())["status"]["phase"] == "Running"
        assert await _grow(node) == "2Gi"
        assert (await node.reasons()).count("FileSystemResizeSuccessful") == 2
        reported = {e["message"]: e["involvedObject"]["kind"] for e in (await node.client.list(EVENT)).items}
        assert 'MountVolume.NodeExpandVolume succeeded for volume "disk" node-a' in reported


async def test_failed_expansion_is_reported_and_retried_with_backoff(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    tries = []

    async def reject(device: Path, mounted_at: Path) -> None:
        tries.append(device)
        raise ExpansionFailed("resize of device /dev/sdb failed: exit status 1. resize2fs output: no")

    async with fake_node() as node:
        await _with_volume(node, tmp_path)
        monkeypatch.setattr(local, "grow_device", reject)
        monkeypatch.setattr(Path, "is_block_device", lambda path: path == tmp_path)
        assert await _grow(node) == "1Gi"
        await node.advance(30)
        assert 4 <= len(tries) <= 8
        await node.reasons()
        reported = [e["message"] for e in (await node.client.list(EVENT)).items if e["reason"] == "VolumeResizeFailed"]
        why = "resize of device /dev/sdb failed: exit status 1. resize2fs output: no"
        assert reported == [f'NodeExpandVolume.NodeExpandVolume failed for volume "disk" : {why}']


async def test_read_only_volume_is_not_expanded(tmp_path: Path) -> None:
    async with fake_node() as node:
        await _with_volume(node, tmp_path, readOnly=True)
        assert await _grow(node) == "1Gi"


async def test_offline_expansion_completes_with_the_next_pod(tmp_path: Path) -> None:
    async with fake_node() as node:
        await _with_volume(node, tmp_path, readOnly=True)
        assert await _grow(node) == "1Gi"
        volumes = [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]
        container = {"name": "main", "image": "app:1", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}
        await node.create(pod_object("writer", containers=[container], volumes=volumes))
        claim = await node.client.get(PERSISTENT_VOLUME_CLAIM, "data", "default")
        assert claim["status"]["capacity"]["storage"] == "2Gi"


async def test_a_claim_that_has_its_volumes_size_is_not_polled(tmp_path):
    async with fake_node() as node:
        await _with_volume(node, tmp_path)
        expansion = VolumeExpansion(client := Mock(wraps=node.client), node.clock, Mock(), "a", node.kubelet.workers)
        assert await expansion.reconcile(await node.client.get(PERSISTENT_VOLUME, "disk")) is None and client.get.called


@pytest.fixture
def sized(monkeypatch):
    """A volume of 2Gi that a pod has mounted with 1Gi, and its claim."""
    worker, mounted = Mock(), Mock(size="1Gi")
    monkeypatch.setattr(volume_expansion, "_writers", lambda *_: iter([(worker, mounted)]))
    claim = {
        "metadata": {"name": "data", "namespace": "a", "uid": "1"},
        "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "2Gi"}}},
        "status": {"capacity": {"storage": "1Gi"}},
    }
    volume = {"spec": {"capacity": {"storage": "2Gi"}, "claimRef": dict(claim["metadata"])}}
    client = Mock(get=AsyncMock(return_value=claim))
    expansion = VolumeExpansion(client, VirtualClock(), Mock(), "n", {})
    expansion._expand_file_system, expansion._write = AsyncMock(), AsyncMock()
    return Mock(
        worker=worker,
        mounted=mounted,
        claim=claim,
        client=client,
        grow=expansion._expand_file_system,
        write=expansion._write,
        reconcile=lambda: expansion.reconcile(volume),
    )


async def test_a_volume_whose_claim_was_deleted_or_recreated_is_not_expanded(sized):
    sized.client.get.side_effect = [NotFound("gone"), sized.claim | {"metadata": {"uid": "2"}}]
    assert [await sized.reconcile(), await sized.reconcile(), sized.grow.called] == [None, None, False]


async def test_a_shared_volume_is_expanded_here_although_another_node_has_finished_the_claim(sized):
    sized.claim["status"]["capacity"]["storage"] = "2Gi"
    assert await sized.reconcile() is None
    assert (sized.grow.call_args.args, sized.write.called) == ((sized.mounted, "2Gi"), False)


async def test_a_volume_that_cannot_grow_in_use_gets_a_warning_and_no_retry(sized):
    sized.grow.side_effect = ExpansionWhileInUse("in use")
    assert await sized.reconcile() is None
    assert sized.worker.record_event.call_args.args[:2] == ("Warning", "VolumeResizeFailed")


@pytest.mark.parametrize(
    ("request_now", "stage"), [("2Gi", "NodeResizeInProgress"), ("1500Mi", "NodeResizeInfeasible")]
)
async def test_a_rejected_size_is_given_up_once_the_user_requests_another(sized, request_now, stage):
    sized.claim["status"] |= {
        "allocatedResources": {"storage": "2Gi"},
        "allocatedResourceStatuses": {"storage": "NodeResizeInProgress"},
    }
    sized.claim["spec"]["resources"]["requests"]["storage"] = request_now
    sized.grow.side_effect = ExpansionRejected("too large")
    with pytest.raises(ExpansionRejected):
        await sized.reconcile()
    assert sized.write.call_args.args[0]["status"]["allocatedResourceStatuses"] == {"storage": stage}
