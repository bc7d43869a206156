"""Machines with several interfaces, behind NAT and firewalls, in a VPN, and on external etcd."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.support.cluster.one_node import IMAGE, busybox_archive
from tests.support.cluster.own_namespace import obj
from tools.harness.cluster import TIMEOUT, eventually
from tools.harness.machines import Laboratory, Machine

pytestmark = [pytest.mark.e2e, pytest.mark.machines]

START = ("--disable", "dns,ingress", "--detach", "--wait")
NAT = """table ip home {
    chain out { type nat hook postrouting priority 100; iifname link-b oifname link-a masquerade; }
    chain back { type filter hook forward priority 0; oifname link-b ct state new reject; }
}"""


def join_command(server: Machine, *options: str) -> list[str]:
    return [*server.kajitori("token", "create", *options).split(), *START]


def rejection(machine: Machine, command: list[str]) -> str:
    done = machine.run(*command, check=False)
    assert done.returncode
    assert not machine.run("ls", "-A", "/var/lib/kajitori").stdout
    return done.stderr


def run_pod(server: Machine, node: str) -> str:
    """A web server with the node's name and a claim. Returns its URL."""
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "8Mi"}}}
    script = "echo started >> /data/index.html; exec httpd -f -h /data"
    mounts = [{"name": "data", "mountPath": "/data"}]
    pod = {
        "nodeSelector": {"kubernetes.io/hostname": node},
        "tolerations": [{"operator": "Exists"}],
        "terminationGracePeriodSeconds": 0,
        "containers": [{"name": "main", "image": IMAGE, "command": ["sh", "-c", script], "volumeMounts": mounts}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": node}}],
    }
    for each in (obj("PersistentVolumeClaim", node, spec=claim), obj("Pod", node, spec=pod)):
        server.kubectl("create", "--validate=false", "-f", "-", stdin=json.dumps(each))
    server.kubectl("wait", "--for=condition=Ready", f"pod/{node}", TIMEOUT)
    return "http://" + server.kubectl("get", "pod", node, "-o", "jsonpath={.status.podIP}")


def await_page(server: Machine, pod: str, url: str, text: str = "started\n") -> None:
    fetch = ("exec", pod, "--", "timeout", "10", "wget", "-qO-", url)
    eventually(lambda: server.kubectl(*fetch, check=False) == text, f"{url} from {pod}")


def connect_with_wireguard(machines: list[Machine]) -> None:
    """They get 10.7.0.1 and so on. Only those on link a can be contacted."""
    keys = [each.run("sh", "-c", "wg genkey | tee /run/key | wg pubkey").stdout.strip() for each in machines]
    for number, machine in enumerate(machines, 1):
        script = ["$(command -v wireguard-go || command -v wireguard) wg0 >/dev/null 2>&1"]
        script.append("wg set wg0 private-key /run/key listen-port 51820")
        for other, (peer, key) in enumerate(zip(machines, keys, strict=True), 1):
            endpoint = f"endpoint {peer.address}:51820 persistent-keepalive 5" if peer.link == "a" else ""
            if peer is not machine:
                script.append(f"wg set wg0 peer {key} allowed-ips 10.7.0.{other}/32 {endpoint}")
        script += [f"ip address add 10.7.0.{number}/24 dev wg0", "ip link set wg0 mtu 1280 up"]
        machine.run("sh", "-ec", "\n".join(script))


@contextmanager
def capture(lab: Laboratory, file: Path) -> Iterator[None]:
    """All IPv4 packets that the router's ports receive, a line each."""
    tcpdump = ("tcpdump", "-i", "any", "-Q", "in", "-nql", "--immediate-mode", "-s", "96", "ip and not igmp")
    command = ("nsenter", f"--net=/proc/{lab.router}/ns/net", *tcpdump)
    with file.open("w") as out, subprocess.Popen(command, stdout=out, stderr=subprocess.PIPE, text=True) as process:
        try:
            assert process.stderr and any("listening" in line for line in process.stderr)
            yield
        finally:
            process.terminate()


def test_nothing_leaves_the_vpn(lab: Laboratory, tmp_path: Path) -> None:
    first, second, worker = lab["a1"], lab["a2"], lab["b1"]
    lab.inside("nft", NAT)
    connect_with_wireguard([first, second, worker])
    first.kajitori("up", "--store", "etcd", *START)
    assert "behind NAT" in rejection(worker, join_command(first))
    first.kajitori("restart", "--node-ip", "wg0")
    with capture(lab, tmp_path / "packets"):
        second.run(*join_command(first, "--control-plane"), "--node-ip", "10.7.0.0/24")
        worker.run(*join_command(second), "--node-ip", "wg0")
        first.kajitori("image", "load", str(busybox_archive()))
        near, far = run_pod(first, "node-1"), run_pod(first, "b1")
        await_page(second, "node-1", far)
        await_page(second, "b1", near)
        worker.run("curl", "-fsS", "-m", "20", near)
        worker.run("ip", "link", "set", "wg0", "down")
        assert worker.run("curl", "-m", "10", near, check=False).returncode
    packets = (tmp_path / "packets").read_text().strip().splitlines()
    assert len(packets) > 1000
    # containerd looks up the image's registry at the router.
    assert [each for each in packets if not any(text in each for text in ("51820", ".1.53:"))] == []


def test_join_names_faults_and_takes_the_options_of_up(lab: Laboratory) -> None:
    server, worker = lab["a1"], lab["a2"]
    for machine in (server, worker):
        machine.add_uplink()
    server.kajitori("up", *START)
    command = join_command(server)
    assert "duplicate address" in rejection(worker, command)
    command[2] = f"{server.address}:6443"
    assert "different networks" in rejection(worker, [*command, "--node-ip", "eth0"])
    lab.inside("nft", "table ip wall { chain c { type filter hook forward priority 0; tcp dport 10250 drop; }; }")
    assert "allow TCP 10250" in rejection(worker, command)
    lab.inside("nft", "delete table ip wall")

    data = ("--data-dir", "/var/lib/etcd/large")
    options = ("--node-label", "disk=large", "--node-taint", "db=only:NoSchedule", "--backup-volumes")
    worker.run(*command, *data, *options, "--backup-interval", "0")
    node = json.loads(server.kubectl("get", "node", "a2", "-o", "json"))
    assert node["metadata"]["labels"]["disk"] == "large"
    assert {"key": "db", "value": "only", "effect": "NoSchedule"} in node["spec"]["taints"]
    eventually(lambda: join_command(server)[2] == command[2], "the server follows its worker")
    server.kajitori("image", "load", str(busybox_archive()))
    url = run_pod(server, "a2")
    assert server.kubectl("get", "pv", "-o", "jsonpath={..local.path}").startswith(f"{data[1]}/volumes/")
    assert "no backup of claim default/a2" in server.kajitori("status")

    worker.kajitori("restart", *data, "--backup-interval", "1", "--registry-mirror", "images.test=http://127.0.0.1:9")
    server.kubectl("run", "pulled", "--image=images.test/none", '--overrides={"spec": {"nodeName": "a2"}}')
    search = ("grep", "-rs", "--include=hosts.toml", "127.0.0.1:9", f"{data[1]}/nodes", "/run/kajitori")
    eventually(lambda: worker.run(*search, check=False).stdout, "the next pull has the new mirror")
    eventually(lambda: "saved-volumes" in server.kubectl("get", "node/a2", "-o", "json"), "a scheduled backup", 240)
    assert "1 of 1 claims have a backup" in server.kajitori("status")
    await_page(server, "a2", url)


def test_servers_on_external_etcd_have_real_nodes(lab: Laboratory) -> None:
    first, second, worker, etcd = (lab[f"a{number}"] for number in range(1, 5))
    url = f"http://{etcd.address}:2379"
    options = f"--data-dir /var/lib/etcd/data --listen-client-urls {url} --advertise-client-urls {url}"
    etcd.run("sh", "-c", f"setsid -f etcd {options} >/dev/null 2>&1")
    first.kajitori("up", "--store", f"etcd://{etcd.address}:2379", *START)
    second.run(*join_command(first, "--control-plane"), "--node-label", "node-role.kubernetes.io/edge=")
    worker.run(*join_command(first))
    assert second.kubectl("get", "nodes", "-l", "node-role.kubernetes.io/edge", "-o", "name") == "node/a2\n"
    second.kajitori("image", "load", str(busybox_archive()))
    run_pod(second, "node-1")
    assert "several servers" in second.kajitori("certificates", "rotate-ca", check=False)

    first.kajitori("down", "--purge", "--keep-volumes")
    await_page(second, "a3", run_pod(second, "a3"))
    assert "reserved" in first.run(*join_command(second), "--name", "node-1", check=False).stderr
    first.run(*join_command(second, "--control-plane"), "--name", "node-1")
    await_page(second, "node-1", "http://127.0.0.1", "started\nstarted\n")


def test_the_cluster_follows_new_addresses(lab: Laboratory) -> None:
    first, second, third, worker = (lab[f"a{number}"] for number in range(1, 5))
    first.kajitori("up", "--store", "etcd", "--node-ip", "eth0", *START)
    for machine in (second, third):
        machine.run(*join_command(first, "--control-plane"))
    worker.run(*join_command(first), "--node-ip", "192.168.10.0/24")
    first.kajitori("image", "load", str(busybox_archive()))
    near, far = run_pod(first, "node-1"), run_pod(first, "a4")
    first.renumber(21)
    worker.renumber(24)
    for node, machine in (("node-1", first), ("a4", worker)):
        annotation = rf"--for=jsonpath={{.metadata.annotations.kajitori\.io/machine-ip}}={machine.address}"
        second.kubectl("wait", f"node/{node}", annotation, "--timeout=200s")
    await_page(second, "node-1", far)
    await_page(second, "a4", near)
    eventually(lambda: not first.run("kajitori", "status", check=False).returncode, "all members are healthy")
    assert join_command(first)[2] == "192.168.10.21:6443"
