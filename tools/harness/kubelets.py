"""Starts upstream's kubelet or ours, each with an API server and containerd. Runs on an isolated machine."""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from kajitori.client.kubeconfig import ClusterAccess, read_kubeconfig
from kajitori.kubelet.runtime.containerd_config import CRI_NAMESPACE, ContainerdConfig, config_toml, read_host_traits
from kajitori.kubelet.runtime.pause_image import host_architecture, one_file_archive, pause_archive
from tools.harness import control_planes
from tools.harness.cluster import ROOT, eventually
from tools.harness.machines import BOOT_MOUNTS, laboratory

IMAGE, NEW_IMAGE = "docker.io/library/box:1", "docker.io/library/box:2"
"""Two images that hold only `/busybox`."""
HOST_WIDE_SYSCTLS = {
    "vm/overcommit_memory": "1",
    "vm/panic_on_oom": "0",
    "kernel/panic": "10",
    "kernel/panic_on_oops": "1",
    "kernel/keys/root_maxkeys": "1000000",
    "kernel/keys/root_maxbytes": "25000000",
}
"""The sysctls that upstream's kubelet writes at its start. No namespace isolates these from the host."""
_CONFIGURATION = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "crashLoopBackOff": {"maxContainerRestartPeriod": "1s"},
    "evictionHard": {"memory.available": "1Mi"},
    "imageGCHighThresholdPercent": 100,
}
_OF_UPSTREAM = {
    "featureGates": {"KubeletCrashLoopBackOffMax": True},  # off before 1.35
    "failCgroupV1": False,
    "failSwapOn": False,
    "makeIPTablesUtilChains": False,
    "oomScoreAdj": 0,
    "cgroupDriver": "cgroupfs",
    "kubeAPIQPS": 1000,
    "kubeAPIBurst": 1000,
    # Its API server has no client certificate, and only the isolated machine can reach the port.
    "authentication": {"anonymous": {"enabled": True}},
    "authorization": {"mode": "AlwaysAllow"},
}
_SERVER_FLAGS = {"allow-privileged": "true", "kubelet-preferred-address-types": "InternalIP"}
_BRIDGE = {"type": "bridge", "isGateway": True, "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}


@dataclass(frozen=True, slots=True, kw_only=True)
class RunningKubelet:
    access: ClusterAccess
    containerd_socket: Path
    api_server_pid: int
    first_agent_pid: int
    """That of the kubelet or the node agent, until `stop_agent`."""
    stop_agent: Callable[[], object]
    start_agent: Callable[[], object]
    stop_containerd: Callable[[], object]
    start_containerd: Callable[[], object]


class _Daemon:
    def __init__(self, log: Path, *command: str) -> None:
        self._log, self._command = log, command
        self.start()

    def start(self) -> None:
        with self._log.open("ab") as log:
            self._process = subprocess.Popen(self._command, stdout=log, stderr=log)

    @property
    def pid(self) -> int:
        return self._process.pid

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()


def ctr(socket: Path, *arguments: str, stdin: bytes | None = None) -> None:
    command = ("ctr", f"--address={socket}", f"--namespace={CRI_NAMESPACE}", *arguments)
    subprocess.run(command, input=stdin, check=True, capture_output=True)


def _load_images(socket: Path) -> None:
    busybox, architecture = Path(shutil.which("busybox") or "/bin/busybox").read_bytes(), host_architecture()
    for image, user in ((IMAGE, "0"), (NEW_IMAGE, "0:0")):
        archive = one_file_archive(image, "busybox", busybox, architecture, user=user)
        ctr(socket, "images", "import", "-", stdin=archive)


def shield_sysctls(folder: Path) -> None:
    """Mount plain files over the sysctls that upstream's kubelet would change for the whole host."""
    if not BOOT_MOUNTS.exists():
        raise SystemExit("upstream's kubelet must run on a machine of tools/harness/machines.py")
    for name, value in HOST_WIDE_SYSCTLS.items():
        plain, sysctl = folder / name.replace("/", "."), Path("/proc/sys", name)
        plain.write_text(f"{value}\n")
        subprocess.run(("mount", "--bind", plain, sysctl), check=True)
        if not sysctl.samefile(plain):
            raise SystemExit(f"{sysctl} is not shielded, so upstream's kubelet is not started")


@contextmanager
def upstream_kubelet(
    programs: Path, folder: Path, settings: Mapping[str, object] | None = None
) -> Iterator[RunningKubelet]:
    """`programs` has kube-apiserver and kubelet. The processes end with the machine."""
    shield_sysctls(folder)
    (folder / "kube-apiserver").symlink_to(programs / "kube-apiserver")
    (folder / "etcd").symlink_to(shutil.which("etcd") or programs / "etcd")
    config = ContainerdConfig(root=folder / "containerd", state=Path("/run/upstream"), cni_conf_dir=folder / "cni")
    for directory in (config.root, config.state, config.cni_conf_dir):
        directory.mkdir()
    config.config_file.write_text(config_toml(config, read_host_traits(config.root)))
    network = {"cniVersion": "1.0.0", "name": "pods", "plugins": [_BRIDGE]}
    (config.cni_conf_dir / "10-pods.conflist").write_text(json.dumps(network))
    containerd = _Daemon(config.log_file, "containerd", f"--config={config.config_file}")
    eventually(config.socket.exists, "containerd's socket")
    ctr(config.socket, "images", "import", "-", stdin=pause_archive(host_architecture()))
    _load_images(config.socket)
    endpoint = {"containerRuntimeEndpoint": f"unix://{config.socket}"}
    (folder / "kubelet.json").write_text(json.dumps(_CONFIGURATION | _OF_UPSTREAM | endpoint | dict(settings or {})))
    with control_planes.upstream(folder, schedules=False, controls=False, server_flags=_SERVER_FLAGS) as plane:
        options = (f"--config={folder / 'kubelet.json'}", f"--kubeconfig={plane.kubeconfig}", "--v=2")
        agent = _Daemon(folder / "kubelet.log", str(programs / "kubelet"), *options)
        yield RunningKubelet(
            access=plane.target.access,
            containerd_socket=config.socket,
            api_server_pid=plane.pids["kube-apiserver"],
            first_agent_pid=agent.pid,
            stop_agent=agent.kill,
            start_agent=agent.start,
            stop_containerd=containerd.kill,
            start_containerd=containerd.start,
        )


@contextmanager
def own_kubelet(folder: Path) -> Iterator[RunningKubelet]:
    """The processes end with the machine."""

    def kajitori(*arguments: str) -> str:
        return subprocess.run(("kajitori", *arguments), check=True, stdout=subprocess.PIPE, text=True).stdout

    (folder / "kubelet.json").write_text(json.dumps(_CONFIGURATION))
    kajitori("up", "--detach", "--wait", "--disable=ingress,scheduler", f"--kubelet-config={folder / 'kubelet.json'}")
    pids = {part["name"]: part["pid"] for part in json.loads(kajitori("status", "-o", "json"))["parts"]}
    socket = next(Path("/run/kajitori").glob("*/*/containerd.sock"))
    _load_images(socket)
    node = kajitori("kubectl", "get", "nodes", "-o", "jsonpath={.items[0].metadata.name}")
    yield RunningKubelet(
        access=read_kubeconfig(Path("/var/lib/kajitori/kubeconfig")),
        containerd_socket=socket,
        api_server_pid=pids["apiserver"],
        first_agent_pid=pids[node],
        stop_agent=lambda: kajitori("component", "stop", "kubelet", node),
        start_agent=lambda: kajitori("component", "start", "kubelet", node),
        stop_containerd=lambda: os.kill(json.loads(socket.with_suffix(".pid").read_text())["pid"], signal.SIGKILL),
        start_containerd=lambda: None,  # the node agent does
    )


def run_on_machine(module: str, cases: Iterable[object], programs: Path | None) -> Iterator[tuple[str, str]]:
    """Runs `python -m MODULE FOLDER [PROGRAMS]` on a new isolated machine, and yields each case with its outcome.

    The module reads one case per line, and then prints lines `case => outcome`.
    """
    with laboratory(Path(tempfile.mkdtemp(prefix="node-", dir="/var/tmp")), a=1) as machines:
        machine = machines["a1"]
        (folder := machine.disk / "trial").mkdir()
        driver = (sys.executable, "-m", module, str(folder), *([str(programs)] if programs else []))
        command = machine.command("env", f"PYTHONPATH={ROOT}/src:{ROOT}", *driver)
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdin and process.stdout
            with process.stdin:
                process.stdin.writelines(f"{case}\n" for case in cases)
            for line in process.stdout:
                case, _, outcome = line.rstrip().partition(" => ")
                yield case, outcome
        if process.returncode:
            sys.exit("compare: the trial has failed (its own message stands above)")
