"""A node and two pods as network namespaces: a client and a server, whose packets the node forwards."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

CLIENT, SERVER, NODE = "kajitori-bench-client", "kajitori-bench-server", "kajitori-bench-node"
ADDRESSES = {CLIENT: "10.1.0.2", SERVER: "10.2.0.2"}
POD_RANGE = "10.0.0.0/14"


def run(*command: str, text: str = "") -> str:
    return subprocess.run(command, input=text, text=True, check=True, capture_output=True).stdout


def within(netns: str, *command: str) -> tuple[str, ...]:
    return "ip", "netns", "exec", netns, *command


@contextmanager
def pods() -> Iterator[None]:
    """Two namespaces, joined by a third that forwards."""
    try:
        for name in (NODE, CLIENT, SERVER):
            run("ip", "netns", "add", name)
            run("ip", "-n", name, "link", "set", "lo", "up")
        for number, name in enumerate((CLIENT, SERVER), start=1):
            run("ip", "-n", NODE, "link", "add", f"pod{number}", "type", "veth", "peer", "eth0", "netns", name)
            for where, link, address in ((NODE, f"pod{number}", f"10.{number}.0.1"), (name, "eth0", ADDRESSES[name])):
                run("ip", "-n", where, "address", "add", f"{address}/24", "dev", link)
                run("ip", "-n", where, "link", "set", link, "up")
            run("ip", "-n", name, "route", "add", "default", "via", f"10.{number}.0.1")
        run(*within(NODE, "sysctl", "-qw", "net.ipv4.ip_forward=1"))
        yield
    finally:
        for name in (CLIENT, SERVER, NODE):
            subprocess.run(["ip", "netns", "delete", name], check=False, capture_output=True)
