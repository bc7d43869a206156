"""Further nodes pull images through a DNS server, a registry, a mirror and a proxy on the host's loopback."""

import json
import os
import subprocess
from pathlib import Path

import pytest

from tests.support.cluster.one_node import busybox_archive
from tests.support.cluster.own_namespace import obj
from tools.harness.cluster import ROOT, TIMEOUT, eventually
from tools.harness.machines import laboratory

pytestmark = [pytest.mark.e2e, pytest.mark.machines, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]

IMAGES = {
    "by-name": "registry.test:5000/a:1",
    "loopback": "localhost:5001/b:1",
    "mirrored": "mirrored.test:1/c:1",
    "proxied": "proxied.test:1/d:1",
}
SETTINGS = """
echo nameserver 127.0.0.53 > /etc/resolv.conf
mkdir -p /etc/containerd && mount -t tmpfs none /etc/containerd && cd /etc/containerd
mkdir -p certs.d/registry.test:5000 certs.d/mirrored.test:1 certs.d/proxied.test:1
echo '[host."http://registry.test:5000"]' > certs.d/registry.test:5000/hosts.toml
echo '[host."http://localhost:5002"]' > certs.d/mirrored.test:1/hosts.toml
echo '[host."http://proxied.test:1"]' > certs.d/proxied.test:1/hosts.toml
"""


def pod(name: str, image: str) -> dict:
    container = {"name": "main", "image": image, "imagePullPolicy": "Always", "command": ["sleep", "1000"]}
    return obj("Pod", name, spec={"nodeName": "node-2", "containers": [container]})


def test_a_further_node_pulls_through_servers_on_the_hosts_loopback(tmp_path: Path) -> None:
    with laboratory(tmp_path / f"loopback-{os.getpid()}", a=1) as machines:
        machine = machines["a1"]
        machine.run("sh", "-ec", SETTINGS)
        endpoints = (f"{machine.address}:5000", "127.0.0.1:5001", "127.0.0.1:5002", "127.0.0.1:3128")
        arguments = (str(ROOT / "tools/harness/registry.py"), str(busybox_archive()), "127.0.0.53:53", machine.address)
        with subprocess.Popen(machine.command("python", *arguments, *endpoints), stdout=subprocess.PIPE) as servers:
            try:
                assert servers.stdout.readline()
                proxy = ("http_proxy=http://127.0.0.1:3128", "no_proxy=registry.test,mirrored.test")
                machine.run("env", *proxy, "kajitori", "up", "--detach", "--wait", "--nodes=2")
                pods = [*(pod(*each) for each in IMAGES.items()), pod("nobody", "localhost:5003/e:1")]
                machine.kubectl(
                    "apply", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": pods})
                )
                machine.kubectl("wait", "--for=condition=Ready", "pod", *IMAGES, TIMEOUT)
                eventually(lambda: "5003: connect" in machine.kubectl("get", "events"), "the runtime's own error")
                listening = ("ip", "netns", "exec", "kajitori-node-2", "ss", "-Hltun", "sport lt 5004 and src 127/8")
                eventually(lambda: not machine.run(*listening).stdout, "no listener after the pulls")
            finally:
                machine.kill()
