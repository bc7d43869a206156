"""The same work gives the same results with and without shortcuts."""

import os
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from kajitori.kit import shortcuts
from tools.benchmarks.shortcuts import WORKLOADS
from tools.harness.cluster import ROOT, Cluster, eventually
from tools.harness.ports import free_port

pytestmark = pytest.mark.slow


def test_seeded_work_has_the_same_results() -> None:
    def results(setting: str) -> list[str]:
        environment = os.environ | {shortcuts.VARIABLE: setting, "PYTHONHASHSEED": "0"}
        command = [sys.executable, "-m", "tests.support.seeded_work"]
        return subprocess.check_output(command, cwd=ROOT, env=environment, text=True).splitlines()

    plain = results("off")
    for outcome in ("is forbidden", "is invalid", "FailedScheduling", '"Running"'):
        assert any(outcome in line for line in plain), outcome
    assert results("on") == plain


@pytest.mark.parametrize("setting", ["on", "off"])
def test_a_cluster_of_processes_works_both_ways(setting: str, tmp_path: Path) -> None:
    """Covers what needs processes and sockets: forks, batches, credentials and the datastore."""
    cluster = Cluster(tmp_path / "data", port=free_port())
    cluster.environment[shortcuts.VARIABLE] = setting

    def placements() -> Counter[str]:
        pods = cluster.get("pods")["items"]
        return Counter(pod["spec"]["nodeName"] for pod in pods if pod["status"]["phase"] == "Running")

    try:
        cluster.up("--nodes=0", "--simulated-nodes=2")
        for component in cluster.status()["parts"]:
            is_executed = b"\0-m\0" in Path(f"/proc/{component['pid']}/cmdline").read_bytes()
            assert is_executed == (setting == "off")
        cluster.kubectl("create", "deployment", "web", "--image=web:1", "--replicas=40")
        eventually(lambda: placements().total() == 40, "40 running pods")
        assert placements() == {"simulated-1": 20, "simulated-2": 20}

        cluster.kubectl("create", "serviceaccount", "robot")
        token = cluster.kubectl("create", "token", "robot").strip()
        server = (f"--server=https://127.0.0.1:{cluster.port}", "--insecure-skip-tls-verify", "--kubeconfig=/dev/null")

        def robot_gets() -> str:
            done = cluster.run("kubectl", *server, f"--token={token}", "get", "--raw=/api/v1/nodes", check=False)
            return done.stdout + done.stderr

        assert "Forbidden" in robot_gets()
        cluster.kubectl(
            "create", "clusterrolebinding", "r", "--clusterrole=cluster-admin", "--serviceaccount=default:robot"
        )
        eventually(lambda: "NodeList" in robot_gets(), "the permission")
        cluster.kubectl("delete", "serviceaccount", "robot")
        eventually(lambda: "must be logged in" in robot_gets(), "the token's rejection")
    finally:
        cluster.kajitori("down", "--purge", check=False)


@pytest.mark.parametrize(
    ("text", "off"), [("", ()), ("on", ()), ("off", shortcuts.NAMES), ("-forks, -row-cache", ("forks", "row-cache"))]
)
def test_the_switch_names_what_is_off(text: str, off: tuple[str, ...]) -> None:
    assert shortcuts.parse(text) == set(off)


@pytest.mark.parametrize("text", ["0", "OFF", "forks", "-fork", "-forks,", "off,-forks"])
def test_other_values_are_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"KAJITORI_SHORTCUTS: .* is not valid: set it to on, to off"):
        shortcuts.parse(text)


def test_a_command_rejects_an_unknown_value_before_it_does_anything(tmp_path: Path) -> None:
    cluster = Cluster(tmp_path / "data", port=free_port())
    cluster.environment[shortcuts.VARIABLE] = "no"
    done = cluster.kajitori("up", "--detach", "--nodes=0", f"--port={cluster.port}", check=False)
    assert (done.returncode, cluster.data_dir.exists()) == (1, False)
    assert done.stderr.startswith("kajitori: KAJITORI_SHORTCUTS: 'no' is not valid")


def test_every_shortcut_is_used_measured_and_documented() -> None:
    source = "".join(path.read_text() for path in (ROOT / "src/kajitori").rglob("*.py"))
    used = set(re.findall(r'shortcuts\.(?:is_on|cache_size)\(\s*"([a-z-]+)"', source))
    documented = set(
        re.findall(r"^\| `([a-z-]+)` \|", (ROOT / "docs/internals/shortcuts.md").read_text(), re.MULTILINE)
    )
    assert used == documented - {"on", "off"} == set(WORKLOADS) == set(shortcuts.NAMES)
