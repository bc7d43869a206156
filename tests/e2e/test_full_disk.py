"""A pod fills the disk of a real cluster, and its owner frees it with kubectl."""

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.cluster.datadir.store_reserve import ETCD_BYTES, SQLITE_BYTES, reserve_of
from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import Space, obj, pod
from tools.harness.cluster import eventually
from tools.harness.named_cluster import NamedCluster, named_cluster

pytestmark = pytest.mark.e2e

FILL = "dd if=/dev/zero of=/data/fill bs=1M; dd if=/dev/zero of=/data/rest bs=1k; true"


@pytest.fixture
def small(tmp_path_factory: pytest.TempPathFactory) -> Iterator[NamedCluster]:
    """A cluster on a disk of its own."""
    disk = tmp_path_factory.mktemp("disk")
    subprocess.run(("mount", "-t", "tmpfs", "-o", "size=600m", "tmpfs", disk), check=True)
    try:
        with named_cluster(disk / "small") as cluster:
            try:
                yield cluster
            finally:
                for file in cluster.data_dir.glob("volumes/*/fill"):
                    file.unlink()
    finally:
        subprocess.run(("umount", "--lazy", disk), check=True)


@pytest.mark.parametrize(("store", "reserve_bytes"), [("sqlite", SQLITE_BYTES), ("etcd", ETCD_BYTES)])
def test_deleting_the_claim_frees_a_full_disk(
    small: NamedCluster, tmp_path: Path, store: str, reserve_bytes: int
) -> None:
    small.up(f"--store={store}", "--disable=ingress,dns")
    small.kajitori("image", "load", str(busybox_archive()))
    space, layout = Space(small, "default"), Layout(small.data_dir)
    reserve = reserve_of(layout, require_record(layout))
    main = {"name": "main", "image": IMAGE, "command": ["sleep", "9999"]}
    main["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}}
    space.apply(
        obj("PersistentVolumeClaim", "db", spec=claim),
        pod("db", main, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "db"}}]),
    )
    space.ready("db")
    eventually(lambda: reserve.held_bytes() == reserve_bytes, "the reserve")
    space.kubectl("exec", "db", "--", "sh", "-c", FILL, check=False)
    (value := tmp_path / "value").write_text("x" * 700_000)
    for number in range(3):
        space.kubectl("create", "configmap", f"large-{number}", f"--from-file={value}", check=False)

    def is_deleted() -> bool:
        space.kubectl("delete", "pod/db", "pvc/db", "--wait=false", "--ignore-not-found", check=False)
        left = small.run(*small.kubectl_command, "get", "pod,pvc,pv", "-o", "name", check=False)
        return not left.returncode and not left.stdout

    eventually(is_deleted, "the end of the pod, the claim and the volume")
    assert shutil.disk_usage(small.data_dir).free > 100 << 20
    space.kubectl("create", "configmap", "last", f"--from-file={value}")
    eventually(lambda: reserve.held_bytes() == reserve_bytes, "the return of the reserve")
