"""A network namespace beside the sandbox's, from which forwarded connections arrive like those of another machine.

A connection from the sandbox itself would be the first node's own, which no NetworkPolicy restricts.
"""

import subprocess
from concurrent.futures import Executor
from contextlib import suppress

from kajitori.cluster.sandbox.network import apply_rules
from kajitori.kit.waiting import PROGRAM_S
from kajitori.network.layout import FORWARDED_LINK

CLIENT, CLIENT_IPV6 = "10.0.2.200", "fd00:10:0:2::200"
_MAC = "0a:58:0a:00:02:c8"
"""Both ends of the link have it, so they need no neighbour discovery, and the sandbox's end needs no IP address."""


def connect(outside: Executor) -> None:
    """Link the namespace in which `outside` runs functions with that of process 1, the caller. Raises OSError."""
    link = f"link add eth0 address {_MAC} type veth peer name {FORWARDED_LINK} address {_MAC} netns 1"
    outside.submit(_ip, link, "link set eth0 arp off up").result()
    _ip(f"link set {FORWARDED_LINK} arp off up")
    _add_client(outside, "ip", CLIENT, "0.0.0.0/0")
    with suppress(OSError):  # IPv6 may be disabled
        _add_client(outside, "ip6", CLIENT_IPV6, "::/0")


def _add_client(outside: Executor, family: str, address: str, everywhere: str) -> None:
    outside.submit(_ip, f"address add {address} dev eth0", f"route add {everywhere} dev eth0").result()
    _ip(f"route add {address} dev {FORWARDED_LINK}")
    # A UDP server that listens on all of the node's addresses would respond from another one than the client has used.
    rule = f'iifname "{FORWARDED_LINK}" meta l4proto udp snat to {family} daddr'
    apply_rules(f"table {family} sandbox-outside {{ chain input {{ type nat hook input priority 100; {rule}; }}; }}\n")


def _ip(*commands: str) -> None:
    done = subprocess.run(
        ("ip", "-batch", "-"), input="\n".join(commands), text=True, capture_output=True, check=False, timeout=PROGRAM_S
    )
    if done.returncode:
        raise OSError(f"cannot create the link for forwarded ports: {done.stderr.strip()}")
