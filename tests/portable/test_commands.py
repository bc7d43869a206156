"""The commands that need no containers, as a user on macOS or Windows runs them."""

import json
import shutil
import socket
import struct
import subprocess
import sys
import urllib.request
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from kajitori.kit.process_identity import identify
from kajitori.kit.system.files import program_name
from tools.harness.cluster import LIMIT_S, eventually
from tools.harness.ports import free_port

pytestmark = pytest.mark.slow

KAJITORI = (sys.executable, "-m", "kajitori")
SCRIPTS = Path(sys.executable).parent
EXAMPLES = Path(__file__).parents[2] / "examples"
WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, annotations: {note: 舵取り}}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: "web:1"}]}
"""
USES_FIXTURES = """
from pathlib import Path
pytest_plugins = ["kajitori.testing.fixtures"]

def test_rollout(cluster):
    cluster.apply(Path("web.yaml"))
    assert cluster.until("deployment", "web", "Available")["metadata"]["annotations"]["note"] == "舵取り"
    assert "舵取り" in cluster.kubectl("get", "deployment", "web", "-o", "yaml")
    Path("pid").write_text(str(cluster.pid))

def test_next_cluster_is_empty(cluster):
    assert cluster.all("deployments") == []
"""
DEFINES_A_PLUGIN = """
from kajitori import lab

class Fullest(lab.Score):
    def score(self, pod, cluster, feasible):
        return lab.scaled(cluster.nodes.requested_of("cpu"), feasible)

experiment = {"nodes": [{"name": "n", "count": 3, "cpu": 4}], "workload": [{"count": 2, "cpu": 1, "duration": "1m"}]}
results = lab.run(experiment, policies=[Fullest], progress=False)
print(results.failures, len(set(results.pods("Fullest", 1)["node"])))
"""
WAITS = "import os, pathlib, sys; print(os.getpid(), os.environ['KUBECONFIG'], flush=True); os.read(0, 1)"


def run(*command, code=0):
    done = subprocess.run(command, capture_output=True, encoding="utf-8", timeout=LIMIT_S, stdin=subprocess.DEVNULL)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stderr if code else done.stdout


def kajitori(*arguments, code=0):
    return run(*KAJITORI, *arguments, code=code)


@contextmanager
def started(*command, **streams):
    with subprocess.Popen(command, encoding="utf-8", **streams) as process:
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def cluster_in_foreground(option):
    with started(*KAJITORI, "up", "--nodes=0", "--simulated-nodes=1", option, stderr=subprocess.PIPE) as up:
        printed = []
        while not printed or not printed[-1].startswith("kubeconfig:"):
            printed.append(up.stderr.readline())
            assert printed[-1], printed
        yield up


def components():
    return {each["name"]: each for each in json.loads(kajitori("status", "-o", "json"))["parts"]}


def fetch(url, data=None, **headers):
    """Empty while nothing listens."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with suppress(OSError), opener.open(urllib.request.Request(url, data, headers), timeout=10) as response:
        return response.read().decode()
    return ""


def is_closed(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) != 0


def test_a_cluster_in_the_foreground_serves_why_history_and_the_dashboard(tmp_path):
    (tmp_path / "web.yaml").write_text(WEB, "utf-8")
    port = free_port()
    with cluster_in_foreground(f"--port={port}") as up:
        assert "already running" in kajitori("up", code=1)
        for _ in range(20):  # clients that reset their connection at once
            with socket.create_connection(("127.0.0.1", port)) as client:
                client.setsockopt(
                    socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("hh" if sys.platform == "win32" else "ii", 1, 0)
                )
        kajitori("kubectl", "apply", "-f", "web.yaml")
        kajitori("kubectl", "wait", "--for=condition=Available", "deployment/web", f"--timeout={LIMIT_S}s")
        assert "NotFound" in kajitori("kubectl", "get", "pod", "absent", code=1)
        assert "Deployment" in kajitori("why", "deployment/web")
        assert "web" in kajitori("history", "deployment/web")
        assert "process_cpu_seconds_total " in kajitori("kubectl", "get", "--raw=/metrics")
        with started(*KAJITORI, "dashboard", "--no-browser", "--port=0", stdout=subprocess.PIPE) as dashboard:
            origin = dashboard.stdout.readline().partition("/#")[0]
            assert "<title>" in fetch(origin)
        assert "apiserver" in kajitori("logs", "--tail=1000")
        assert f"https://127.0.0.1:{port}" in kajitori("kubeconfig")
        pids = [each["pid"] for each in components().values() if each["running"]]
        assert len(pids) == 3

        kajitori("down")
        assert up.wait(LIMIT_S) == 0
        assert not any(map(identify, pids))
    kajitori("down", "--purge")
    assert not (tmp_path / "data").exists()


def test_components_are_restarted_and_end_with_a_killed_supervisor():
    with cluster_in_foreground(f"--port={free_port()}") as up:
        first = components()["simulator"]["pid"]
        run(sys.executable, "-c", f"from kajitori.kit.system import signals; signals.send({first}, signals.SIGKILL)")
        eventually(lambda: components()["simulator"]["restarts"], "the restart")
        processes = [identify(each["pid"]) for each in components().values()]
        up.kill()
        eventually(lambda: not any(each.is_alive() for each in processes), "the end of the components")


def test_a_named_control_plane_gets_a_free_port_and_a_context(tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    with cluster_in_foreground("--name=dev") as up:
        (found,) = (each for each in json.loads(kajitori("list", "-o", "json"))["clusters"] if each["name"])
        assert (found["name"], found["status"]) == ("dev", "running")
        kajitori("kubeconfig", "--name=dev", "--merge")
        assert f"server: {found['server']}" in (tmp_path / "config").read_text()
        assert "kube-system" in run(shutil.which("kubectl", path=SCRIPTS), "--context=dev", "get", "namespaces")
        kajitori("down", "--name=dev", "--purge")
        assert up.wait(LIMIT_S) == 0
    assert "dev" not in (tmp_path / "config").read_text().replace("kajitori.dev", "")
    assert not (tmp_path / "clusters" / "dev").exists()


def test_a_command_gets_a_cluster_and_decides_the_exit_code():
    assert "simulated-2" in kajitori("test", "--nodes=2", "--", "kubectl", "get", "nodes")
    kajitori("test", "--", sys.executable, "-c", "raise SystemExit(7)", code=7)


def test_nothing_outlives_a_killed_test_command():
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with started(*KAJITORI, "test", "--", sys.executable, "-c", WAITS, **pipes) as test:
        pid, kubeconfig = test.stdout.readline().strip().split(" ", 1)
        command = identify(int(pid))
        test.kill()
        eventually(lambda: not command.is_alive() and not Path(kubeconfig).exists(), "the cleanup")


@pytest.mark.skipif(sys.platform == "win32", reason="needs a POSIX shell")
def test_a_command_does_not_outlive_a_kill_in_its_first_moment():
    line = "echo $$; kill -s KILL $PPID; read -r _"
    with started(*KAJITORI, "test", "--", "sh", "-c", line, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as test:
        pid = int(test.stdout.readline())
        eventually(lambda: identify(pid) is None, "the end of the command")


def test_fixtures_give_each_test_a_cluster(tmp_path):
    (tmp_path / "web.yaml").write_text(WEB, "utf-8")
    (tmp_path / "test_web.py").write_text(USES_FIXTURES, "utf-8")
    assert "2 passed" in run(sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "test_web.py")
    assert identify(int((tmp_path / "pid").read_text())) is None


def test_envtest_starts_and_kills_its_programs(tmp_path):
    assets = Path(kajitori("envtest").strip())
    etcd, server, kubectl = (assets / program_name(name) for name in ("etcd", "kube-apiserver", "kubectl"))
    (tmp_path / "tokens").write_text("secret,admin,1,system:masters\n")
    etcd_port, port = free_port(), free_port()
    url = f"http://127.0.0.1:{etcd_port}"
    flags = (f"--cert-dir={tmp_path}", "--token-auth-file=tokens", f"--secure-port={port}", f"--etcd-servers={url}")
    client = (
        kubectl,
        f"--server=https://127.0.0.1:{port}",
        "--token=secret",
        "--insecure-skip-tls-verify",
        "--cache-dir=.",
    )
    with started(etcd, f"--listen-client-urls={url}", f"--data-dir={tmp_path / 'etcd'}"):
        eventually(lambda: fetch(f"{url}/health"), "etcd")
        assert Path(kajitori("envtest").strip()) == assets
        for verb in ("create", "get"):
            with started(server, *flags):
                eventually(lambda: not is_closed(port), "the API server")
                assert "kept" in run(*client, verb, "namespace", "kept")
            eventually(lambda: is_closed(port), "the end of the API server")
    eventually(lambda: is_closed(etcd_port), "the end of etcd")


def test_the_laboratory_runs_plugins_from_files_and_scripts(tmp_path):
    for name in ("own-plugin.yaml", "tightest_fit.py"):
        shutil.copy(EXAMPLES / "lab" / name, tmp_path)
    assert "tightest-fit" in kajitori(
        "lab", "run", "own-plugin.yaml", "--seeds=1", "--policy=tightest-fit", "--out=results"
    )
    (tmp_path / "script.py").write_text(DEFINES_A_PLUGIN)
    assert run(sys.executable, "script.py") == "[] 1\n"


def test_up_prints_the_commands_for_a_virtual_machine(tmp_path):
    printed = kajitori("up", code=1)
    assert ("\n  wsl --install" if sys.platform == "win32" else "\n  limactl start") in printed
    assert not (tmp_path / "data").exists()


@pytest.mark.parametrize("command", ["up --nodes=0 --store=etcd", "doctor", "image list", "backup file"])
def test_what_needs_linux_gets_one_line(command, tmp_path):
    (line,) = kajitori(*command.split(), code=1).splitlines()
    assert "needs Linux" in line and ("WSL 2" if sys.platform == "win32" else "Lima") in line
    assert not (tmp_path / "data").exists()
