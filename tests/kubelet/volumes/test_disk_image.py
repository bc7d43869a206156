"""Local-path volumes with an enforced size, and clones, on real loop devices in a mount namespace of their own."""

import asyncio
import errno
import os
import resource
import signal
import subprocess
import sys
from pathlib import Path
from unittest.mock import patch

import pytest

from kajitori.api.kinds.core import PERSISTENT_VOLUME
from kajitori.api.meta import ObjectKey
from kajitori.api.objects import local_path
from kajitori.client.events import EventRecorder
from kajitori.controllers.volumes.local_path_volume import make_volume, snapshot_volume
from kajitori.kit.mounts import find_image_mount
from kajitori.kubelet.command import run
from kajitori.kubelet.node.local_path_creation import LocalPathCreation
from kajitori.kubelet.volumes.copying.source import Source
from kajitori.kubelet.volumes.disk_image import grow_mounted_image, locked, mount_image, unmount_image
from kajitori.kubelet.volumes.problems import ExpansionInfeasible
from tools.harness.fakes.cluster import ControlPlane
from tools.harness.fakes.node import NODE_NAME, FakeNode

PRIVATE = ("unshare", "--mount", "--propagation", "private")
MIB = 2**20


async def scenario(top: Path) -> None:
    async with ControlPlane() as plane:
        events = EventRecorder(plane.client, plane.clock, "kubelet")
        creation = LocalPathCreation(plane.client, events, FakeNode(plane, top / "kubelet").config, {})

        async def create(uid, *, sized, source=None):
            spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "16Mi"}}}
            claim = {"metadata": {"name": uid, "namespace": "default", "uid": uid}, "spec": spec}
            parameters = {"enforceSize": str(sized).lower()}
            storage_class = {"metadata": {"name": "a"}, "reclaimPolicy": "Retain", "parameters": parameters}
            volume = make_volume(claim, storage_class, {"metadata": {"name": NODE_NAME}}, str(top), source=source)
            volume = await plane.client.create(PERSISTENT_VOLUME, volume)
            assert creation.concerns(volume)
            await creation.reconcile(volume)
            assert not creation.concerns(await plane.client.get(PERSISTENT_VOLUME, f"pvc-{uid}"))
            return volume, Path(local_path.path_of(volume))

        volume, directory = await create("sized", sized=True)
        one, other = top / "one", top / "other"
        await asyncio.gather(mount_image(directory, one), mount_image(directory, other))
        assert (list(one.iterdir()), one.stat().st_mode & 0o777, one.stat().st_dev) == ([], 0o777, other.stat().st_dev)
        with pytest.raises(OSError, match=os.strerror(errno.ENOSPC)):
            (one / "big").write_bytes(b"x" * 20 * MIB)
        (one / "big").unlink()
        (one / "file").write_text("kept")
        os.chown(one / "file", 1234, 5678)

        plain, copy = await create("plain", sized=False, source=volume)
        assert ((copy / "file").read_text(), (copy / "file").stat().st_uid) == ("kept", 1234)
        await mount_image((await create("again", sized=True, source=plain))[1], top / "again")
        assert (top / "again/file").read_text() == "kept"

        (other / "late").touch()
        assert find_image_mount(directory / local_path.IMAGE_FILE) in (one, other)
        image = Source(directory, image=directory / local_path.IMAGE_FILE)
        assert not await image.has_changed(await image.mark_changes()), "our own flush is no change"
        node, key = {"metadata": {"name": NODE_NAME}}, ObjectKey("default", "nightly")
        snapshot = snapshot_volume("snapshot-1", volume, node, key, is_consistent=True)
        await creation.reconcile(await plane.client.create(PERSISTENT_VOLUME, snapshot))
        (one / "late").unlink()
        assert sorted(path.name for path in (top / "snapshot-1").iterdir()) == ["file", "late"]

        await unmount_image(one)
        await unmount_image(other)
        async with locked(directory) as lock:
            child = asyncio.create_task(run("cat", str(top / "pipe"), pass_fds=(lock,)))
            os.mkfifo(top / "pipe")
            pipe = await asyncio.to_thread((top / "pipe").open, "w")
        assert (await run("flock", "--nonblock", str(directory), "true"))[0] == 1
        pipe.close()
        await child
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (1024 * MIB, 1024 * MIB))
        await mount_image(directory, one, 2048 * MIB)
        with pytest.raises(ExpansionInfeasible, match="request less"):
            await grow_mounted_image(directory, 2048 * MIB)
        await unmount_image(one)
        await mount_image(directory, one, 64 * MIB)
        (one / "big").write_bytes(b"x" * 20 * MIB)
        assert (one / "file").read_text() == "kept"

        # Where the kernel rejects the expansion of a mounted volume, the next mount expands a copy.
        with patch("kajitori.kubelet.volumes.disk_image._may_grow_mounted", return_value=True):
            for _ in range(2):
                await unmount_image(one)
                await mount_image(directory, one, 256 * MIB)
        assert os.statvfs(one).f_blocks * os.statvfs(one).f_frsize > 200 * MIB
        assert sorted(path.name for path in one.iterdir()) == ["big", "file"]


@pytest.mark.skipif(os.geteuid() != 0 or not Path("/dev/loop-control").exists(), reason="needs root and loop devices")
def test_a_sized_volume_is_shared_limited_cloned_and_expanded(tmp_path):
    repository = Path(__file__).parents[3]  # with -m, Python finds the package `tools` there
    subprocess.run(
        [*PRIVATE, sys.executable, "-m", "tests.kubelet.volumes.test_disk_image", str(tmp_path)],
        check=True,
        cwd=repository,
    )


if __name__ == "__main__":
    asyncio.run(scenario(Path(sys.argv[1])))
