"""The recording in a real kernel, without privileges. It never changes a verdict."""

import asyncio
import sys
from types import SimpleNamespace

import pytest

from kajitori.kit.clock import VirtualClock
from kajitori.network.failures import recorder, sets
from kajitori.network.failures.recorder import Recorder
from kajitori.network.family import IPV4
from kajitori.network.kernel.tables.kernel_table import KernelTable
from kajitori.network.kernel.tables.ruleset import Names, Ruleset
from kajitori.network.layout import POD_BRIDGE
from kajitori.network.policy.table import form_of

pytestmark = pytest.mark.slow

CLIENT, NEIGHBOUR, SERVER = "10.244.0.2", "10.244.0.3", "10.244.1.2"
NETWORK = SimpleNamespace(by_family=[SimpleNamespace(family=4, pod_cidr="10.244.0.0/16")])
ONLY_PORT_1 = Ruleset(
    {"in": ("tcp dport 1 return", "tcp sport 1 return", "goto refuse")}, {"ingress": {SERVER: "jump in"}}
)
LINKS = f"""
echo 1 >/proc/sys/net/ipv4/ip_forward
link() {{
  ip netns add $1; ip link add $2 up type veth peer name eth0 netns $1; ip address add $3.1/24 dev $2
  ip -n $1 link set eth0 up; ip -n $1 address add $3.2/24 dev eth0; ip -n $1 route add default via $3.1
}}
link client {POD_BRIDGE} 10.244.0; link server out 10.244.1
ip -n client address add {NEIGHBOUR}/24 dev eth0
ip netns exec server nft 'add table t; add chain t c {{ type filter hook input priority 0; }}; add rule t c counter'
"""


def pod(uid):
    return {"metadata": {"uid": uid}, "spec": {}}


class Node:
    def __init__(self, namespace):
        namespace.require(LINKS)
        self.namespace = namespace
        self.clock = VirtualClock()
        self.recorder = Recorder(NETWORK, self.clock)
        self.policies = KernelTable(form_of(IPV4), self.clock)

    async def start(self):
        await self.policies.apply(ONLY_PORT_1, Names())
        await self.recorder.extend_policies(IPV4)
        await self.recorder.sync([])
        await self.recorder.admit(pod("client"), [CLIENT])
        return self

    def knock(self, ports, source=CLIENT):
        """Send a SYN to each port, and then wait for the refusal of the allowed one."""
        self.namespace.sh(f"""ip netns exec client {sys.executable} -ISc '
import errno, socket
for port in [*{ports}, 1]:
    with socket.socket() as each:
        each.bind(("{source}", 0))
        each.settimeout(20 if port == 1 else 0)
        result = each.connect_ex(("{SERVER}", port))
assert result == errno.ECONNREFUSED'""")

    def arrived(self):
        return int(self.namespace.sh("ip netns exec server nft list table t").partition("packets")[2].split()[0])

    async def read(self, uid="client"):
        await self.clock.advance(1)
        record = await self.recorder.of_pod(pod(uid), ())
        return {(each["type"], each["port"]): each["count"] for each in record["items"]}, set(record["incomplete"])


async def test_packets_are_counted_and_a_reused_address_inherits_none(namespace):
    node = await Node(namespace).start()
    node.knock([7, 7, 8])
    assert await node.read() == ({("Denied", 7): 2, ("Denied", 8): 1, ("Refused", 1): 1}, set())
    assert await node.policies.check(), "the recording is no foreign change"
    await node.recorder.admit(pod("next"), [CLIENT])
    assert await node.read("next") == ({}, set())
    node.knock([7])
    assert await node.read("next") == ({("Denied", 7): 1, ("Refused", 1): 1}, set())
    assert await node.read("client") == ({}, set())


async def test_pods_that_start_together_share_the_listings(namespace, monkeypatch):
    node = await Node(namespace).start()
    ips = [f"10.244.0.{number}" for number in range(21, 1, -1)]
    for ip in ips:
        await node.recorder.admit(pod("client" if ip == CLIENT else ip), [ip])
    node.knock([7])
    listed = []
    monkeypatch.setattr(recorder, "list_set", lambda *where: listed.append(where) or sets.list_set(*where))
    await asyncio.gather(*(node.recorder.admit(pod(f"next {ip}"), [ip]) for ip in ips))
    assert len(listed) <= 2 * len(set(listed))
    assert await node.read(f"next {CLIENT}") == ({}, set())


async def test_full_sets_let_nothing_through_and_are_reported(namespace, monkeypatch):
    monkeypatch.setattr(sets, "SET_SIZE", 1)
    node = await Node(namespace).start()
    node.knock(range(7, 20))
    node.knock(range(7, 20), NEIGHBOUR)
    assert node.arrived() == 2
    assert await node.read() == ({("Denied", 7): 1, ("Refused", 1): 1}, {"there were more destinations than are kept"})


async def test_a_port_scan_leaves_room_for_other_pods(namespace, monkeypatch):
    monkeypatch.setattr(sets, "SET_SIZE", 200)
    node = await Node(namespace).start()
    node.knock(range(7, 400), NEIGHBOUR)
    node.knock([7])
    assert node.arrived() == 2
    assert await node.read() == ({("Denied", 7): 1, ("Refused", 1): 1}, set())


async def test_policies_hold_in_a_kernel_that_rejects_the_recording(namespace, monkeypatch, caplog):
    monkeypatch.setattr(sets, "_SHARE", "limit rate 0/minute")
    node = await Node(namespace).start()
    node.knock([7])
    assert "Could not process rule" in caplog.text
    assert node.arrived() == 1
    assert await node.read() == ({}, {"a node's kernel does not record connections"})


async def test_a_deleted_table_is_restored_unless_the_recording_is_off(namespace):
    node = await Node(namespace).start()
    namespace.sh(f"nft delete table {sets.TABLE}")
    await node.recorder.sync([])
    assert sets.TABLE in namespace.sh("nft list tables")
    node.recorder = Recorder(NETWORK, node.clock, is_on=False)
    node.policies.distrust()
    await node.start()
    assert "record-" not in namespace.sh("nft list ruleset")
