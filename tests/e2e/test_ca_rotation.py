"""The CA of a cluster of several machines is replaced while an application runs and people use the API."""

import pytest

from tests.support.cluster.three_machines import NODES, Web
from tools.harness.machines import Machine

pytestmark = [pytest.mark.e2e, pytest.mark.machines]


def test_ca_rotation_keeps_containers_and_the_api_server_running(web: Web) -> None:
    server = web.first
    before = _parts(web)
    server.run("cp", "/var/lib/kajitori/kubeconfig", "/run/copy")

    done = server.run("kajitori", "certificates", "rotate-ca")
    assert "waiting for a2" in done.stderr

    assert _parts(web) == before, "no part of a machine starts again"
    assert server.kubectl("exec", "on-a2", "--", "hostname").strip() == "on-a2"
    for machine in web.machines.machines.values():
        shown = machine.kajitori("certificates").splitlines()
        assert all(" since " in line for line in shown[1:]), shown
    copy = server.run("kubectl", "--kubeconfig=/run/copy", "get", "nodes", check=False)
    assert "Unauthorized" in copy.stderr, "the server is still trusted, but the copy's certificate no longer"


def _parts(web: Web) -> dict[str, str]:
    nodes = {node: _state(web.machines[name], node) for name, node in NODES.items()}
    return {"apiserver": _state(web.first, "apiserver"), **nodes}


def _state(machine: Machine, part: str) -> str:
    return machine.run("cat", f"/var/lib/kajitori/parts/{part}.json").stdout
