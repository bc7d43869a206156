"""A real node (our agent, containerd, CNI) with an API server in the same process, in its own namespaces."""

import asyncio
import contextlib
import ctypes
import gc
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
import threading
import traceback
import warnings
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import uvloop

from kajitori.api.errors import NotFound
from kajitori.api.kinds.authorization import SUBJECT_ACCESS_REVIEW
from kajitori.api.kinds.core import NODE, POD
from kajitori.api.meta import Object, condition_is
from kajitori.api.resource import Resource
from kajitori.apiserver.authn.pki import create_ca, issue_client, issue_serving
from kajitori.apiserver.local_client import LocalClient
from kajitori.client.cache import Cache
from kajitori.client.interface import PatchType
from kajitori.images.cache import cache_folder
from kajitori.images.oci import Layer, write_archive
from kajitori.kit import log
from kajitori.kit.clock import SystemClock
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.kubelet import Kubelet
from kajitori.kubelet.node.purge import halt_node, purge_node, unmount_below
from kajitori.kubelet.runtime.containerd import import_archive
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from kajitori.network.podnet.cni import PodNetwork, PodNetworkConfig
from tools.harness.cluster import LIMIT_S, RESPONSE_S, Late, Wait, eventually
from tools.harness.fakes.cluster import ControlPlane

CLONE_NEWNET, CLONE_NEWNS = 0x40000000, 0x00020000
IMAGE = "busybox:test"
NODE_NAME = "node-a"


def busybox_archive() -> Path:
    """An image with only Debian's static busybox; it is built once and kept with the other built images."""
    output = cache_folder() / "busybox-test.tar"
    if output.exists():
        return output
    with tempfile.TemporaryDirectory() as temporary:
        directory = Path(temporary)
        download = ("apt-get", "download", "busybox-static")
        if subprocess.run(download, cwd=directory, check=False, capture_output=True).returncode:
            subprocess.run(("apt-get", "update", "-q"), check=True)  # the lists are missing, or too old
            subprocess.run(download, cwd=directory, check=True)
        package = next(directory.glob("busybox-static*.deb"))
        unpacked, root = directory / "unpacked", directory / "root"
        subprocess.run(["dpkg-deb", "-x", str(package), str(unpacked)], check=True)
        (root / "bin").mkdir(parents=True)
        binary = root / "bin" / "busybox"
        shutil.copy(unpacked / "bin" / "busybox", binary)
        names = subprocess.run([str(binary), "--list"], check=True, capture_output=True, text=True).stdout.split()
        for name in names:
            if name != "busybox":
                (root / "bin" / name).symlink_to("busybox")
        (root / "tmp").mkdir(mode=0o1777)
        (root / "etc").mkdir()
        (root / "etc" / "passwd").write_text("root:x:0:0::/:/bin/sh\n")
        layer = directory / "layer.tar"
        subprocess.run(["tar", "-C", str(root), "--owner=0", "--group=0", "-cf", str(layer), "."], check=True)
        output.parent.mkdir(parents=True, exist_ok=True)
        write_archive(output, IMAGE, [Layer.of(layer)], {"Cmd": ["/bin/sh"], "Env": ["PATH=/bin"]})
    return output


def in_own_namespaces(main: Callable[[], Awaitable[None]]) -> None:
    """Run in a child process with its own network and mounts; if it fails, the caller fails."""
    busybox_archive()
    _end_grpc()
    heard, reported = os.pipe()
    child = os.fork()
    if child == 0:
        code = 1
        warnings.showwarning = lambda text, kind, *_: os.write(reported, f"{text}\n".encode()) if kind is Late else None
        try:
            libc = ctypes.CDLL(None, use_errno=True)
            assert libc.unshare(CLONE_NEWNET | CLONE_NEWNS) == 0, os.strerror(ctypes.get_errno())
            command = (
                "mount --make-rprivate / && mkdir -p /run/netns && mount -t tmpfs tmpfs /run/netns && ip link set lo up"
            )
            subprocess.run(["/bin/sh", "-c", command], check=True)
            log.configure()
            uvloop.run(asyncio.wait_for(main(), 2 * LIMIT_S))
            code = 0
        except BaseException:
            traceback.print_exc(file=sys.__stderr__)
        finally:
            os._exit(code)
    os.close(reported)
    with os.fdopen(heard) as late:
        for line in late:
            warnings.warn(line.strip(), Late, stacklevel=2)
    _, status = os.waitpid(child, 0)
    assert os.waitstatus_to_exitcode(status) == 0, "the test in its own namespaces failed: its trace is above"


def _end_grpc() -> None:
    """gRPC hangs in the child of a process that is using it. An earlier test of this process may have left connections
    to etcd, closed but not yet collected, and their threads."""
    gc.collect()
    what = "the end of gRPC, which would hang in the child: close its channels first"
    eventually(lambda: not _foreign_threads(), what, 10)


def _foreign_threads() -> set[str]:
    """The names of threads that neither Python nor numpy made. Those of numpy and pytest-xdist, which do no harm, bear
    a name that the process has or had."""
    pythons = {thread.native_id for thread in threading.enumerate()}
    names = set()
    for task in Path("/proc/self/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
            names.add("" if int(task.name) in pythons else (task / "comm").read_text())
    own = ("python", "pytest", "[pytest-xdist", Path("/proc/self/comm").read_text())
    return {name for name in names if name and not name.startswith(own)}


class ReviewingClient(LocalClient):
    """A client that may do everything, while the server's access reviews allow nobody."""

    async def create(self, resource: Resource, obj: Object, namespace: str | None = None, **options: Any) -> Object:
        if resource is SUBJECT_ACCESS_REVIEW:
            return {**obj, "status": {"allowed": False}}
        return await super().create(resource, obj, namespace, **options)


class Node:
    """A node whose agent can be stopped and restarted while containers run."""

    def __init__(self, plane: ControlPlane, directory: Path) -> None:
        self.plane = plane
        self.client = ReviewingClient(plane.server)
        self.clock = SystemClock()
        self.containerd = ContainerdConfig(
            root=directory / "containerd",
            state=Path("/run") / directory.name,
            cni_conf_dir=directory / "cni",
        )
        self.config = KubeletConfig(
            node_name=NODE_NAME,
            node_ips=("127.0.0.1",),
            root_dir=directory / "kubelet",
            containerd=self.containerd,
            serving_certificate=directory / "pki" / "serving.crt",
            serving_key=directory / "pki" / "serving.key",
            client_ca=directory / "pki" / "ca.crt",
        )
        pki = directory / "pki"
        pki.mkdir()
        ca = create_ca("test", self.clock.now())
        serving = issue_serving(ca, f"system:node:{NODE_NAME}", ["127.0.0.1"], self.clock.now())
        asking = issue_client(ca, "kube-apiserver-kubelet-client", (), self.clock.now())
        other = issue_client(ca, "someone", (), self.clock.now())
        (pki / "ca.crt").write_bytes(ca.certificate)
        for name, pair in (("serving", serving), ("asking", asking), ("other", other)):
            (pki / f"{name}.crt").write_bytes(pair.certificate)
            (pki / f"{name}.key").write_bytes(pair.key)
        self.pki = pki
        self._network = PodNetworkConfig(NODE_NAME, directory / "cni", directory / "ipam")
        self._tasks: list[asyncio.Task[None]] = []
        self.kubelet: Kubelet

    async def start(self) -> None:
        self.config.root_dir.mkdir(parents=True, exist_ok=True)
        cache = Cache(self.client, self.clock)
        self.kubelet = Kubelet(self.config, self.client, cache, self.clock)
        network = PodNetwork(self._network, cache, self.clock)
        for work in (self.kubelet.run(), network.run(), cache.run()):
            self._tasks.append(asyncio.create_task(work))

    async def stop(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        self._tasks.clear()

    async def reboot(self) -> None:
        """Lose every process and mount, and everything below /run. The agent is left stopped."""
        await self.stop()
        await halt_node(self.containerd, self.config.cgroup, self.clock)
        for directory in (self.config.root_dir, self.containerd.state, Path("/run/netns")):
            await unmount_below(directory, self.clock)
        shutil.rmtree(self.containerd.state)
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run/netns"], check=True)

    async def connect(self, identity: str = "asking") -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Open a TLS connection to the node's own API."""
        context = ssl.create_default_context(cafile=str(self.pki / "ca.crt"))
        context.load_cert_chain(self.pki / f"{identity}.crt", self.pki / f"{identity}.key")
        return await asyncio.open_connection("127.0.0.1", self.config.port, ssl=context)

    async def ask(self, path: str, identity: str = "asking") -> tuple[int, bytes]:
        """GET a path of the node's own API: status and body."""
        reader, writer = await self.connect(identity)
        writer.write(f"GET {path} HTTP/1.1\r\nHost: node\r\n\r\n".encode())
        response = await reader.read()
        while more := await reader.read():
            response += more
        writer.close()
        head, _, body = response.partition(b"\r\n\r\n")
        return int(head.split()[1]), unchunked(body) if b"chunked" in head else body

    def check(self) -> None:
        """Fail the test if a component has failed."""
        for task in self._tasks:
            if task.done():
                task.result()

    async def until(self, holds: Callable[[], Awaitable[bool]], within_s: float = 60) -> None:
        """Wait until the condition holds."""
        wait = Wait(holds.__qualname__, within_s)
        while not await holds():
            self.check()
            wait.go_on()
            await asyncio.sleep(0.02)
        wait.done()

    async def ready(self) -> None:
        async def registered() -> bool:
            try:
                await self.client.get(NODE, NODE_NAME)
            except NotFound:
                return False
            return True

        async def is_ready() -> bool:
            return condition_is(await self.client.get(NODE, NODE_NAME), "Ready")

        await self.until(registered)
        cidr = {"spec": {"podCIDR": "10.244.7.0/24", "podCIDRs": ["10.244.7.0/24"]}}
        await self.client.patch(NODE, NODE_NAME, cidr, patch_type=PatchType.MERGE)
        await self.until(is_ready)

    async def pod(self, name: str) -> Object:
        return await self.client.get(POD, name, "default")

    async def phase(self, name: str, phase: str, within_s: float = 60) -> Object:
        async def reached() -> bool:
            return ((await self.pod(name)).get("status") or {}).get("phase") == phase

        try:
            await self.until(reached, within_s)
        except AssertionError:
            raise AssertionError(f"{name} is not {phase}: {(await self.pod(name)).get('status')}") from None
        return await self.pod(name)

    async def run_pod(self, name: str, script: str = "sleep 1000", **spec: object) -> Object:
        container = {"name": "main", "image": IMAGE, "command": ["/bin/sh", "-c", script]}
        return await self.client.create(POD, pod_object(name, container, **spec))

    async def gone(self, name: str, within_s: float = 60) -> None:
        async def is_gone() -> bool:
            try:
                await self.pod(name)
            except NotFound:
                return True
            return False

        await self.until(is_gone, within_s)


async def output_of(node: Node, pod: str, *command: str, container: str = "main") -> str:
    worker = next(w for w in node.kubelet.workers.values() if w.state.pod["metadata"]["name"] == pod)
    result = await node.kubelet.runtime.exec_sync(worker.state.latest(container).id, list(command), RESPONSE_S)
    return (result.stdout + result.stderr).decode()


def unchunked(body: bytes) -> bytes:
    content = b""
    while body:
        size, _, rest = body.partition(b"\r\n")
        length = int(size, 16)
        content, body = content + rest[:length], rest[length + 2 :]
    return content


def pod_object(name: str, *containers: Object, **spec: object) -> Object:
    whole = {"nodeName": NODE_NAME, "terminationGracePeriodSeconds": 1, "automountServiceAccountToken": False}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {**whole, "containers": list(containers), **spec},
    }


@contextlib.contextmanager
def _directory(tmpfs_options: str) -> Iterator[Path]:
    directory = Path(tempfile.mkdtemp(prefix="kubelet-e2e-", dir="/tmp"))
    if tmpfs_options:
        subprocess.run(("mount", "-t", "tmpfs", "-o", tmpfs_options, "tmpfs", directory), check=True)
    try:
        yield directory
    finally:
        if tmpfs_options:
            subprocess.run(("umount", "--lazy", directory), check=False)
        shutil.rmtree(directory, ignore_errors=True)


@contextlib.asynccontextmanager
async def one_node(tmpfs_options: str = "", **settings: Any) -> AsyncIterator[Node]:
    """With `tmpfs_options`, the node has a small file system of its own. `settings` are fields of KubeletConfig."""
    with _directory(tmpfs_options) as directory:
        archive = busybox_archive()
        async with ControlPlane(SystemClock()) as plane:
            node = Node(plane, directory)
            node.config = replace(node.config, **settings)
            await node.start()
            try:
                await node.ready()
                await import_archive(node.containerd.socket, archive)
                yield node
            finally:
                runtime = node.kubelet.runtime
                await node.stop()
                await purge_node(node.containerd, node.config.cgroup, node.clock, runtime, (node.config.root_dir,))
