"""The virtual IP on a network that fails, the view of all machines, and the retirement of one."""

import json
import subprocess

import pytest

from tests.e2e.machines.test_networks import START, join_command, run_pod
from tests.support.cluster.one_node import IMAGE, busybox_archive
from tools.harness.cluster import ROOT, eventually
from tools.harness.machines import Laboratory, Machine

pytestmark = [pytest.mark.e2e, pytest.mark.machines]

VIRTUAL_IP = "192.168.10.100"


def drop(machine: Machine, table: str, match: str) -> None:
    machine.run(
        "nft", f"table ip {table} {{ chain in {{ type filter hook prerouting priority -300; {match} drop; }}; }}"
    )


def holders(servers: list[Machine]) -> list[Machine]:
    return [each for each in servers if f" {VIRTUAL_IP}/" in each.run("ip", "address").stdout]


def disagreements(server: Machine) -> list[str]:
    return [each["kind"] for each in json.loads(server.kajitori("status", "-o", "json", check=False))["disagreements"]]


def test_one_server_holds_the_virtual_ip_and_all_commands_name_a_disagreement(lab: Laboratory) -> None:
    servers = first, second, third = [lab[name] for name in ("a1", "a2", "a3")]
    for each in servers:
        drop(each, "switch", "ip daddr 224.0.0.0/4")
    taken = first.run("kajitori", "up", "--virtual-ip", lab["a4"].address, *START, check=False)
    assert taken.returncode and "a machine has this address" in taken.stderr
    first.kajitori("up", "--store", "etcd", "--virtual-ip", VIRTUAL_IP, *START)
    for each in (second, third):
        each.run(*join_command(first, "--control-plane"))
    eventually(lambda: first.run("kajitori", "status", "--all", check=False).returncode == 0, "healthy machines")
    (holder,) = holders(servers)

    others = [each for each in servers if each is not holder]
    for each in servers:
        apart = others if each is holder else [holder]
        drop(each, "cut", f"ip saddr {{ {', '.join(one.address for one in apart)} }}")
    eventually(
        lambda: len(found := holders(servers)) == 1 and holder not in found, "the holder without a quorum yields"
    )
    for each in servers:
        each.run("nft", "delete table ip cut")
    eventually(lambda: first.run("kajitori", "status", "--all", check=False).returncode == 0, "healthy machines")

    for each in servers:
        drop(each, "cut", "ip protocol 112")
    eventually(lambda: disagreements(first) == ["several_holders"], "status names the holders")
    assert first.run("kajitori", "status", check=False).returncode == 1
    assert "several holders" in first.kajitori("why", "-A", check=False)
    for each in servers:
        each.run("nft", "delete table ip cut")

    third.kill()
    eventually(lambda: "kajitori node remove a3" in first.kajitori("why", "node/a3", check=False), "the remedy of why")
    first.kubectl("delete", "node", "a3")
    for command in (("status",), ("why", "-A"), ("node", "list")):
        done = first.run("kajitori", *command, check=False)
        assert "kajitori node remove a3" in done.stdout + done.stderr, command
    join = lab["a4"].command(*join_command(first, "--control-plane"))
    with subprocess.Popen(join, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as joining:
        assert any("kajitori node remove a3" in line for line in joining.stderr)
        first.kajitori("node", "remove", "a3")
        rest = joining.stderr.read()
    assert joining.returncode == 0, rest
    eventually(lambda: first.run("kajitori", "status", "--all", check=False).returncode == 0, "healthy machines")


def test_a_claim_moves_with_its_data_so_that_its_machine_can_be_retired(lab: Laboratory) -> None:
    server, worker = lab["a1"], lab["a2"]
    server.kajitori("up", *START)
    worker.run(*join_command(server))
    server.kajitori("image", "load", str(busybox_archive()))
    run_pod(server, "a2")
    fill = "cd /data; mkdir -m 700 'a b'; head -c 3000000 /dev/urandom > 'a b/c'; ln -s 'a b/c' d; chown -R 70:71 'a b'"
    describe = "cd /data; ls -ldn 'a b' | cut -c1-10; stat -c '%u %g %s' 'a b/c'; readlink d; sha256sum d"
    before = server.kubectl("exec", "a2", "--", "sh", "-ec", f"{fill}; {describe}")
    server.kubectl("label", "pvc", "a2", "team=shop")

    move = ("env", "KUBECONFIG=/var/lib/kajitori/kubeconfig", str(ROOT / "examples/move-claim.sh"), "default", "a2")
    assert "a pod uses the claim" in server.run(*move, "node-1", IMAGE, check=False).stderr
    pod = json.loads(server.kubectl("get", "pod", "a2", "-o", "json"))
    server.kubectl("delete", "pod", "a2")
    server.run(*move, "node-1", IMAGE)
    server.kajitori("node", "remove", "a2")
    worker.kill()

    spec = {name: pod["spec"][name] for name in ("containers", "volumes")}
    server.kubectl("create", "-f", "-", stdin=json.dumps(pod | {"metadata": {"name": "moved"}, "spec": spec}))
    server.kubectl("wait", "--for=condition=Ready", "pod/moved", "--timeout=200s")
    assert server.kubectl("exec", "moved", "--", "sh", "-ec", describe) == before
    assert server.kubectl("get", "pvc", "-l", "team=shop", "-o", "name").split() == ["persistentvolumeclaim/a2"]
    policies = server.kubectl("get", "pv", "-o", "jsonpath={.items[*].spec.persistentVolumeReclaimPolicy}")
    assert sorted(policies.split()) == ["Delete", "Retain"]
