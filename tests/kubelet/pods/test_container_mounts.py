"""A container sees the part of each volume that it asked for, and no more."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from kajitori.kubelet.config import NodeFilesConfig
from kajitori.kubelet.node_files import NodeFiles
from kajitori.kubelet.pods.container_mounts import ContainerMounts
from kajitori.kubelet.pods.environment import ConfigProblem
from kajitori.kubelet.runtime.interface import Device, Mount
from tests.support.doubles import write_files


@pytest.fixture
def volumes():
    return Mock(
        paths={"v": Path("/v")},
        devices={"v": Path("/dev/x")},
        read_only=set(),
        mounted={"v": Mock(placement=Mock(node_path=None))},
    )


def mounts_of(volumes, kind="emptyDir"):
    return ContainerMounts(
        {"spec": {"volumes": [{"name": "v", kind: {}}]}}, volumes, Path("/pod"), recursive_read_only=True
    )


async def mount(volumes, kind="emptyDir", **fields):
    (found,) = await mounts_of(volumes, kind).mounts(
        {"name": "c", "volumeMounts": [{"name": "v", "mountPath": "data", **fields}]}, {}
    )
    return found


@pytest.mark.parametrize("kind", ["emptyDir", "configMap", "secret", "downwardAPI", "projected", "hostPath", "image"])
async def test_only_files_made_for_the_pod_are_relabelled(volumes, kind):
    assert await mount(volumes, kind) == Mount(
        "/data", "/v", False, "None", False, relabel=kind not in ("hostPath", "image")
    )


@pytest.mark.parametrize(("kind", "is_made"), [("emptyDir", True), ("image", False)])
async def test_a_sub_path_is_bound_at_upstreams_place(volumes, kind, is_made):
    found = await mount(volumes, kind, subPath="a/b")
    assert found.host_path == "/pod/volume-subpaths/v/c/0"
    volumes.bind_sub_path.assert_called_once_with(Path("/v"), "a/b", Path(found.host_path), make=is_made)


async def test_a_failed_sub_path_reveals_nothing_about_the_node(volumes):
    volumes.bind_sub_path.side_effect = OSError("/root/secret")
    with pytest.raises(ConfigProblem, match=r'^failed to prepare subPath for volumeMount "v" of container "c"$'):
        await mount(volumes, subPath="a")


@pytest.mark.parametrize(("read_only", "permissions"), [(set(), "mrw"), ({"v"}, "r")])
async def test_a_read_only_volume_is_read_only_for_every_container(volumes, read_only, permissions):
    volumes.read_only = read_only
    assert (await mount(volumes)).read_only is bool(read_only)
    assert mounts_of(volumes).devices({"volumeDevices": [{"name": "v", "devicePath": "/disk"}]}) == (
        Device("/disk", "/dev/x", permissions),
    )


async def test_an_unknown_volume_keeps_the_container_from_starting(volumes):
    with pytest.raises(ConfigProblem, match='"other" to mount into container "c"'):
        await mount(volumes, name="other")
    with pytest.raises(ConfigProblem, match='"other" to pass into container "c"'):
        mounts_of(volumes).devices({"name": "c", "volumeDevices": [{"name": "other"}]})


async def test_a_read_only_mount_of_the_node_stays_so_through_host_paths_and_sub_paths(volumes, tmp_path):
    source, point = write_files(tmp_path / "source", {"file": ""}), Path("/shared")
    config = NodeFilesConfig(
        directory=tmp_path / "volumes/node",
        run_dir=tmp_path / "run",
        mounts={point: source},
        read_only=frozenset({point}),
    )
    volumes.node_files.return_value = NodeFiles("n", config, lambda _: None)
    volumes.mounted["v"].placement.node_path = point
    assert await mount(volumes, "hostPath") == Mount("/data", str(source), True)
    assert (await mount(volumes, "hostPath", subPath="file")).read_only
    assert volumes.bind_sub_path.call_args.args[:2] == (source, "file")
    with pytest.raises(ConfigProblem, match="read-only mount"):
        await mount(volumes, "hostPath", subPath="new")


@pytest.mark.parametrize(
    ("kind", "filesystem", "maps_ids"),
    [("image", "overlay", False), ("image", "ext4", True), ("hostPath", "overlay", True)],
)
async def test_only_an_image_of_several_layers_gets_no_id_mapping(volumes, monkeypatch, kind, filesystem, maps_ids):
    monkeypatch.setattr("kajitori.kubelet.pods.container_mounts.filesystem_of", lambda *_: filesystem)
    monkeypatch.setattr("kajitori.kubelet.pods.container_mounts.MOUNTINFO", Mock())
    pod = {"spec": {"hostUsers": False, "volumes": [{"name": "v", kind: {}}]}}
    mounts = ContainerMounts(pod, volumes, Path("/pod"), recursive_read_only=True)
    (found,) = await mounts.mounts({"name": "c", "volumeMounts": [{"name": "v", "mountPath": "/v"}]}, {})
    assert found.maps_ids is maps_ids
