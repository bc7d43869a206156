"""`down` leaves nothing active on the machine, and `up` clears what a crashed or older cluster has left."""

import json
import os
from collections.abc import Iterator

import pytest

from tests.support.cluster.leftovers import NOTHING, traces_on
from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import obj
from tools.harness.cluster import TIMEOUT, eventually
from tools.harness.machines import Machine, laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]

DOWN_OF_EARLIER_RELEASES = """
import asyncio, sys
from pathlib import Path
from kajitori.app.commands.down import stop_supervisor
from kajitori.cluster.nodes.configurations import envoy, kubelet_config
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
from kajitori.kit.clock import SystemClock
from kajitori.kubelet.node.purge import halt_node

layout, clock = Layout(Path(sys.argv[1])), SystemClock()
record = require_record(layout)
stop_supervisor(layout, record)
for node in record.node_names:
    kubelet = kubelet_config(layout, record, node)
    asyncio.run(envoy(layout, record, node, clock).stop())
    asyncio.run(halt_node(kubelet.containerd, kubelet.cgroup, clock))
"""
SERVE = "echo $0 >> /kept/name; trap 'echo $0 >> /kept/stops; exit' TERM; httpd -f -p 8080 -h /kept & wait"


class Site:
    """A cluster with a web server on each node. Its page has the cluster's name once for each start."""

    def __init__(self, machine: Machine, name: str, nodes: int = 1) -> None:
        self.machine, self.name, self.root = machine, name, f"/var/lib/kajitori/{name}"
        self._nodes = [f"node-{number + 1}" for number in range(nodes)]

    def kajitori(self, *words: str, stdin: str | None = None) -> str:
        done = self.machine.run("env", f"KAJITORI_DATA_DIR={self.root}", "kajitori", *words, stdin=stdin)
        return done.stdout + done.stderr

    def up(self) -> str:
        return self.kajitori("up", "--detach", "--wait", f"--nodes={len(self._nodes)}")

    def create(self) -> str:
        printed = self.up()
        self.kajitori("image", "load", str(busybox_archive()))
        container = {
            "name": "main",
            "image": IMAGE,
            "command": ["sh", "-c", SERVE, self.name],
            "ports": [{"containerPort": 8080, "hostPort": 8099}],
            "readinessProbe": {"httpGet": {"path": "/name", "port": 8080}, "periodSeconds": 1},
            "volumeMounts": [{"name": "kept", "mountPath": "/kept"}],
        }
        spec = {"containers": [container], "volumes": [{"name": "kept", "emptyDir": {}}]}
        shaped = {"kubernetes.io/egress-bandwidth": "100M"} if can_shape(self.machine) else {}
        pods = [obj("Pod", node, spec=spec | {"nodeName": node}) for node in self._nodes]
        pods[0]["metadata"]["annotations"] = shaped
        self.kajitori(
            "kubectl", "apply", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": pods})
        )
        self.kajitori("kubectl", "wait", "--for=condition=Ready", "pod", "--all", TIMEOUT)
        return printed

    def serves(self, starts: int) -> None:
        def page() -> list[str]:
            return self.machine.run("curl", "-sm5", f"{self.machine.address}:8099/name", check=False).stdout.split()

        eventually(lambda: page() == [self.name] * starts, f"the page of {self.name} after {starts} start(s)")

    def graceful_stops(self) -> int:
        return self.machine.run("curl", "-sm5", f"{self.machine.address}:8099/stops").stdout.split().count(self.name)

    def crash(self) -> None:
        self.machine.run("sh", "-c", f"kill -9 $(cat {self.root}/supervisor.pid); flock {self.root}/lock true")


def can_shape(machine: Machine) -> bool:
    """Whether the kernel has the device that the bandwidth plugin adds for a pod."""
    return machine.run("unshare", "--net", "ip", "link", "add", "probe", "type", "ifb", check=False).returncode == 0


@pytest.fixture
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    with laboratory(tmp_path_factory.mktemp("machines") / f"leftovers-{os.getpid()}", a=1) as machines:
        yield machines["a1"]


def test_down_leaves_nothing_active_and_keeps_the_data(machine: Machine) -> None:
    state = ("sh", "-c", "sysctl net.ipv4.ip_forward; ip -br link | cut -d' ' -f1; ip route; nft list ruleset")
    before, site = machine.run(*state).stdout, Site(machine, "first", nodes=2)
    site.create()
    site.serves(starts=1)
    assert all(traces_on(machine, site.root).values())
    site.kajitori("down")
    assert traces_on(machine, site.root) == NOTHING
    assert machine.run(*state).stdout == before
    site.up()
    site.serves(starts=2)
    assert site.graceful_stops() == 1
    machine.run("rm", "-rf", site.root, check=False)
    machine.run("touch", f"{site.root}/store.revision")  # as the API server's next write does
    site.kajitori("down", "--grace-period=0")
    assert traces_on(machine, site.root) == NOTHING


@pytest.mark.core
def test_up_clears_what_an_older_or_crashed_cluster_has_left(machine: Machine) -> None:
    older, crashed = Site(machine, "older"), Site(machine, "crashed")
    older.create()
    machine.run("python", "-c", DOWN_OF_EARLIER_RELEASES, older.root)
    assert traces_on(machine)["namespaces"]
    assert f"the cluster in {older.root} left" in crashed.create()
    crashed.serves(starts=1)

    crashed.crash()
    older.kajitori("down", "--grace-period=0")
    crashed.serves(starts=1)

    assert f"the cluster in {crashed.root} left" in older.up()
    older.serves(starts=2)
    older.kajitori("down", "--grace-period=0")
    assert traces_on(machine, older.root, crashed.root) == NOTHING
