"""A real network namespace for code that runs in the test's own process, without privileges.

PATH has only `ip`, `nft` and the like, which enter the namespace. So nothing can change the host's network.
"""

import asyncio
import json
import socket
import subprocess
import sys
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from kajitori.kit.clock import VirtualClock
from tests.support.needed_programs import need_programs
from tests.support.programs import fake_programs

PROGRAMS = ("ip", "bridge", "nft", "iptables", "ip6tables")
_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
_HOLDER = """
import ctypes, socket
link, own = socket.socket(fileno=0), open("/proc/self/ns/net")
link.send(b"!")
while request := link.recv(64):
    netns = open(b"/run/netns/" + request[3:]) if request[3:] else own
    assert ctypes.CDLL(None).setns(netns.fileno(), 0) == 0
    with socket.socket(*request[:3]) as made:
        ctypes.CDLL(None).setns(own.fileno(), 0)
        socket.send_fds(link, [b"!"], [made.fileno()])
"""


class Namespace:
    def __init__(self, pid: int, link: socket.socket) -> None:
        self._link = link
        self.root = Path(f"/proc/{pid}/root")
        self.enter = f"export PATH={_PATH}; exec nsenter -t {pid} -U -n -m --preserve-credentials"

    def sh(self, script: str) -> str:
        return subprocess.check_output(f"{self.enter} sh -e", shell=True, input=script, text=True)

    def lines(self, script: str) -> set[str]:
        return {" ".join(line.replace("linkdown", "").split()) for line in self.sh(script).splitlines()}

    def links(self, options: str = "") -> dict[str, dict]:
        return {each["ifname"]: each for each in json.loads(self.sh(f"ip {options} -json -details address"))}

    def require(self, script: str) -> None:
        """Skips the test if the kernel lacks what the script needs."""
        try:
            self.sh(script)
        except subprocess.CalledProcessError:
            pytest.skip(f"the kernel rejects: {script}")

    def socket(self, family=socket.AF_INET, kind=socket.SOCK_STREAM, protocol=0, *, netns=""):
        """`netns` names a further namespace that a script has added."""
        self._link.send(bytes((family, kind, protocol)) + netns.encode())
        return socket.socket(fileno=socket.recv_fds(self._link, 1, 1)[1][0])

    def sockets(self) -> SimpleNamespace:
        """A substitute for the module `socket`."""
        return SimpleNamespace(**vars(socket) | {"socket": self.socket})


@contextmanager
def new_namespace(directory: Path):
    need_programs("unshare", *PROGRAMS, path=_PATH)
    near, far = socket.socketpair()
    script = 'mount -t tmpfs none /run && ip link set lo up && nft list tables && exec "$0" -ISc "$1"'
    command = ("unshare", "-Urnm", "sh", "-c", script, sys.executable, _HOLDER)
    with subprocess.Popen(command, stdin=far, env={"PATH": _PATH}) as holder, near:
        far.close()
        if not near.recv(1):
            pytest.skip("needs user namespaces with nftables")
        found = Namespace(holder.pid, near)
        with fake_programs(directory, {name: f'{found.enter} {name} "$@"' for name in PROGRAMS}) as found.calls:
            yield found


class Reconciling:
    """Stands for `KernelChanges`, and waits for the syncs of a component whose programs take real time."""

    def __init__(self) -> None:
        self.clock, self.subscribers, self._syncs = VirtualClock(), [], []

    def subscribe(self, on_change):
        self.subscribers.append(on_change)
        return lambda: self.subscribers.remove(on_change)

    def track(self, component, *names):
        def tracked(method, *arguments):
            self._syncs.append(asyncio.ensure_future(method(*arguments)))
            return self._syncs[-1]

        for name in ("_sync", *names):
            setattr(component, name, partial(tracked, getattr(component, name)))
        return component.run()

    async def settle(self, *, after_event: bool = False) -> None:
        """Raises the error of a failed sync."""
        for on_change in self.subscribers * after_event:
            on_change()
        await self.clock.advance(1)
        while self._syncs:
            await self._syncs.pop()
            await self.clock.advance(1)
