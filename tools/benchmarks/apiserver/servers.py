"""Three API servers over the cluster's etcd, and beside them three of upstream's over the same etcd.

Three machines stand in a laboratory of their own on this one, each with a member of etcd. The client stands in the
laboratory's router and divides its connections equally among the servers. Both kinds of servers run all the time, and
are measured in turns.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from tools.benchmarks.apiserver.servers_client import Side
from tools.benchmarks.lib.ha_cluster import several_servers
from tools.harness.cluster import ROOT
from tools.harness.control_planes import STARTED_MAX_S, TOKEN, server_options
from tools.harness.measured_cluster import administrator_token

if TYPE_CHECKING:
    from tools.harness.machines import Machine

UPSTREAM_PORT = 6500
_FOR_JOINING = (
    "node-ipam-controller",
    "bootstrap-signer-controller",
    "certificatesigningrequest-approving-controller",
    "certificatesigningrequest-signing-controller",
)
_PKI = "/var/lib/kajitori/pki"


def measure_servers(upstream: Path | None, client_go: Path | None, load: Mapping[str, float]) -> Iterator[str]:
    """Lines of a table, with medians of some rounds. `upstream` is the folder of kube-apiserver.

    `load` has the options `rounds`, `connections`, `seconds` and `pods`.
    """
    # Nothing may act on the pods that client-go creates, because nothing does on upstream's side.
    options = ("--disable=scheduler", f"--controllers={','.join(_FOR_JOINING)}") if client_go else ()
    with several_servers(options=options) as lab, ExitStack() as programs:
        machines = list(lab.machines.values())
        urls = [f"https://{machine.address}:6443" for machine in machines]
        token = administrator_token(machines[0].kubectl)
        sides = [Side("Kajitori", urls, token, [_pid_of(machine, "kajitori apiserver") for machine in machines])]
        if upstream is not None:
            sides.append(programs.enter_context(_upstream(upstream / "kube-apiserver", machines)))
        etcd = [_pid_of(machine, "etcd --client-cert-auth") for machine in machines]
        task = {
            "sides": [asdict(side) for side in sides],
            "etcd": etcd,
            "client_go": str(client_go.resolve()) if client_go else "",
            **load,
        }
        client = (
            "nsenter",
            f"--net=/proc/{lab.router}/ns/net",
            sys.executable,
            "-m",
            "tools.benchmarks.apiserver.servers_client",
        )
        with subprocess.Popen(client, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdin is not None and process.stdout is not None
            process.stdin.write(json.dumps(task))
            process.stdin.close()
            yield from (line.rstrip("\n") for line in process.stdout)
        if process.returncode:
            sys.exit("bench: the client of the servers failed (its own message stands above)")


def _pid_of(machine: Machine, words: str) -> int:
    """The pid, as this machine sees it, of the process there whose command has these words."""
    own = Path(f"/proc/{machine.pid}/ns/pid").readlink()
    for process in Path("/proc").glob("[0-9]*"):
        try:
            command = (process / "cmdline").read_bytes().replace(b"\0", b" ").decode()
            if words in command and (process / "ns/pid").readlink() == own:
                return int(process.name)
        except OSError:
            continue  # it has ended
    sys.exit(f"bench: no process `{words}` runs on {machine.name}")


@contextmanager
def _upstream(program: Path, machines: Sequence[Machine]) -> Iterator[Side]:
    """One of upstream's API servers on each machine, over the etcd there."""
    with tempfile.TemporaryDirectory(prefix="kajitori-upstream-") as folder, ExitStack() as ends:
        permissions = server_options(Path(folder))
        processes, pids = [], list[int]()
        for machine in machines:
            with Path(folder, f"{machine.name}.log").open("wb") as log:
                command = machine.command(str(program), *_options(machine, Path(folder), permissions))
                processes.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        for machine, process in zip(machines, processes, strict=True):
            _wait_until_ready(machine, process, Path(folder))
            ends.callback(process.wait)
            pids.append(_pid_of(machine, f"{program} "))
            ends.callback(os.kill, pids[-1], signal.SIGKILL)
        urls = [f"https://{machine.address}:{UPSTREAM_PORT}" for machine in machines]
        yield Side("upstream", urls, TOKEN, pids)


def _options(machine: Machine, folder: Path, permissions: Mapping[str, object]) -> Iterator[str]:
    options = {
        "etcd-servers": "https://127.0.0.1:2379",
        "etcd-cafile": f"{_PKI}/etcd/ca.crt",
        "etcd-certfile": f"{_PKI}/apiserver-etcd-client.crt",
        "etcd-keyfile": f"{_PKI}/apiserver-etcd-client.key",
        "secure-port": UPSTREAM_PORT,
        "advertise-address": machine.address,
        "cert-dir": folder / machine.name,
        **permissions,
    }
    return (f"--{name}={value}" for name, value in options.items())


def _wait_until_ready(machine: Machine, process: subprocess.Popen[bytes], folder: Path) -> None:
    from tools.harness.cluster import eventually

    def ready() -> bool:
        if process.poll() is not None:
            sys.exit(f"bench: kube-apiserver ended: {Path(folder, f'{machine.name}.log').read_text()[-500:]}")
        ask = ("curl", "-sk", "-H", f"Authorization: Bearer {TOKEN}")
        return machine.run(*ask, f"https://127.0.0.1:{UPSTREAM_PORT}/readyz", check=False).stdout == "ok"

    eventually(ready, f"upstream's API server on {machine.name}", STARTED_MAX_S)
