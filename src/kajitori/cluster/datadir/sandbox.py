"""The files of a cluster's sandbox, and what a process inside one knows about it."""

import functools
import json
from dataclasses import dataclass
from pathlib import Path

from kajitori.kit.process_identity import read_running

HOST_ADDRESS = "10.0.2.2"
"""Inside a sandbox, the address of the ports that the user's clusters forward, and of those in `--host-port`."""
HOST_NAME = "host.kajitori.internal"
REGISTRY = "Registry"
"""The name of the forward that only the cluster's owner may use."""
PRIVATE_DIRECTORIES = ("/etc", "/var/lib", "/var/log", "/run")
"""A sandbox has its own, in memory, with links to entries of the host's."""
FACTS = Path("/run/kajitori-sandbox.json")
"""It exists only inside a sandbox, which has its own /run."""


@dataclass(frozen=True, slots=True)
class Facts:
    data_dir: str
    without_limits: str = ""
    """The reason and the fix if the sandbox has no cgroups."""


@functools.cache
def this_sandbox() -> Facts | None:
    """None outside a sandbox."""
    try:
        return Facts(**json.loads(FACTS.read_text()))
    except FileNotFoundError:
        return None


def has_cgroups() -> bool:
    return (facts := this_sandbox()) is None or not facts.without_limits


@dataclass(frozen=True, slots=True)
class Forward:
    """A port on the host's loopback, and the address in the sandbox to which it leads. `protocol` is TCP or UDP."""

    name: str
    protocol: str
    host_port: int
    address: str
    port: int
    host_address: str = ""
    """Another address of the host than its loopback."""


@dataclass(frozen=True, slots=True)
class SandboxLayout:
    """The sandbox's part of the data directory. A cluster that has it always runs in a sandbox."""

    root: Path

    @property
    def socket(self) -> Path:
        return self.root / "control.sock"

    @property
    def lock(self) -> Path:
        return self.root / "lock"

    @property
    def log(self) -> Path:
        return self.root / "sandbox.log"

    @property
    def first_process(self) -> Path:
        """The identity of the sandbox's process 1, as the host sees it."""
        return self.root / "init.pid"

    @property
    def ports(self) -> Path:
        return self.root / "ports.json"

    @property
    def port_choices(self) -> Path:
        """Unlike `ports`, it outlasts the sandbox."""
        return self.root / "port-choices.json"

    @property
    def cni(self) -> Path:
        """The sandbox's /etc/cni and /opt/cni, with `net.d` and `bin`."""
        return self.root / "cni"

    @property
    def logs(self) -> Path:
        """The `pods` and `containers` of the sandbox's /var/log."""
        return self.root / "log"

    def forwards(self) -> list[Forward]:
        """Those of the last run if the sandbox was killed."""
        try:
            return [Forward(**each) for each in json.loads(self.ports.read_text())]
        except OSError, ValueError, TypeError:
            return []

    def reachable(self, path: Path) -> Path:
        """The path by which this process reaches a file of the running sandbox; `path` itself without one."""
        if this_sandbox() or (process := read_running(self.first_process)) is None:
            return path
        return Path(f"/proc/{process.pid}/root", *path.parts[1:])
