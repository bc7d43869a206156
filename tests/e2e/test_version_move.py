"""A cluster of two machines moves to the next Kubernetes version, and returns through a backup."""

import os

import pytest

from tools.harness.cluster import eventually
from tools.harness.machines import laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]


def test_a_worker_has_the_version_of_its_server(tmp_path):
    with laboratory(tmp_path / f"versions-{os.getpid()}", a=2) as machines:
        server, worker = machines["a1"], machines["a2"]

        def reports(version):
            def found():
                return server.kubectl("get", "node", "a2", "-o", "jsonpath={.status.nodeInfo.kubeletVersion}")

            eventually(lambda: found().startswith(f"v{version}."), f"the worker reports {version}")

        server.kajitori("up", "--detach", "--wait", "--kubernetes-version=1.34")
        worker.run(*server.run("kajitori", "token", "create").stdout.split(), "--detach", "--wait")
        reports("1.34")
        server.kajitori("backup", "/var/lib/before.tar.gz")

        worker.kajitori("down")
        early = worker.run("kajitori", "up", "--detach", "--kubernetes-version=1.35", check=False)
        assert "move all servers first" in early.stderr
        server.kajitori("down")
        for machine in (server, worker):
            machine.kajitori("up", "--detach", "--wait", "--kubernetes-version=1.35")
        reports("1.35")

        for machine in (worker, server):
            machine.kajitori("down")
        server.kajitori("restore", "/var/lib/before.tar.gz")
        server.kajitori("up", "--detach", "--wait")
        assert "add --kubernetes-version 1.34" in worker.run("kajitori", "up", "--detach", check=False).stderr
        worker.kajitori("up", "--detach", "--wait", "--kubernetes-version=1.34")
        reports("1.34")
