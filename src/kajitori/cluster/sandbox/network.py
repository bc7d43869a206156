"""Connects a sandbox with the host's network through slirp4netns, which changes nothing there."""

import os
import subprocess
from pathlib import Path

RANGE = "10.0.2.0/24"
ADDRESS = "10.0.2.100"
"""The address that slirp4netns gives to the sandbox."""
_RESOLVER = "10.0.2.3"
"""slirp4netns passes queries to this address on to the host's present DNS server."""
_MTU = 65520


def resolv_conf(of_host: str) -> str:
    kept = (line for line in of_host.splitlines() if line.split()[:1] in (["search"], ["domain"], ["options"]))
    return "".join(f"{line}\n" for line in (f"nameserver {_RESOLVER}", *kept))


def read_resolv_conf() -> str:
    try:
        return resolv_conf(Path("/etc/resolv.conf").read_text(errors="replace"))
    except OSError:
        return resolv_conf("")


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
        if not pipe.read(1):
            raise OSError("slirp4netns exited")
    process.returncode = 0  # process 1 reaps it, so `subprocess` must not
    return process.pid
