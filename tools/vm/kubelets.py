"""Runs Kajitori's node and upstream's kubelet side by side in the guest, with one API server and equal settings.

Each has its own containerd and its own cgroups. kubectl runs on the host, where it is much faster than in emulation.
"""

import json
import shlex
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from kajitori.api.meta import Object, condition_is
from kajitori.cluster.host.kubectl import kubectl_path
from kajitori.kubelet.runtime.pause_image import sandbox_image
from tools.vm.disks import VmError
from tools.vm.guest import LIMIT_S, Guest

OURS, UPSTREAM = "node-1", "upstream"
NODES = (OURS, UPSTREAM)
POLL_S = 5
_API_PORT, _READ_ONLY_PORT = 6443, 10255
_SOCKET = "/run/containerd/containerd.sock"
"""The kubelet's cAdvisor finds containers only through this path."""
_SETTINGS = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    # The pods of each node then run out of memory long before the guest does.
    "systemReserved": {"cpu": "100m", "memory": "3Gi", "pid": "1000"},
    "kubeReserved": {"cpu": "50m", "memory": "256Mi", "ephemeral-storage": "1Gi"},
    "evictionHard": {"memory.available": "100Mi", "nodefs.available": "5%"},
    "evictionPressureTransitionPeriod": "10s",
    "memorySwap": {"swapBehavior": "LimitedSwap"},
    "podPidsLimit": 200,
}
_OF_UPSTREAM = {
    "failSwapOn": False,
    "containerRuntimeEndpoint": f"unix://{_SOCKET}",
    "podLogsDir": "/var/log/upstream",
    "makeIPTablesUtilChains": False,
    "port": 10260,
    "healthzPort": 0,
    "readOnlyPort": _READ_ONLY_PORT,
}
_NETWORK = {"cniVersion": "1.0.0", "name": "none", "plugins": [{"type": "loopback"}]}
"""Makes upstream's node ready. The pods use the host's network."""
_CONTAINERD = """\
version = 2
root = "/var/lib/upstream/containerd"
state = "/run/upstream/containerd"
grpc.address = "{socket}"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{sandbox}"
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "/etc/upstream"}}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options.SystemdCgroup = {systemd}
"""


def until[T](look: Callable[[], T | None], what: str) -> T:
    """Repeat `look` until it returns something true. Raises VmError after the limit."""
    deadline_s, problem = time.monotonic() + LIMIT_S, ""
    while time.monotonic() < deadline_s:
        try:
            if found := look():
                return found
        except VmError as error:
            problem = f": {error}"
        time.sleep(POLL_S)
    raise VmError(f"waited {LIMIT_S:.0f} s for {what}{problem}")


class Kubelets:
    def __init__(self, guest: Guest, directory: Path, cgroup_driver: str) -> None:
        self._guest, self._directory, self._driver = guest, directory, cgroup_driver
        self._server = ""

    def start_ours(self) -> None:
        self._write("/root/kubelet.json", json.dumps(_SETTINGS | {"cgroupDriver": self._driver}))
        self._guest.run("kajitori up --detach --disable ingress,dns --kubelet-config /root/kubelet.json")
        self.connect()
        self._wait_until_ready(OURS)
        self._guest.run("kajitori image load /mnt/source/images/busybox.tar")

    def connect(self) -> None:
        (self._directory / "kubeconfig").write_text(self._guest.until("cat $KUBECONFIG"))
        self._server = f"https://{self._guest.forward(_API_PORT)}"

    def start_upstream(self) -> None:
        systemd = json.dumps(self._driver == "systemd")
        self._write(
            "/etc/upstream/config.toml", _CONTAINERD.format(socket=_SOCKET, sandbox=sandbox_image(), systemd=systemd)
        )
        self._write("/etc/upstream/none.conflist", json.dumps(_NETWORK))
        self._write("/root/upstream.json", json.dumps(_SETTINGS | _OF_UPSTREAM | {"cgroupDriver": self._driver}))
        self._guest.run(
            "systemd-run --unit upstream-containerd -E PATH -p Delegate=yes -p Type=notify -p TimeoutStartSec=900 "
            "$(command -v containerd) --config /etc/upstream/config.toml\n"
            f"for archive in /mnt/source/images/*.tar; do ctr -a {_SOCKET} -n k8s.io images import $archive; done\n"
            "systemd-run --unit upstream-kubelet /mnt/source/kubelet --config /root/upstream.json "
            f"--kubeconfig $KUBECONFIG --root-dir /var/lib/upstream/kubelet --hostname-override {UPSTREAM}"
        )
        self._wait_until_ready(UPSTREAM)

    def _write(self, path: str, text: str) -> None:
        self._guest.run(f"install -D -m 644 /dev/stdin {path} <<< {shlex.quote(text)}")

    def _wait_until_ready(self, node: str) -> None:
        until(lambda: condition_is(self.node(node), "Ready"), f"node {node} to be ready")

    def kubectl(self, *arguments: str, stdin: str = "") -> str:
        options = (f"--kubeconfig={self._directory / 'kubeconfig'}", f"--cache-dir={self._directory / 'cache'}")
        command = (
            str(kubectl_path()),
            *options,
            f"--server={self._server}",
            f"--request-timeout={LIMIT_S:.0f}s",
            *arguments,
        )
        done = subprocess.run(command, input=stdin, capture_output=True, text=True)
        if done.returncode:
            raise VmError(f"kubectl {shlex.join(arguments)}: {done.stderr}")
        return done.stdout

    def node(self, name: str) -> Object:
        found: Object = json.loads(self.kubectl("get", "--raw", f"/api/v1/nodes/{name}"))
        return found

    def create_pod(self, name: str, node: str, spec: Object) -> None:
        """The pod's name in the API is `NAME-NODE`."""
        placement = {"nodeName": node, "hostNetwork": True, "tolerations": [{"operator": "Exists"}]}
        spec = {**spec, **placement, "automountServiceAccountToken": False, "terminationGracePeriodSeconds": 1}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"{name}-{node}"}, "spec": spec}
        self.kubectl("create", "--raw", "/api/v1/namespaces/default/pods", "-f", "-", stdin=json.dumps(pod))

    def pod(self, name: str, node: str) -> Object:
        found: Object = json.loads(self.kubectl("get", "--raw", f"/api/v1/namespaces/default/pods/{name}-{node}"))
        return found

    def wait_for_pod(self, name: str, node: str, check: Callable[[Object], object], what: str) -> Object:
        return until(lambda: pod if check(pod := self.pod(name, node)) else None, f"pod {name}-{node} {what}")

    def get(self, node: str, path: str) -> str:
        """A page of the node's kubelet API."""
        if node == UPSTREAM:
            return self._guest.run(f"curl -fsS http://127.0.0.1:{_READ_ONLY_PORT}{path}")
        return self.kubectl("get", "--raw", f"/api/v1/nodes/{node}/proxy{path}")

    def pods_cgroup(self, node: str) -> str:
        """A shell pattern for the directory of the cgroup with all pods of the node."""
        if self._driver == "systemd":
            return "/sys/fs/cgroup/" + ("kubepods.slice" if node == UPSTREAM else "kajitori*/*-kubepods.slice")
        return "/sys/fs/cgroup/" + ("kubepods" if node == UPSTREAM else "kajitori*/kubepods")
