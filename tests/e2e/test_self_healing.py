"""A named cluster heals by itself: UDP flows, restarts without an API server, and logs."""

import json
import os
import signal
import socket
import sys
from contextlib import suppress

import pytest

from tests.support.cluster.one_node import IMAGE, busybox_archive
from tools.harness.cluster import TIMEOUT, eventually
from tools.harness.named_cluster import named_cluster

pytestmark = pytest.mark.e2e

RESPOND = """\
import socket, sys
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(("", 9999))
while True:
    server.sendto(sys.argv[1].encode(), server.recvfrom(99)[1])
"""


def create(cluster, kind, name, spec):
    document = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": {"app": name[:3]}}, "spec": spec}
    cluster.kubectl("create", "--validate=false", "-f", "-", stdin=json.dumps(document))


def create_pod(cluster, name, command, host_path="/", **spec):
    main = {
        "name": "main",
        "image": IMAGE,
        "command": command,
        "volumeMounts": [{"name": "host", "mountPath": "/host"}],
    }
    volumes = [{"name": "host", "hostPath": {"path": str(host_path)}}]
    create(cluster, "Pod", name, {"terminationGracePeriodSeconds": 0, "containers": [main], "volumes": volumes, **spec})


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with named_cluster(tmp_path_factory.mktemp("clusters") / "healing") as found:
        found.up("--disable", "ingress", "--host-files")
        found.kajitori("image", "load", str(busybox_archive()))
        yield found


def test_a_udp_flow_follows_its_service_when_an_endpoint_has_gone(cluster):
    def start(name):
        create_pod(cluster, name, ["chroot", "/host", sys.executable, "-c", RESPOND, name])

    def ask():
        with suppress(OSError):
            client.send(b"hello")
            return client.recv(99).decode()

    create(cluster, "Service", "udp", {"selector": {"app": "udp"}, "ports": [{"port": 9999, "protocol": "UDP"}]})
    address = cluster.kubectl("get", "service", "udp", "-o", "jsonpath={.spec.clusterIP}")
    with cluster.network():
        client = socket.socket(type=socket.SOCK_DGRAM)
    with client:
        # One socket is one flow, whose entry in conntrack never expires while the client goes on sending.
        client.settimeout(0.5)
        client.connect((address, 9999))
        assert ask() is None
        start("udp-1")
        eventually(lambda: ask() == "udp-1", "a response of the first endpoint")
        start("udp-2")
        cluster.kubectl("wait", "--for=condition=Ready", "pod/udp-2", TIMEOUT)
        cluster.kubectl("delete", "pod", "udp-1", "--wait=false")
        eventually(lambda: ask() == "udp-2", "a response of the remaining endpoint")
        cluster.kubectl("delete", "pod", "udp-2", "--wait=false")
        eventually(lambda: ask() is None, "no response without endpoints")
        start("udp-3")
        eventually(lambda: ask() == "udp-3", "a response of a new endpoint")


def test_a_crashed_container_restarts_while_the_api_server_hangs(cluster, tmp_path):
    script = "echo start >>/host/runs; until rm /host/crash 2>/dev/null; do sleep 1; done; exit 1"
    create_pod(cluster, "web", ["sh", "-c", script], tmp_path)
    eventually((tmp_path / "runs").exists, "the first run")
    os.kill(pid := cluster.component_pid("apiserver"), signal.SIGSTOP)
    try:
        (tmp_path / "crash").touch()
        eventually(lambda: (tmp_path / "runs").read_text().count("start") == 2, "the second run")
    finally:
        os.kill(pid, signal.SIGCONT)


def test_the_log_of_a_finished_pod_outlasts_down_and_up(cluster):
    create_pod(cluster, "report", ["echo", "result"], restartPolicy="Never")
    cluster.kubectl("wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/report", TIMEOUT)
    cluster.down()
    cluster.up()
    assert cluster.kubectl("logs", "report") == "result\n"
