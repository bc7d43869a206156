"""Connects a sandbox with the host's network through slirp4netns, which changes nothing there."""

import os
import select
import subprocess
from collections.abc import Iterable

from kajitori.kit.waiting import PROGRAM_S

RANGE = "10.0.2.0/24"
ADDRESS = "10.0.2.100"
"""The address that slirp4netns gives to the sandbox."""
_SLIRP_READY_S = 60.0
_MTU = 65520


def redirect(name: str, rules: Iterable[str]) -> None:
    """Apply destination NAT to the sandbox's own traffic and to that of its nodes and pods. Raises OSError."""
    table = f"""table ip sandbox-{name} {{
      chain targets {{ {"; ".join(rules)}; }}
      chain prerouting {{ type nat hook prerouting priority -110; jump targets; }}
      chain output {{ type nat hook output priority -110; jump targets; }}
    }}
    """
    apply_rules(table)


def apply_rules(text: str) -> None:
    """Apply an nftables transaction. Raises OSError."""
    if subprocess.run(("nft", "-f", "-"), input=text, text=True, check=False, timeout=PROGRAM_S).returncode:
        raise OSError("nft rejected the sandbox's rules")


def start_slirp(netns: int) -> int:
    """Call this in the host's network namespace. Returns the pid once the sandbox has its interface. Raises OSError."""
    ready, notify = os.pipe()
    options = ("--configure", f"--mtu={_MTU}", "--disable-host-loopback", "--enable-sandbox", "--enable-seccomp")
    command = ("slirp4netns", *options, f"--ready-fd={notify}", "--netns-type=path", f"/proc/self/fd/{netns}", "eth0")
    with os.fdopen(ready, "rb", buffering=0) as pipe:
        try:
            process = subprocess.Popen(command, pass_fds=(netns, notify), stdout=subprocess.DEVNULL)
        finally:
            os.close(notify)
        if not select.select([pipe], [], [], _SLIRP_READY_S)[0]:
            process.kill()
            raise OSError(f"slirp4netns did not become ready within {_SLIRP_READY_S:.0f} s")
        if not pipe.read(1):
            raise OSError("slirp4netns exited")
    process.returncode = 0  # process 1 reaps it, so `subprocess` must not
    return process.pid
