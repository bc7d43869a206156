"""A pod gets a claim's data only if every link from the pod to the directory holds."""

import asyncio
import os
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.objects import local_path as names
from kajitori.api.patch.merge import apply as merge_patch
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.volumes import local, local_path, pod_volumes
from kajitori.kubelet.volumes.pod_volumes import PodVolumes, VolumesNode
from kajitori.kubelet.volumes.problems import VolumeProblem
from kajitori.kubelet.volumes.sub_path import WrongSubPath

MIB = 2**20
NEW, SIZED = ({"metadata": {"annotations": {name: "true"}}} for name in (names.NEW_ANNOTATION, names.SIZED_ANNOTATION))
ELSEWHERE = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "a", "operator": "Exists"}]}]}
REJECTED = [
    ({"claim": None}, 'persistentvolumeclaim "data" not found'),
    ({"claim": {"metadata": {"deletionTimestamp": "now"}}}, "error processing PVC team/data: PVC is being deleted"),
    ({"claim": {"status": {"phase": "Lost"}}}, "PVC team/data is not bound"),
    ({"claim": {"spec": {"volumeName": None}}}, "PVC team/data is not bound"),
    ({"claim": {"metadata": {"uid": "later"}}}, "persistentvolume pv is bound to another claim than team/data"),
    ({"volume": {"spec": {"claimRef": None}}}, "persistentvolume pv is bound to another claim than team/data"),
    ({"volume": None}, 'persistentvolume "pv" not found'),
    ({"volume": {"spec": {"mountOptions": ["ro"]}}}, "mount options are not supported for this volume type"),
    ({"volume": {"spec": {"volumeMode": "Block"}}}, "volume v has volumeMode Block, but is specified in volumeMounts"),
    ({"volume": merge_patch(NEW, SIZED)}, "node n1 has not created the volume yet"),
    (
        {"volume": {"spec": {"nodeAffinity": {"required": ELSEWHERE}}}},
        "NodeAffinity check failed: no matching NodeSelectorTerms",
    ),
    (
        {"volume": {"spec": {"hostPath": None, "fc": {}}}},
        "no volume plugin matched: volumes of type fc are not supported; use a CSI driver",
    ),
]


async def set_up(root, change, create=None, **node_fields):
    (root / "data").mkdir(exist_ok=True)
    annotations = {names.PROVISIONED_BY_ANNOTATION: names.PROVISIONER, names.NODE_ANNOTATION: "n1"}
    spec = {"claimRef": {"uid": "c"}, "capacity": {"storage": "1Mi"}, "hostPath": {"path": str(root / "data")}}
    usual = {
        "claim": {"metadata": {"uid": "c"}, "spec": {"volumeName": "pv"}, "status": {"phase": "Bound"}},
        "volume": {"metadata": {"name": "pv", "annotations": annotations}, "spec": spec},
        "pod": {
            "metadata": {"name": "p", "namespace": "team", "uid": "u"},
            "spec": {
                "containers": [{"name": "c", "volumeMounts": [{"name": "v"}]}],
                "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}],
            },
        },
    }
    objects = merge_patch(usual, change)
    keys = {("u", "persistentvolumeclaims", "team", "data"): "claim", ("u", "persistentvolumes", "", "pv"): "volume"}
    source = Mock(get=AsyncMock(side_effect=lambda uid, kind, *key: objects.get(keys[uid, kind.plural, *key])))
    node = VolumesNode(own=lambda: {"metadata": {"name": "n1"}}, create=create, **node_fields)
    volumes = PodVolumes(root / "pod", source, Mock(), VirtualClock(), Mock(), node)
    await volumes.set_up(objects["pod"], objects["pod"]["spec"]["volumes"][0]["name"], None)
    return volumes


@pytest.mark.parametrize(("change", "message"), REJECTED)
async def test_broken_link_is_reported(tmp_path, change, message):
    with pytest.raises(VolumeProblem) as caught:
        await set_up(tmp_path, change)
    name = "pv" if "not created" in message else "v"
    assert str(caught.value) == f'MountVolume.SetUp failed for volume "{name}" : {message}'


@pytest.mark.parametrize("is_new", [False, True])
async def test_only_a_new_volume_is_created(tmp_path, is_new):
    volumes = await set_up(tmp_path, {"volume": NEW} if is_new else {}, create := AsyncMock())
    assert volumes.paths == {"v": tmp_path / "data"}
    assert [call.args[0]["metadata"]["name"] for call in create.await_args_list] == ["pv"] * is_new


async def test_volume_with_an_enforced_size_is_mounted_and_expanded_as_an_image(tmp_path, monkeypatch):
    monkeypatch.setattr(local_path, "mount_image", mount := AsyncMock())
    monkeypatch.setattr(local_path, "grow_mounted_image", grow := AsyncMock())
    mounted = (await set_up(tmp_path, {"volume": SIZED})).mounted["v"]
    await mounted.plugin.expand(mounted.use, mounted.path, 2 * MIB)
    assert mounted.path == tmp_path / "pod/volumes/kajitori.io~local-path/v"
    mount.assert_awaited_once_with(tmp_path / "data", mounted.path, MIB)
    grow.assert_awaited_once_with(tmp_path / "data", 2 * MIB)


@pytest.mark.parametrize(
    ("policy", "mounted_for", "mode"),
    [("Always", "pod", 0o660), ("OnRootMismatch", "pod", 0o600), ("Always", "another-pod", 0o600)],
)
async def test_fs_group_follows_its_change_policy_unless_the_volume_is_in_use(
    tmp_path, monkeypatch, bind_local, policy, mounted_for, mode
):
    in_pod = "volumes/kubernetes.io~local-volume/pv"
    monkeypatch.setattr(local, "mounts_of_same_directory", lambda own: [data, tmp_path / mounted_for / in_pod, own])
    (data := tmp_path / "data").mkdir()
    os.chown(data, -1, os.getegid())
    data.chmod(0o2770)
    (data / "file").touch(0o600)
    volume = {"spec": {"hostPath": None, "local": {"path": str(data)}}}
    security = {"fsGroup": os.getegid(), "fsGroupChangePolicy": policy}
    await set_up(tmp_path, {"volume": volume, "pod": {"spec": {"securityContext": security}}})
    assert (data / "file").stat().st_mode & 0o777 == mode
    assert bind_local.call_args.args[1] == tmp_path / "pod" / in_pod


async def test_no_second_pod_starts_while_the_first_applies_its_fs_group(tmp_path, monkeypatch, bind_local):
    async def change_files(_):
        steps.append("begin")
        await asyncio.sleep(0)
        steps.append("end")

    steps, locks = [], {}
    monkeypatch.setattr(pod_volumes, "in_own_thread", change_files)
    monkeypatch.setattr(local.asyncio, "to_thread", AsyncMock(return_value=False))
    volume = {"spec": {"hostPath": None, "local": {"path": str(tmp_path / "data")}}}
    change = {"volume": volume, "pod": {"spec": {"securityContext": {"fsGroup": 7}}}}
    await asyncio.gather(*(set_up(tmp_path, change, locks=locks) for _ in range(2)))
    assert steps == ["begin", "end"] * 2


async def test_another_directory_at_the_same_path_needs_a_new_set_up(tmp_path):
    volumes = await set_up(tmp_path, {})
    unmounted = (tmp_path / "data").rename(tmp_path / "unmounted")
    (tmp_path / "data").mkdir()
    assert not volumes.is_ready("v")
    unmounted.rename(tmp_path / "data")
    assert volumes.is_ready("v")


async def test_a_local_volume_without_a_mark_stays_on_the_pods_own_mount(tmp_path, monkeypatch, bind_local):
    own = tmp_path / "pod/volumes/kubernetes.io~local-volume/pv"
    own.mkdir(parents=True)
    monkeypatch.setattr(local, "is_mount", own.__eq__)
    volume = {"metadata": {"annotations": None}, "spec": {"hostPath": None, "local": {"path": str(tmp_path / "data")}}}
    assert (await set_up(tmp_path, {"volume": volume})).paths == {"v": own}
    assert not bind_local.called


async def test_file_is_read_only_inside_its_volume(tmp_path):
    volumes, data = await set_up(tmp_path, {}), tmp_path / "data"
    (data / "file").write_text("abc")
    (data / "link").symlink_to(tmp_path)
    assert volumes.read_file(data, "file", 2) == b"ab"
    for name in ("link", "missing"):
        with pytest.raises(WrongSubPath):
            volumes.read_file(data, name, 2)
    assert not (data / "missing").exists()


async def test_volume_without_a_claim_has_no_persistent_volume(tmp_path):
    volumes = await set_up(tmp_path, {"pod": {"spec": {"volumes": [{"name": "v", "emptyDir": {}}]}}})
    assert volumes.mounted["v"].use.persistent is None
