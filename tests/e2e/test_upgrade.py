"""A cluster of several machines takes up a new version while an application is served."""

import subprocess
from pathlib import Path

import pytest

from kajitori import __version__
from tests.support.cluster.releases import Release, containers, versions
from tests.support.cluster.three_machines import Web
from tools.harness.cluster import LIMIT_S, eventually

pytestmark = [pytest.mark.e2e, pytest.mark.machines]

NEXT = "0.99.0"
LOAD = """
while [ ! -e /run/enough ]; do
  if wget -q -T 30 -t 1 -O /dev/null "http://$1/cgi-bin/who"; then echo served; else echo lost; fi; sleep 0.05
done
"""


def test_servers_first_then_the_others_and_no_request_is_lost(web_to_upgrade: Web, tmp_path: Path) -> None:
    web, following = web_to_upgrade, Release(tmp_path / "next", NEXT)
    server, worker = web.first, web.machines["a2"]
    address = web.service("steady", {"app": "web"})
    page = f"http://{address}/cgi-bin/who"
    eventually(lambda: not server.run("wget", "-qO-", page, check=False).returncode, "an answer")
    before = containers(server, "-l", "app=web")
    load = subprocess.Popen(server.command("sh", "-c", LOAD, "load", address), stdout=subprocess.PIPE, text=True)
    try:
        rejected = following.run(worker, "restart", check=False)
        assert rejected.returncode == 1
        assert "upgrade all servers first" in rejected.stderr
        following.run(server, "restart")
        assert versions(server) == {"node-1": NEXT, "a2": __version__, "b1": __version__}
        assert server.kubectl("exec", "on-a2", "--", "hostname").strip() == "on-a2"
        following.run(worker, "restart")
        assert versions(server) == {"node-1": NEXT, "a2": NEXT, "b1": __version__}
    finally:
        server.run("touch", "/run/enough")
        responses = load.communicate(timeout=LIMIT_S)[0].split()
    assert containers(server, "-l", "app=web") == before
    assert responses.count("served") > 20
    assert "lost" not in responses
