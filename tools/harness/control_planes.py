"""A new control plane without nodes for one measurement: ours, or one of upstream's programs."""

import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import orjson
import uvloop

from kajitori.apiserver.authn.pki import create_signing_key
from tools.harness.connection import Target, fetch
from tools.harness.measured_cluster import running
from tools.harness.ports import free_port

PROGRAMS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
TOKEN = "upstream"
STARTED_MAX_S = 300.0
_UNLIMITED = {"kube-api-qps": 10_000, "kube-api-burst": 10_000, "leader-elect": "false", "secure-port": 0}
_LOOPS = ("deployment", "replicaset", "job", "gc", "namespace")
_NEED_CONTROLLERS = "ServiceAccount,TaintNodesByCondition"
_WRITE_STATUSES = ("resourcequota-controller", "validatingadmissionpolicy-status-controller")
"""Controllers that run in Kajitori's API server, but in upstream's kube-controller-manager."""
_WORKERS = 20
"""Enough to saturate two cores; upstream's default is 5."""


@dataclass(frozen=True, slots=True)
class ControlPlane:
    """`pids` are its processes by their names."""

    target: Target
    kubeconfig: Path
    pids: Mapping[str, int]


@contextmanager
def own(*, schedules: bool, controllers: str = "*") -> Iterator[ControlPlane]:
    options = ("--nodes=0", f"--port={free_port()}", *(() if schedules else ("--disable", "scheduler")))
    with running((*options, f"--controllers={controllers}")) as (cluster, _):
        pids = {part: cluster.pid_of(part) for part in ("apiserver", "controllers")}
        yield ControlPlane(cluster.target(), cluster.data_dir / "kubeconfig", pids)


@contextmanager
def own_server(*more_options: str) -> Iterator[ControlPlane]:
    """Only the API server."""
    options = (
        "--nodes=0",
        f"--port={free_port()}",
        "--disable=scheduler,controllers",
        f"--controllers=*,{','.join(f'-{name}' for name in _WRITE_STATUSES)}",
        f"--disable-admission-plugins={_NEED_CONTROLLERS}",
        *more_options,
    )
    with running(options) as (cluster, _):
        yield ControlPlane(
            cluster.target(), cluster.data_dir / "kubeconfig", {"apiserver": cluster.pid_of("apiserver")}
        )


def server_options(folder: Path) -> dict[str, object]:
    """The options of kube-apiserver for permissions and tokens. Their files are written into `folder`."""
    (folder / "sa.key").write_bytes(create_signing_key())
    (folder / "tokens.csv").write_text(f"{TOKEN},admin,1,system:masters\n")
    return {
        "authorization-mode": "RBAC",
        "service-cluster-ip-range": "10.96.0.0/16",
        "service-account-issuer": "https://kubernetes.default.svc",
        "service-account-key-file": folder / "sa.key",
        "service-account-signing-key-file": folder / "sa.key",
        "token-auth-file": folder / "tokens.csv",
    }


@contextmanager
def upstream(
    programs: Path,
    *,
    schedules: bool,
    controls: bool = True,
    admits: bool = False,
    controllers: str = "*",
    server_flags: Mapping[str, object] | None = None,
) -> Iterator[ControlPlane]:
    """`programs` is the folder of PROGRAMS. Client rate limits are lifted. `controls` starts the controllers.
    `admits` keeps the admission plugins that rely on them even without."""
    with tempfile.TemporaryDirectory(prefix="kajitori-upstream-") as temporary, ExitStack() as ends:
        folder, port = Path(temporary), free_port()
        store, url = f"http://127.0.0.1:{free_port()}", f"https://127.0.0.1:{port}"
        target = Target(url, TOKEN)
        kubeconfig = write_kubeconfig(folder, target)
        processes: dict[str, subprocess.Popen[bytes]] = {}

        def start(name: str, options: Mapping[str, object]) -> None:
            flags = [f"--{option}={value}" for option, value in options.items() if value is not None]
            command = [str(programs / name), *flags]
            with (folder / f"{name}.log").open("wb") as log:
                processes[name] = ends.enter_context(subprocess.Popen(command, stdout=log, stderr=log))
            ends.callback(processes[name].kill)

        def wait_for(path: str, holds: Callable[[bytes], bool]) -> None:
            until_s = time.monotonic() + STARTED_MAX_S
            while time.monotonic() < until_s:
                for name, process in processes.items():
                    if process.poll() is not None:
                        sys.exit(f"bench: {name} ended: {(folder / f'{name}.log').read_text()[-500:]}")
                with suppress(OSError):
                    if holds(uvloop.run(fetch(target, "GET", path))):
                        return
                time.sleep(0.5)
            sys.exit(f"bench: upstream's {path} was not there after {STARTED_MAX_S:g} s: is the machine too busy?")

        listening = {"listen-client-urls": store, "listen-peer-urls": f"http://127.0.0.1:{free_port()}"}
        start("etcd", {"data-dir": folder / "etcd", "advertise-client-urls": store, **listening})
        # Without a default route, the API server finds no address to advertise.
        address = {"bind-address": "127.0.0.1", "secure-port": port, "advertise-address": "192.0.2.1"}
        disabled = {} if controls or admits else {"disable-admission-plugins": _NEED_CONTROLLERS}
        options = {**server_options(folder), **disabled, **(server_flags or {})}
        start("kube-apiserver", {"etcd-servers": store, "cert-dir": folder, **address, **options})
        wait_for("/readyz", lambda response: response == b"ok")
        workers = {f"concurrent-{loop}-syncs": _WORKERS for loop in _LOOPS}
        if controls:
            start(
                "kube-controller-manager",
                {"kubeconfig": kubeconfig, "controllers": controllers, **_UNLIMITED, **workers},
            )
        if schedules:
            start("kube-scheduler", {"kubeconfig": kubeconfig, **_UNLIMITED})
        wait_for(
            f"/api/v1/namespaces/default{'/serviceaccounts/default' * controls}", lambda response: b'"uid"' in response
        )
        yield ControlPlane(target, kubeconfig, {name: process.pid for name, process in processes.items()})


def write_kubeconfig(folder: Path, target: Target) -> Path:
    path = folder / "kubeconfig"
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "bench", "cluster": {"server": target.access.server, "insecure-skip-tls-verify": True}}],
        "users": [{"name": "bench", "user": {"token": target.access.token}}],
        "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "bench"}}],
        "current-context": "bench",
    }
    path.write_bytes(orjson.dumps(document))
    return path
