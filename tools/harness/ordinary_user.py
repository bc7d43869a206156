"""An ordinary user who exists only on an isolated machine. The host's accounts and /dev stay as they are."""

import os
import shlex
import stat
import subprocess
import sys
from pathlib import Path

from tools.harness.cluster import LIMIT_S, ROOT
from tools.harness.machines import Machine

NAME, UID = "kajitori-test", 54321
HOME = Path("/var/lib") / NAME
"""On the machine, a directory of its disk."""
_ENTRIES = {
    "passwd": f"{NAME}:x:{UID}:{UID}::{HOME}:/bin/sh",
    "group": f"{NAME}:x:{UID}:",
    "subuid": f"{NAME}:3000000:65536",
    "subgid": f"{NAME}:3000000:65536",
}
_DELEGATE = f"""\
for top in $(findmnt -rnt cgroup,cgroup2 -o TARGET); do
    mkdir -p $top/{NAME} && chown {UID} $top/{NAME} $top/{NAME}/*
    for file in cpuset.cpus cpuset.mems; do [ ! -e $top/$file ] || cat $top/$file > $top/{NAME}/$file; done
    echo $$ > $top/{NAME}/cgroup.procs
done
"""


class OrdinaryUser:
    """Creates the user on a running machine. `home` is the home directory as the host sees it."""

    def __init__(self, machine: Machine) -> None:
        self.machine, self.home = machine, machine.disk / "home"
        self.home.mkdir()
        os.chown(self.home, UID, UID)
        steps = [f"mkdir -p {HOME}", f"mount --bind {shlex.quote(str(self.home))} {HOME}"]
        for name, entry in _ENTRIES.items():
            (machine.disk / name).write_text(f"{Path('/etc', name).read_text()}{entry}\n")
            (machine.disk / name).chmod(0o644)
            steps.append(f"mount --bind {shlex.quote(str(machine.disk / name))} /etc/{name}")
        steps += ["mount -t tmpfs tmpfs /dev/net", "mknod -m 666 /dev/net/tun c 10 200", *_opening_steps()]
        machine.run("sh", "-ec", "\n".join(steps))

    def command(self, *command: str, delegated: bool = False) -> tuple[str, ...]:
        """With `delegated`, the command starts in a cgroup of version 1 that belongs to the user."""
        become = ("setpriv", f"--reuid={UID}", f"--regid={UID}", "--clear-groups", "env", "-i", f"--chdir={HOME}")
        variables = (f"HOME={HOME}", f"USER={NAME}", f"PATH={Path(sys.executable).parent}:/usr/bin:/bin")
        return self.machine.command(
            "sh", "-ec", f'{_DELEGATE * delegated}exec "$@"', "sh", *become, *variables, *command
        )

    def run(
        self, *command: str, check: bool = True, stdin: str | None = None, delegated: bool = False
    ) -> subprocess.CompletedProcess[str]:
        full = self.command(*command, delegated=delegated)
        done = subprocess.run(full, capture_output=True, text=True, input=stdin or "", timeout=2 * LIMIT_S)
        if check and done.returncode:
            raise AssertionError(f"{' '.join(command)} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
        return done


def _opening_steps() -> list[str]:
    """The project or its Python may lie in a directory that only root can enter. On the machine, that directory is
    replaced with one that has nothing else."""
    closed: dict[Path, list[Path]] = {}
    for needed in sorted({ROOT.resolve(), Path(sys.prefix).resolve(), Path(sys.base_prefix).resolve()}):
        if found := [each for each in needed.parents if not each.stat().st_mode & stat.S_IXOTH]:
            closed.setdefault(found[-1], []).append(needed)
    steps = []
    for directory, paths in closed.items():
        steps += ["mkdir -p /run/opened", "mount --make-rprivate /", "mount -t tmpfs -o mode=755 tmpfs /run/opened"]
        for path in paths:
            aside = shlex.quote(f"/run/opened/{path.relative_to(directory)}")
            steps += [f"mkdir -p {aside}", f"mount --bind {shlex.quote(str(path))} {aside}"]
        steps += [f"mount --move /run/opened {shlex.quote(str(directory))}", "mount --make-rshared /"]
    return steps
