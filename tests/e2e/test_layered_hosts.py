"""A host whose /var/lib is an overlay, and whose lower layer changes while it is mounted."""

import os

import pytest

from tools.harness.machines import laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines]

UNLISTED_MOUNT_POINT = """
mkdir -p lower/kajitori-clusters upper work clusters
mount -t overlay overlay -o lowerdir=lower,upperdir=upper,workdir=work /var/lib
mount --bind clusters /var/lib/kajitori-clusters
rmdir lower/kajitori-clusters
"""


def test_a_named_cluster_starts_below_a_mount_point_that_its_parent_does_not_list(tmp_path):
    with laboratory(tmp_path / f"layers-{os.getpid()}", a=1) as machines:
        machine = machines["a1"]
        machine.run("env", "-C", str(tmp_path), "sh", "-ec", UNLISTED_MOUNT_POINT)
        assert not machine.run("ls", "/var/lib").stdout
        kajitori = ("env", "--unset=KAJITORI_CLUSTERS_DIR", "KAJITORI_NAME=demo", "kajitori")
        machine.run(*kajitori, "up", "--detach", "--wait")
        assert (tmp_path / "clusters/demo/.sandbox/control.sock").is_socket()
        assert " Ready " in machine.run(*kajitori, "kubectl", "get", "nodes").stdout
        machine.run(*kajitori, "down", "--purge", "--yes")
