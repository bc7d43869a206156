"""Leftovers of a cluster on the machine that it ran on."""

import json
import subprocess
import sys
from pathlib import Path

from tools.harness.cluster import ROOT
from tools.harness.machines import BOOT_MOUNTS, CGROUPS, Machine

NOTHING = {"processes": [], "mounts": [], "links": [], "tables": [], "namespaces": [], "cgroups": []}


def _traces(*data_dirs: Path) -> dict[str, list[str]]:
    """Everything that these clusters might leave here."""

    def lines(*command: str) -> list[str]:
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()

    return {
        "processes": [p for p in _commands() if "containerd-shim" in p or any(str(d) in p for d in data_dirs)],
        "mounts": [m for m in _mounts() if "kajitori" in m or "cluster" in m.split()[1] or "/run/netns/cni-" in m],
        "links": [link for link in lines("ip", "-o", "link") if "kajitori" in link or "veth" in link],
        "tables": [table for table in lines("nft", "list", "tables") if "kajitori" in table],
        "namespaces": [n for n in lines("ip", "netns") if "kajitori" in n or n.startswith("cni-")],
        "cgroups": [str(group) for group in CGROUPS.glob("*/*") if group.name.startswith(("kubepods", "kajitori"))],
    }


def traces_on(machine: Machine, *data_dirs: str) -> dict[str, list[str]]:
    """The same, on a machine of `machines`."""
    command = ("env", f"PYTHONPATH={ROOT}", "python", "-m", "tests.support.cluster.leftovers")
    found: dict[str, list[str]] = json.loads(machine.run(*command, stdin="\n".join(data_dirs)).stdout)
    return found


def _mounts() -> list[str]:
    """This machine's mounts, without those that one of `machines` boots with."""
    at_boot = BOOT_MOUNTS.read_text().splitlines() if BOOT_MOUNTS.exists() else []
    inherited = {tuple(mount.split()[:2]) for mount in at_boot}
    return [m for m in Path("/proc/mounts").read_text().splitlines() if tuple(m.split()[:2]) not in inherited]


def _commands() -> list[str]:
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        try:
            words = (process / "cmdline").read_bytes().decode(errors="replace").split("\0")
        except OSError:
            continue
        found.append(" ".join(words))
    return found


if __name__ == "__main__":
    print(json.dumps(_traces(*map(Path, sys.stdin.read().splitlines()))))  # noqa: T201
