"""How long a client's writes stall when the API server that it uses dies.

Three servers and a worker stand in a laboratory of their own on this machine (`tools/harness/machines.py`). The client
writes on the worker, through the switch there. Then clients on the router use the virtual IP while its holder fails.
"""

import json
import statistics
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import pairwise
from typing import TYPE_CHECKING

from tools.benchmarks.lib.ha_cluster import SERVERS, several_servers
from tools.harness.cluster import ROOT
from tools.harness.measured_cluster import Measurement, administrator_token

if TYPE_CHECKING:
    from tools.harness.machines import Laboratory, Machine

WATCHED_S, SETTLED_S = 12.0, 4.0
READY_S = 120
VIRTUAL_IP = "192.168.10.100"
_DATA, _KUBECONFIG = "/var/lib/kajitori", "/root/failover.kubeconfig"


@dataclass(frozen=True, slots=True)
class Fault:
    name: str
    begin: Callable[[Machine], object]
    end: Callable[[Machine], object]
    goal_s: float


def _signal(name: str) -> Callable[[Machine], object]:
    """Sends a signal to a machine's API server."""

    def send(machine: Machine) -> None:
        state = json.loads(machine.run("cat", f"{_DATA}/parts/apiserver.json").stdout)
        machine.run("kill", f"-{name}", str(state["pid"]))

    return send


FAULTS = (
    Fault("its process is killed", _signal("KILL"), lambda _: None, 2.0),
    Fault("its process is frozen", _signal("STOP"), _signal("CONT"), 4.0),
    Fault("its machine is partitioned", lambda machine: machine.unplug(), lambda machine: machine.plug(), 4.0),
)


def _power_on(machine: Machine) -> None:
    machine.boot()
    machine.kajitori("up", "--detach", "--wait")


HOLDER_FAULTS = (
    Fault("API server is frozen", _signal("STOP"), _signal("CONT"), 5.0),
    Fault("machine is killed", lambda machine: machine.kill(), _power_on, 5.0),
    Fault("machine is frozen", lambda machine: machine.freeze(), lambda machine: machine.thaw(), 5.0),
    Fault("machine is partitioned", lambda machine: machine.unplug(), lambda machine: machine.plug(), 5.0),
)
_OUTSIDE = {
    "writes": ("PATCH", f"https://{VIRTUAL_IP}:6443/api/v1/namespaces/default/configmaps/outside", "200"),
    "Ingress": ("GET", f"http://{VIRTUAL_IP}/", "404"),
}


@dataclass(slots=True)
class Responses:
    """The times at which the client's writes were acknowledged."""

    times_s: list[float] = field(default_factory=list)

    def follow(self, process: subprocess.Popen[str]) -> None:
        assert process.stdout is not None
        with suppress(ValueError):  # the pipe is closed at the end
            for line in process.stdout:
                self.times_s.append(float(line))

    def longest_s(self, since: int) -> float:
        """A stall that has not ended counts until now."""
        times_s = (*self.times_s[since:], time.monotonic())
        return max((after - before for before, after in pairwise(times_s)), default=float("inf"))


def measure_failover(rounds: int) -> Iterator[Measurement]:
    with several_servers(workers=1, options=("--virtual-ip", VIRTUAL_IP)) as lab:
        yield from measure(lab, rounds)
        yield from measure_virtual_ip(lab, rounds)


def measure_virtual_ip(lab: Laboratory, rounds: int) -> Iterator[Measurement]:
    _settle(lab)
    token = administrator_token(lab["a1"].kubectl)
    lab["a1"].kubectl("create", "configmap", "outside")
    with ExitStack() as stack:
        clients = {name: stack.enter_context(_outside_client(lab, token, *words)) for name, words in _OUTSIDE.items()}
        for fault in HOLDER_FAULTS:
            stalls = [_fail_holder(lab, fault, clients) for _ in range(rounds)]
            for name in clients:
                longest_s = max(each[name] for each in stalls)
                yield Measurement(f"virtual IP, {name}: {fault.name} (max)", longest_s, "s", fault.goal_s)


def _fail_holder(lab: Laboratory, fault: Fault, clients: dict[str, Responses]) -> dict[str, float]:
    _settle(lab)
    [holder] = (lab[name] for name in SERVERS if f"{VIRTUAL_IP}/" in lab[name].run("ip", "address").stdout)
    since = {name: len(each.times_s) - 1 for name, each in clients.items()}
    fault.begin(holder)
    threading.Event().wait(WATCHED_S)
    stalls = {name: each.longest_s(since[name]) for name, each in clients.items()}
    fault.end(holder)
    return stalls


@contextmanager
def _outside_client(lab: Laboratory, token: str, *request: str) -> Iterator[Responses]:
    in_router = ("nsenter", f"--net=/proc/{lab.router}/ns/net")
    command = (*in_router, sys.executable, "-m", "tools.benchmarks.apiserver.outside_client", *request)
    responses = Responses()
    with subprocess.Popen(command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        assert client.stdin is not None
        client.stdin.write(token)
        client.stdin.close()
        threading.Thread(target=responses.follow, args=(client,), daemon=True).start()
        try:
            yield responses
        finally:
            client.kill()


def measure(lab: Laboratory, rounds: int) -> Iterator[Measurement]:
    """Metrics of a laboratory whose machines a1, a2 and a3 are servers, and a4 is a worker."""
    worker = lab["a4"]
    worker.run("tee", _KUBECONFIG, stdin=lab["a1"].run("cat", f"{_DATA}/kubeconfig").stdout)
    command = worker.command(
        "env", f"PYTHONPATH={ROOT}", "python", "-m", "tools.benchmarks.apiserver.failover_client", _KUBECONFIG
    )
    responses, pause = Responses(), threading.Event()
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as client:
        threading.Thread(target=responses.follow, args=(client,), daemon=True).start()
        try:
            for fault in FAULTS:
                stops = []
                for _ in range(rounds):
                    _settle(lab)
                    server = lab.machines[_used(worker)]
                    since = len(responses.times_s)
                    fault.begin(server)
                    pause.wait(WATCHED_S)
                    stops.append(responses.longest_s(since - 1))
                    fault.end(server)
                yield Measurement(f"writes stall when {fault.name} (p50)", statistics.median(stops), "s", fault.goal_s)
                yield Measurement(f"writes stall when {fault.name} (max)", max(stops), "s", fault.goal_s)
        finally:
            client.kill()


def _used(worker: Machine) -> str:
    """The machine of the server that most of the worker's connections reach."""
    lines = worker.run("ss", "-tnH", "state", "established", "dport", "=", ":6443").stdout.splitlines()
    [(address, _)] = Counter(line.split()[3].rpartition(":")[0] for line in lines).most_common(1)
    return f"a{int(address.rpartition('.')[2]) - 10}"


def _settle(lab: Laboratory) -> None:
    """Wait until all servers are ready, and the clients have had time to settle."""
    from tools.harness.cluster import eventually

    def ready(name: str) -> bool:
        ask = ("--server", "https://127.0.0.1:6443", "get", "--raw", "/readyz")
        return "ok" in lab[name].kubectl(*ask, check=False)

    for name in SERVERS:
        eventually(partial(ready, name), f"the API server of {name}", READY_S)
    threading.Event().wait(SETTLED_S)
