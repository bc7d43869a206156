"""Measures the way of a packet through NetworkPolicies while their number grows: it should stay the same. Then it
measures how long a node works on the change when 10,000 pods get other labels.

`./run bench policies` (needs root) leads two pods in namespaces of their own through a node's table, and prints the
time of a request and its response over UDP, the least of many. Every policy selects the server, and only the last one
allows the client.

At last it measures the search for policies that `nft` rejects, as a node makes it when a change is rejected.
"""

import asyncio
import subprocess
import sys
import time

from kajitori.api.meta import ObjectKey
from kajitori.kit.clock import SystemClock
from kajitori.network.family import IPV4
from kajitori.network.kernel.tables.kernel_table import Applied, KernelTable
from kajitori.network.kernel.tables.ruleset import Ruleset, difference
from kajitori.network.policy.documents import read_policy
from kajitori.network.policy.enforcement import trial_rules
from kajitori.network.policy.rules import PolicyRules
from kajitori.network.policy.selections import Pod
from kajitori.network.policy.table import TABLE, form_of
from tools.benchmarks.network.pod_pair import ADDRESSES, CLIENT, NODE, SERVER, pods, run, within

COUNTS = (0, 10, 1_000, 10_000)

ECHO = """
import socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.bind(("", 7000)); print("ready", flush=True)
while True: s.sendto(*s.recvfrom(100))
"""
ASK = """
import socket, time
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); s.connect(("10.2.0.2", 7000)); s.settimeout(5)
def ask():
    began = time.perf_counter(); s.send(b"x"); s.recv(100); return time.perf_counter() - began
print(sorted(ask() for _ in range(30_000))[300] * 1e6)
"""


def table(count: int) -> str:
    """The transaction for a node on which this many policies select the server."""
    rules = PolicyRules("node")
    rules.put_pod(ObjectKey("default", "client"), Pod(ADDRESSES[CLIENT], "elsewhere", {"app": f"a{count - 1}"}))
    rules.put_pod(ObjectKey("default", "server"), Pod(ADDRESSES[SERVER], "node"))
    for number in range(count):
        peers = [
            {"podSelector": {"matchLabels": {"app": f"a{number}"}}},
            {"ipBlock": {"cidr": f"172.16.{number % 250}.{number // 250}/32"}},
        ]
        rule = {"from": peers, "ports": [{"protocol": "UDP", "port": 7000}]}
        document = {"metadata": {"namespace": "default"}, "spec": {"podSelector": {}, "ingress": [rule]}}
        rules.put_policy(ObjectKey("default", str(number)), read_policy(document))
    rules.settle()
    return form_of(IPV4).skeleton + difference(TABLE, Ruleset(), rules.rules)


def relabel() -> tuple[float, float]:
    """Seconds of CPU until the change is written, and seconds until the kernel has it after that. Half of the pods lose
    a right, and the others get it."""
    rules, number = PolicyRules("node-0"), 10_000

    def label(version: int) -> None:
        for pod in range(number):
            ip, labels = f"10.3.{pod // 250}.{pod % 250}", {"app": f"a{pod % 100}", "side": str((pod + version) % 2)}
            rules.put_pod(ObjectKey("default", str(pod)), Pod(ip, f"node-{pod % 100}", labels))

    label(0)
    for app in range(100):
        rule = {"from": [{"podSelector": {"matchLabels": {"side": "1"}}}]}
        spec = {"podSelector": {"matchLabels": {"app": f"a{app}"}}, "ingress": [rule]}
        rules.put_policy(
            ObjectKey("default", str(app)), read_policy({"metadata": {"namespace": "default"}, "spec": spec})
        )
    rules.settle()
    whole = form_of(IPV4).skeleton + difference(TABLE, Ruleset(), rules.rules)
    run(*within(NODE, "nft", "-f", "-"), text=whole)
    applied = Applied(rules.rules)
    rules.touched.clear()
    cpu_s = time.process_time()
    label(1)
    rules.settle()
    change = difference(TABLE, rules.touched.of(applied.rules), rules.touched.of(rules.rules))
    cpu_s = time.process_time() - cpu_s
    began_s = time.perf_counter()
    run("ip", "netns", "exec", NODE, "nft", "-f", "-", text=change)
    return cpu_s, time.perf_counter() - began_s


def search(rejected: int) -> float:
    """Seconds until so many of 10,000 policies are found. No two have the same rules."""
    parts = {}
    for number in range(10_000):
        protocol = "NONE" if number < rejected else "SCTP"
        rule = {"ports": [{"protocol": protocol, "port": number + 1}]}
        document = {"metadata": {"namespace": "default"}, "spec": {"podSelector": {}, "ingress": [rule]}}
        parts[number] = trial_rules(read_policy(document), IPV4)
    began_s = time.perf_counter()
    found = asyncio.run(KernelTable(form_of(IPV4), SystemClock()).rejected(parts))
    assert len(found) == rejected
    return time.perf_counter() - began_s


def main() -> None:
    print("| policies | round-trip latency |\n|--:|--:|")
    with pods():
        echo = ("ip", "netns", "exec", SERVER, sys.executable, "-c", ECHO)
        with subprocess.Popen(echo, stdout=subprocess.PIPE, text=True) as server:
            assert server.stdout is not None
            server.stdout.readline()
            try:
                for count in COUNTS:
                    run("ip", "netns", "exec", NODE, "nft", "-f", "-", text=table(count))
                    took_us = float(run("ip", "netns", "exec", CLIENT, sys.executable, "-c", ASK))
                    print(f"| {count:,} | {took_us:.1f} us |", flush=True)
            finally:
                server.kill()
        agent_s, kernel_s = (min(times) for times in zip(*(relabel() for _ in range(10)), strict=True))
        print(
            f"10,000 pods get other labels: {agent_s:.2f} s in the agent, then {kernel_s:.2f} s until the kernel has it"
        )
    for rejected in (1, 100, 10_000):
        print(f"{rejected:,} of 10,000 new policies are rejected: found in {search(rejected):.1f} s", flush=True)


if __name__ == "__main__":
    main()
