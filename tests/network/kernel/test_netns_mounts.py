"""The folder of named network namespaces is examined and repaired."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from kajitori.network.kernel.netns_mounts import read_netns_mounts

ROOT = "20 1 8:1 / / rw - ext4 /dev/vda rw"
SHARED_ROOT = "20 1 8:1 / / rw shared:1 - ext4 /dev/vda rw"
POD = "30 20 0:4 net:[1] /run/netns/cni-pod rw - nsfs nsfs rw"
OWN = "40 20 8:1 /run/netns /run/netns rw shared:2 - ext4 /dev/vda rw"
COPY = "41 40 0:4 net:[1] /run/netns/cni-pod rw shared:3 - nsfs nsfs rw"


def test_a_plain_folder_hides_nothing() -> None:
    found = read_netns_mounts("\n".join((ROOT, POD)))
    assert (found.is_mount, found.follows, found.hidden, found.in_sight) == (False, False, (), {"cni-pod"})


def test_what_lies_below_the_folder_s_own_mount_is_hidden() -> None:
    found = read_netns_mounts("\n".join((ROOT, POD, OWN, COPY)))
    assert (found.is_mount, found.hidden, found.in_sight) == (True, ("cni-pod",), {"cni-pod"})


def test_mount_below_a_shared_parent_is_removed_with_its_copy() -> None:
    assert read_netns_mounts("\n".join((SHARED_ROOT, POD, OWN, COPY))).follows


def test_a_mount_that_is_covered_by_that_of_a_parent_does_not_count() -> None:
    run, deep = "50 20 0:30 / /run rw - tmpfs none rw", POD.replace("30 20", "30 50")
    found = read_netns_mounts("\n".join((ROOT, OWN, COPY, run, deep)))
    assert (found.is_mount, found.follows, found.hidden, found.in_sight) == (False, False, (), {"cni-pod"})


SCENES = {
    "a program that adds a namespace after the pod": "ip netns add other; mend",
    "the same after the folder was mended": "mend; ip netns add other",
    "a copy that the runtime has unmounted already": "ip netns add other; umount /run/netns/cni-pod; mend",
    "a folder mounted on itself without its namespaces": "mount --bind /run/netns /run/netns; mend",
}


@pytest.mark.skipif(os.geteuid() != 0, reason="mounts need root")
@pytest.mark.parametrize("scene", SCENES.values(), ids=SCENES)
def test_runtime_can_remove_its_pod_namespace_afterwards(scene: str) -> None:
    """The script unmounts the namespace and removes the file, as containerd does, on a host whose mounts are
    private."""
    source = Path(__file__).parents[3] / "src"
    program = "from kajitori.network.kernel.netns_mounts import tidy_netns_mounts; tidy_netns_mounts()"
    script = f"""set -e
        mend() {{ PYTHONPATH={source} {sys.executable} -c '{program}'; }}
        mount --make-rprivate /
        # A cluster may have left such a mount on the machine that made this one; otherwise there is no such folder.
        mount --bind /run/netns /run/netns 2>/dev/null || true
        mount -t tmpfs none /run; mkdir /run/netns
        touch /run/netns/cni-pod; mount --bind /proc/self/ns/net /run/netns/cni-pod
        {scene}
        umount /run/netns/cni-pod; rm /run/netns/cni-pod"""
    ended = subprocess.run(["unshare", "-mn", "sh", "-c", script], capture_output=True, text=True, check=False)
    assert (ended.returncode, ended.stderr) == (0, "")
