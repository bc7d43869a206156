"""Identifies the process that a pidfile means: its pid may have been given to another since, so its start time is
compared."""

import json
from dataclasses import asdict, dataclass
from pathlib import Path

from kajitori.kit.files import replace_file
from kajitori.kit.system.processes import start_time


@dataclass(frozen=True, slots=True)
class ProcessIdentity:
    pid: int
    start_ticks: int
    """On Linux, clock ticks between boot and the process's start (field 22 of /proc/<pid>/stat)."""

    def is_alive(self) -> bool:
        return identify(self.pid) == self

    def runs(self, program: Path) -> bool:
        """Whether the process runs this very file, and not one that an upgrade has replaced. For Linux only."""
        try:
            return Path(f"/proc/{self.pid}/exe").samefile(program)
        except OSError:
            return False


def identify(pid: int) -> ProcessIdentity | None:
    """None when there is no such process, or only a zombie."""
    started = start_time(pid)
    return None if started is None else ProcessIdentity(pid, started)


def write_identity(path: Path, identity: ProcessIdentity) -> None:
    replace_file(path, json.dumps(asdict(identity)).encode(), 0o644)


def read_running(path: Path) -> ProcessIdentity | None:
    """The process that the file names, if exactly that one still runs."""
    try:
        written = ProcessIdentity(**json.loads(path.read_text()))
    except FileNotFoundError, ValueError, TypeError:
        return None
    return written if written.is_alive() else None
