"""The kubelet's clean-ups leave the files of other pods, volumes and clusters alone, also behind links."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.node.local_path_cleanup import LocalPathCleanup
from kajitori.kubelet.node.log_rotation import pack_old
from kajitori.kubelet.pods import log_links
from kajitori.kubelet.volumes.atomic_writer import write_payload
from kajitori.kubelet.volumes.pod_volumes import PodVolumes
from tests.support.bystanders import CleanUp

POD = {"metadata": {"namespace": "team", "name": "web", "uid": "1"}}


def delete_volume(path, policy="Delete", is_copied=False, is_own=True):
    def act(root):
        spec = {"hostPath": {"path": f"{root}/{path}"}, "persistentVolumeReclaimPolicy": policy}
        volume = {"metadata": {"name": "pv", "resourceVersion": "1"}, "spec": spec}
        places = {"claims_dir": root / "kept", "owns_volumes_in": lambda _: is_own}
        return LocalPathCleanup(AsyncMock(), "node", lambda _: is_copied, **places).reconcile(volume)

    return act


def list_logs(uid):
    shown = f"log/pods/team_web_{uid}"
    return [
        f"{shown}/c/0.log",
        f"log/containers/web_team_c-{uid}.log -> {shown}/c/0.log",
        f"own/team_web_{uid} -> {shown}",
    ]


def configure_logs(root):
    return SimpleNamespace(pod_logs_dir=root / "own", system_logs=None, log_directory=lambda *_: root / "own")


CLEAN_UPS = {
    "volume": CleanUp(
        delete_volume("v/pv"), ["v/pv/a/b", "v/pv/link -> v/pv2", "v/.pv.draft/a"], ["v/pv2/a", "v/.pv2.draft/a"]
    ),
    "volume on another disk": CleanUp(delete_volume("v/pv"), ["v/pv -> disk"], ["disk/a"]),
    "volume in a mount": CleanUp(delete_volume("v/pv"), ["v/pv -> kept/pv_a_b", "kept/pv_a_b/a"], ["kept/pv2_a_b/a"]),
    "volume linked to older data": CleanUp(delete_volume("v/pv"), ["v/pv -> kept/pv2_a_b"], ["kept/pv2_a_b/a"]),
    "volume of another cluster": CleanUp(delete_volume("v/pv", is_own=False), [], ["v/pv/a"]),
    "retained volume": CleanUp(delete_volume("v/pv", "Retain"), [], ["v/pv/a"]),
    "volume that is being copied": CleanUp(delete_volume("v/pv", is_copied=True), [], ["v/pv/a"]),
    "volume with another's path": CleanUp(delete_volume("v/pv2"), [], ["v/pv2/a"]),
    "volume with a path that leads out": CleanUp(delete_volume("v/../pv"), [], ["v/a", "pv/a"]),
    "volumes of a pod": CleanUp(
        lambda root: PodVolumes(root / "pod", Mock(), Mock(), VirtualClock(), Mock()).tear_down(POD),
        ["pod/volumes/e/a", "pod/volumes/e/link -> claim", "pod/volume-subpaths/a"],
        ["claim/a", "pod/containers/a"],
    ),
    "keys of a ConfigMap": CleanUp(
        lambda root: write_payload(root / "v", {}, None, 0),
        ["v/..2026_01_01_00_00_00.a/key", "v/key -> other"],
        ["v/nested/a", "other/a"],
    ),
    "logs of a recreated pod": CleanUp(
        lambda root: log_links.remove_pod_logs(root / "own/team_web_1", root / "log"), list_logs(1), list_logs(12)
    ),
    "logs that were replaced by a link": CleanUp(
        lambda root: log_links.purge_logs(root / "own", None), ["own/a -> log/a", "log/a -> home"], ["home/a"]
    ),
    "logs of a cluster": CleanUp(
        lambda root: log_links.purge_logs(root / "own", root / "log"), list_logs(1), list_logs(12)[:2]
    ),
    "logs of deleted pods": CleanUp(
        lambda root: log_links.settle_logs(configure_logs(root), ["12"]), ["own/a_b_1/c"], ["own/a_b_12/c"]
    ),
    "log of a container": CleanUp(
        lambda root: log_links.remove_log(configure_logs(root), POD, SimpleNamespace(name="c", attempt=1)),
        ["own/c/1.log", "own/c/1.log.1.gz"],
        ["own/c/11.log", "own/c2/1.log"],
    ),
    "rotated logs": CleanUp(
        lambda root: pack_old(root / "c/1.log", 3),
        ["c/1.log.1.gz", "c/1.log.3.tmp"],
        ["c/1.log", "c/1.log.2.gz", "c/11.log.1.gz", "c/11.log.1.tmp"],
    ),
}


@pytest.mark.parametrize("name", CLEAN_UPS)
async def test_clean_up_removes_only_its_own_files(tmp_path, name):
    await CLEAN_UPS[name].assert_only_own_files_are_removed(tmp_path)
