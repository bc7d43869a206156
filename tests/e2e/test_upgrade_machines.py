"""Three servers and two workers, on two links, take up a new version one after the other, while a web
application and cluster DNS are asked at every machine without a pause.
"""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from kajitori import __version__
from kajitori.network.layout import tunnel_address
from tests.e2e.test_servers import Writer, go_on, turns
from tests.support.cluster import small_web, steady_reader, steady_resolver
from tests.support.cluster.one_node import busybox_archive
from tests.support.cluster.own_namespace import obj
from tests.support.cluster.releases import PREVIOUS_RELEASE, Release, containers, versions
from tests.support.network.ingress_nodes import SYSTEM
from tools.benchmarks.against import export_source
from tools.harness.cluster import HOST, TIMEOUT, eventually, took
from tools.harness.machines import Laboratory, Machine, laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines, pytest.mark.skipif(os.geteuid() != 0, reason="machines need root")]

READER = Path(steady_reader.__file__)
SERVERS, WORKERS = ("a1", "a2", "b1"), ("a3", "b2")


def release_before(version: str) -> str:
    """Servers may only be one release apart."""
    major, minor, *_ = map(int, version.split("."))
    return f"{major}.{minor - 1}.0" if minor else f"{major - 1}.99.0"


class Readers:
    """`steady_reader.py` on the router, as somebody outside the cluster."""

    def __init__(self, machines: Laboratory) -> None:
        addresses = [machine.address for machine in machines.machines.values()]
        self._process = subprocess.Popen(
            (
                *("nsenter", f"--net=/proc/{machines.router}/ns/net"),
                *(sys.executable, os.fspath(READER), HOST, "/whoami", *addresses),
            ),
            # At the usual rate, the requests to five machines would leave a restart little of two cores.
            env=os.environ | {"STEADY_PAUSE_S": "0.2"},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )

    def stop(self) -> tuple[dict[str, int], dict[str, list[str]]]:
        """The number of responses from each machine, and what was lost."""
        found = json.loads(self._process.communicate()[0])
        took(found["slowest_s"], "the slowest answer during the upgrade", 5)
        return found["served"], found["lost"]


@pytest.fixture
def before() -> Iterator[Release]:
    with export_source(PREVIOUS_RELEASE) as source:
        yield Release(source, "", str(source))


@pytest.fixture
def machines(tmp_path: Path, before: Release) -> Iterator[Laboratory]:
    """A cluster of the previous release, with a web application."""
    with laboratory(tmp_path / f"upgrade-{os.getpid()}", a=3, b=2) as found:
        first = found["a1"]
        before.run(first, "up", "--store", "etcd", "--detach", "--wait")
        for name in (*SERVERS[1:], *WORKERS):
            line = before.run(
                first, "token", "create", *(("--control-plane",) if name in SERVERS else ())
            ).stdout.split()
            before.run(found[name], *line[1:], "--detach", "--wait")
        small_web.deploy(first, replicas=3)  # loads its image into the first machine alone
        yield found


def responds(machines: Laboratory, machine: Machine) -> bool:
    url = f"http://{machine.address}/whoami"
    machines.inside("curl", "-sf", "--max-time", "30", "-H", f"Host: {HOST}", url)
    return True


def admit(server: Machine, *peers: dict) -> None:
    """Isolate the application from all but its own pods and these peers."""
    spec = {"podSelector": {}, "ingress": [{"from": [{"podSelector": {}}, *peers]}]}
    policy = obj("NetworkPolicy", "ingress", "networking.k8s.io/v1", spec=spec)
    server.kubectl("apply", "-f", "-", stdin=json.dumps(policy))


def start_resolver(machine: Machine) -> subprocess.Popen[str]:
    command = machine.command("python", steady_resolver.__file__)
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


@contextmanager
def steady_traffic(machines: Laboratory) -> Iterator[None]:
    """Asserts that no request, DNS query or container is lost, under a policy that admits the machines' addresses."""
    first, every = machines["a1"], machines.machines.values()
    tunnels = map(tunnel_address, first.kubectl("get", "nodes", "-o", "jsonpath={..spec.podCIDR}").split())
    addresses = (f"{machine.address}/32" for machine in every)
    admit(first, *({"ipBlock": {"cidr": cidr}} for cidr in (*addresses, *tunnels)))
    for machine in every:
        eventually(lambda machine=machine: responds(machines, machine), f"the application at {machine.name}")
    before = containers(first)
    resolvers = {machine.name: start_resolver(machine) for machine in every}
    readers = Readers(machines)
    try:
        yield
    finally:
        queries = {name: json.loads(each.communicate()[0]) for name, each in resolvers.items()}
        served, lost = readers.stop()
    sys.stdout.write(f"requests: {served}\nDNS queries: {queries}\n")
    assert not lost
    assert min(served.values()) > 20
    assert all(each["served"] > 20 and not each["lost"] for each in queries.values())
    assert containers(first) == before


def test_every_machine_is_upgraded_and_no_request_is_lost(machines: Laboratory) -> None:
    first = machines["a1"]
    acknowledged = set[str]()
    with steady_traffic(machines):
        for name, other in zip(SERVERS, (*SERVERS[1:], SERVERS[0]), strict=True):
            writer = Writer(machines[other])
            try:
                go_on([writer], 1)
                machines[name].kajitori("restart")
            finally:
                writer.stop()
            acknowledged.update(writer.acknowledged)
        for name in WORKERS:
            machines[name].kajitori("restart")
        first.kubectl("wait", "--for=condition=Ready", "nodes", "--all", TIMEOUT)
        assert versions(first) == dict.fromkeys(("node-1", "a2", "b1", "a3", "b2"), __version__)
    stored = turns(first)
    assert {stored[label] for label in acknowledged} == {1}


def test_mixed_versions_reach_a_single_pod_in_both_directions(tmp_path: Path, before: Release) -> None:
    """The pod's machine is the second of three, so that no other replica hides a blocked path."""
    with laboratory(tmp_path / f"mixed-{os.getpid()}", a=2, b=1) as machines:
        first = machines["a1"]
        # On a busy host, a restart can outlast the grace period, and the only pod would lose its endpoint.
        before.run(first, "up", "--node-monitor-grace-period=10m", "--detach", "--wait")
        for name in ("a2", "b1"):
            before.run(machines[name], *before.run(first, "token", "create").stdout.split()[1:], "--detach", "--wait")
        before.run(machines["a2"], "image", "load", str(busybox_archive()))
        small_web.deploy(first, nodeName="a2")
        with steady_traffic(machines):
            for machine in machines.machines.values():
                machine.kajitori("restart")
        admit(first, SYSTEM)
        assert all(responds(machines, machine) for machine in machines.machines.values())
