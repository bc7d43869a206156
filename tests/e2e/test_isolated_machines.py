"""An isolated machine does not notice a cluster that runs on its host."""

import os

import pytest

from tools.harness.cluster import ROOT
from tools.harness.machines import laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines]

HOST_MOUNTS = ("/run/of-host/covered", "/run/of-host", "/run/a b/of-host", "/var/lib/a/of-host", "/var/log/of-host")
PRINT_MOUNTS_OF_A_MACHINE = """
import sys
from pathlib import Path
from tools.harness.machines import laboratory

with laboratory(Path(sys.argv[1]), a=1) as machines:
    print(machines["a1"].run("cat", "/proc/mounts").stdout)
"""
REMOVE_A_COVERED_FOLDER = """
import sys
from pathlib import Path
from tools.harness.machines import laboratory

(folder := Path("/var/lib/of-host")).mkdir()
with laboratory(Path(sys.argv[1]), a=1) as machines:
    machines["a1"].cover(str(folder), machines["a1"].disk)
    folder.rmdir()
    Path("/var/lib/etcd").rmdir()
    print(machines["a1"].run("ls", "/var/lib").stdout)
"""


def test_a_machine_has_no_mount_of_its_hosts_cluster_and_the_host_keeps_them(tmp_path):
    with laboratory(tmp_path / f"outer-{os.getpid()}", a=1) as machines:
        host = machines["a1"]
        for target in HOST_MOUNTS:
            host.run("mount", "--mkdir", "-t", "tmpfs", "tmpfs", target)
        inner = host.run("env", f"PYTHONPATH={ROOT}", "python", "-c", PRINT_MOUNTS_OF_A_MACHINE, f"{tmp_path}/inner")
        assert "/var/lib/kajitori " in inner.stdout and "of-host" not in inner.stdout
        assert host.run("cat", "/proc/mounts").stdout.count("of-host") == len(HOST_MOUNTS)


def test_a_machine_keeps_a_folder_of_its_own_that_the_host_removes(tmp_path):
    with laboratory(tmp_path / f"outer-{os.getpid()}", a=1) as machines:
        script = ("python", "-c", REMOVE_A_COVERED_FOLDER, f"{tmp_path}/inner")
        machines["a1"].run("umount", "/var/lib/etcd")  # every machine covers this one when it boots
        assert {"of-host", "etcd"} <= set(machines["a1"].run("env", f"PYTHONPATH={ROOT}", *script).stdout.split())
