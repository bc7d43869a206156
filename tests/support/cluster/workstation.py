"""A shell in a laboratory's router, whose `ssh` runs a command on one of the machines."""

import os
import shlex
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from tools.harness.cluster import LIMIT_S, ROOT
from tools.harness.machines import Laboratory, Machine

PIP = "/opt/kajitori/bin/pip install --upgrade kajitori-*.whl"


class Workstation:
    """Machines run the source in `earlier`, until pip is called on them. `reboot` only creates the file NAME.reboots in
    `home`, and cuts the connection. Functions and variables outlive a script."""

    def __init__(self, lab: Laboratory, machines: Mapping[str, Machine], home: Path, earlier: Path) -> None:
        self._lab, self._machines, self._home = lab, machines, home
        (home / "kajitori").symlink_to(ROOT)
        (home / "state").touch()
        (home / "bin").mkdir()
        for name in machines:
            (home / f"{name}.installed").symlink_to(earlier)

    def _write_ssh(self) -> None:
        source = ROOT / "src"
        lines = [
            "#!/bin/bash",
            "host=$1; shift; line=$*",
            f'line=${{line//"{PIP}"/"ln -sfn {source} $host.installed; export PYTHONPATH={source}"}}',
            'line="umask 022; reboot() { touch $host.reboots; exit 255; }; $line"',
        ]
        for name, machine in self._machines.items():
            shell = shlex.join(machine.command("env", "-C", str(self._home), "-u", "KUBECONFIG"))
            installed = f'PYTHONPATH="$(readlink {self._home}/{name}.installed)"'
            lines.append(f'[ "$host" != {name} ] || exec {shell} {installed} sh -c "$line"')
        (self._home / "bin/ssh").write_text("\n".join((*lines, "exit 255")))
        (self._home / "bin/ssh").chmod(0o755)

    def type(self, script: str) -> str:
        self._write_ssh()
        lines = ("set -eo pipefail", ". ./state", script, "{ declare -f; export -p; } > state")
        done = subprocess.run(
            ("nsenter", f"--net=/proc/{self._lab.router}/ns/net", "bash", "-c", "\n".join(lines)),
            cwd=self._home,
            env={
                "PATH": f"{self._home}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}",
                "HOME": str(self._home),
            },
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=10 * LIMIT_S,
            check=False,
        )
        sys.stdout.write(done.stdout)
        assert done.returncode == 0, script
        return done.stdout


@contextmanager
def rebooting(machines: Mapping[str, Machine], home: Path) -> Iterator[None]:
    """Carries out each `reboot` of a workstation as systemd would: it stops the supervisor, and starts it at boot."""
    stop = threading.Event()

    def serve() -> None:
        while not stop.wait(1):
            for request in home.glob("*.reboots"):
                request.unlink()
                machine = machines[request.stem]
                machine.run("python", "-c", _STOP_SUPERVISOR)
                machine.reboot()
                machine.add_uplink()
                machine.kajitori("up", "--detach")

    with ThreadPoolExecutor(1) as pool:
        serving = pool.submit(serve)
        try:
            yield
        finally:
            stop.set()
            serving.result()


_STOP_SUPERVISOR = """
from pathlib import Path
from kajitori.app.commands.down import stop_supervisor
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.record import require_record
layout = Layout(Path("/var/lib/kajitori"))
stop_supervisor(layout, require_record(layout))
"""
